#!/usr/bin/env bash
# Real files on their way into the store and back: hostile links, closed files and folders, times before 1970, holes, long
# names. As an ordinary user where that can be had, for whom a mode means something.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
export HOME=$folder
ordinary=()
if [ "$(id -u)" = 0 ]; then
  chown 65534:65534 "$folder"
  ordinary=(setpriv --reuid=65534 --regid=65534 --clear-groups)
  "${ordinary[@]}" test -w "$folder" -a -x "$bin/understudy" 2>/dev/null || ordinary=()
fi
by_user() { "${ordinary[@]}" "$@"; }
understudy() {
  case $1 in
    up | down) by_user "$bin/understudy" "$1" --data "$cluster" "${@:2}" ;;
    *) by_user "$bin/understudy" --data "$cluster" "$@" ;;
  esac
}
# Mode, size, time to the nanosecond, kind, target and name of everything in a folder.
described() { (cd "$1" && by_user find . -printf '%m %s %T@ %y %l %P\n' | sed 's/^\([0-7]* \)[0-9]* \([^ ]* d\)/\1\2/' | sort -k 5); }
cd "$folder" || exit 1

check 'a cluster starts' understudy up
check 'a tree is made' by_user bash -c '
  mkdir -p in/sub/deep in/readonly in/sticky in/team home/.ssh && cd in &&
  printf closed >closed && printf old >old && printf new >exact && printf in >readonly/file && printf deep >sub/deep/file &&
  ln -s nowhere/at/all link && printf long >"$(printf "%0255d" 7)" &&
  truncate -s 64M holes && printf middle | dd of=holes bs=1 seek=30000000 conv=notrunc status=none &&
  touch -d "1969-12-31 23:59:59.999999 UTC" old && touch -d @1 closed && touch -h -d "1950-05-05 05:05:05.5 UTC" link &&
  touch -d "2038-01-20 00:00:00.123456789 UTC" exact && printf first >first && touch -d @0 first && chmod 000 closed && chmod 1777 sticky && chmod 2770 team &&
  touch -d "1960-06-06 06:06:06 UTC" sub/deep sticky && chmod 0555 readonly'
# Nobody reads a closed file but root; its owner puts it before closing it.
by_user chmod 400 in/closed
check 'the tree is put' understudy PUT -r in /tree
before=$(described in)
check 'it comes back' understudy GET -r /tree out
check 'as it was' [ "$(described out)" = "$before" ]
check 'with its content' by_user diff -r --no-dereference in out
check 'with its holes' [ "$(du -k out/holes | cut -f1)" -lt 1000 ]
check 'and again, onto folders that are read-only' understudy GET -r /tree out
check 'as before' [ "$(described out)" = "$before" ]
by_user bash -c 'cd out && chmod u+w readonly && mkdir sub/more && touch readonly/more sub/more/file && chmod a-w readonly sub/more'
check 'what is too much in read-only folders would be deleted' understudy SYNC --back --delete --dry-run /tree out
check 'and is' understudy SYNC --back --delete /tree out
check 'and the folders keep their modes and times' [ "$(described out)" = "$before" ]
# A read-only folder is opened up while it is looked through.
changed_at() { find out \( ! -type d -o -perm -u+w \) -printf '%C@\n'; }
changed=$(changed_at)
check 'a copy that is up to date is compared' understudy SYNC --back --delete /tree out
check 'and nothing in it is written to' [ "$(changed_at)" = "$changed" ]

by_user bash -c 'mkdir wide && cd wide && mkdir $(seq 300) && for n in *; do echo $n >$n/file; done'
check 'many small folders are put' understudy PUT -r wide /wide
check 'and come back to one who may have few files open' eval 'ulimit -n 64 && understudy GET -r /wide narrow && understudy SYNC --back --delete --checksum /wide narrow'
check 'all of them' by_user diff -r wide narrow
by_user bash -c 'cd wide && for n in *; do mkdir -p x/y/z/$((n / 25))/$n && head -c 70000 /dev/urandom >x/y/z/$((n / 25))/$n/file; done'
check 'who can put larger files too' eval 'ulimit -n 56 && understudy SYNC wide /wide'
by_user bash -c 'cp -r wide/x narrow && for file in narrow/x/y/z/*/*/file; do head -c 70000 /dev/urandom >$file; done'
check 'and replace such files' eval 'ulimit -n 56 && understudy SYNC --back /wide narrow'
check 'all of them again' by_user diff -r wide narrow
check 'a limit of file sizes leaves the larger ones out' eval 'ulimit -f 8; understudy GET -r /wide limited; [ $? = 1 ]'
check 'and nothing of them behind' [ "$(find limited -type f | wc -l)" = 300 ]
by_user bash -c 'chmod 644 narrow/[12]/file && ln narrow/1/file snapshot && chmod 600 wide/[12]/file'
check 'other modes go in and come back' eval 'understudy SYNC wide /wide && understudy SYNC --back /wide narrow'
check 'but not to a hard link outside the tree' [ "$(stat -c %a narrow/[12]/file snapshot | xargs)" = '600 600 644' ]

# at_bottom TOP COMMAND: further down than the system takes a path at once.
at_bottom() { by_user bash -c 'mkdir -p "$0" && cd "$0" && for n in $(seq 20); do name=$(printf %0250d $n) && mkdir -p $name && cd $name || exit; done; eval "$1"' "$@"; }
at_bottom abyss 'printf right >file'
check 'a file with a path of 5,000 bytes is put' understudy PUT -r abyss /abyss
check 'and compared' understudy SYNC --checksum abyss /abyss
check 'and comes back' understudy GET -r /abyss abyss2
at_bottom abyss2 'touch -r file ../time && printf wrong >file && touch -r ../time file'
check 'also over one that only its content tells apart' understudy SYNC --back --checksum /abyss abyss2
check 'as it was' at_bottom abyss2 'grep -q right file'

# ---- What others have put in the way.
printf 'key' | by_user tee home/.ssh/authorized_keys >/dev/null
by_user mkdir -p shared/sub
by_user ln -s "$folder/home/.ssh" shared/sub/deep
by_user ln -s "$folder/home/.ssh/authorized_keys" shared/exact
by_user ln -s "$folder/home/.ssh" shared/sticky
by_user mkfifo shared/old
check 'GET -r into a prepared folder' understudy GET -r /tree shared
check 'replaces what stands in the way' [ "$(described shared)" = "$before" ]
check 'and writes through no link' [ "$(cat home/.ssh/*)" = key ]
check 'nor makes anything behind one' [ "$(ls home/.ssh)" = authorized_keys ]
if [ ${#ordinary[@]} != 0 ]; then
  ln -s "$folder/home/.ssh/authorized_keys" planted && ln -s "$folder/home/.ssh" planted-folder && chown -h 1:1 planted planted-folder
  by_user ln -s planted-folder/. own
  for command in "GET /tree/exact planted" "GET -r /tree/sub planted-folder" "GET -r /tree/sub planted-folder/" \
    "GET -r /tree/sub planted-folder/below" "GET /tree/exact planted-folder/authorized_keys" "GET /tree/exact own/" \
    "SYNC --back --delete /tree/sub planted-folder"; do
    said=$(understudy $command 2>&1)
    check "$command is refused at another user's link" [ "$?" = 1 ]
    check 'and says why' [ "${said#error: DENIED: planted*is another user?s link}" != "$said" ]
  done
  check 'without a change' [ "$(ls home/.ssh; cat home/.ssh/*)" = $'authorized_keys\nkey' ]
fi

# ---- What was never compared stays, and what is equal needs no right to change it.
by_user mkdir -p blank/lost+found
check 'a disk that was just formatted deletes nothing' grep -q NOT_EMPTY <(understudy SYNC --delete blank /tree 2>&1)
by_user mkdir piped && by_user mkfifo piped/pipe
check 'nor does a folder with nothing that can be stored' grep -q NOT_EMPTY <(understudy SYNC --delete piped /tree 2>&1)
check 'such a disk is synced again and again' eval 'understudy SYNC --delete blank /blank && understudy SYNC --delete blank /blank'
check 'nor does its copy delete' grep -q NOT_EMPTY <(understudy SYNC --back --delete /blank out 2>&1)
if [ ${#ordinary[@]} != 0 ]; then
  by_user bash -c 'mkdir -p none closed mixed && touch closed/mine && chmod 600 closed'
  understudy -q SYNC none /none
  check 'an empty source spares a folder that cannot be read' eval 'grep NOT_EMPTY <(understudy SYNC --back --delete /none closed 2>&1) && [ -e closed/mine ]'
  mkdir -m 755 mixed/roots && ln -s target mixed/roots/link
  understudy -q SYNC mixed /mixed
  install -m 600 /dev/null mixed/secret
  check "another user's folder that is equal is no failure" understudy SYNC --back --delete /mixed mixed
  check 'a file that cannot be read stays' [ -e mixed/secret ]
  by_user mkdir -p disk plain/sub && by_user touch plain/sub/file && mkdir -m 700 disk/lost+found
  understudy -q SYNC plain /plain
  check "root's lost+found is no failure on the way back" understudy SYNC --back --delete /plain disk
  check 'nor on the way in' understudy SYNC --delete disk /plain
  by_user mkdir -m 0 disk/sub/lost+found
  check "one's own still is" grep -q 'DENIED: disk/sub/lost+found' <(understudy SYNC disk /disk 2>&1)
  mkdir -p moded/sub && by_user cp -p plain/sub/file same && chmod 600 same && mv same moded/sub/file
  check 'a mode needs no right to the folder' grep -qx 'get moded/sub/file' <(understudy SYNC --back --dry-run /plain moded)
  mkdir -p roots partly/sub && chown 65534 partly && by_user mkdir -m 555 sealed
  for target in roots partly sealed/new; do
    said=$(understudy SYNC --back --dry-run /plain $target 2>&1)
    check "a dry run knows that $target cannot be written" [ "$?" = 1 ]
    check 'and lists nothing as fetched' eval 'grep -q "DENIED: $target" <<<"$said" && ! grep -q "^get .*file" <<<"$said"'
  done
  remote=("$bin/understudy" --nm "$(cat "$cluster/nm1/address")" --ca "$cluster/nm1/ca.pem" --user admin WHOAMI)
  UNDERSTUDY_NEW_PASSWORD=set-by-root check "root sets a password in another user's folder" \
    "$bin/understudy-nm" --data "$cluster/nm1" --set-password admin
  export UNDERSTUDY_PASSWORD=set-by-root
  XDG_CONFIG_HOME=/dev/null check 'user and password need no home' by_user "${remote[@]}"
  (umask 0 && XDG_CONFIG_HOME=$folder/config by_user "${remote[@]}" >/dev/null)
  check "what a client keeps is its user's alone" [ "$(stat -c %a config/understudy)" = 700 ]
fi

# ---- Folders that stand where files belong go all or none.
by_user bash -c 'mkdir -p kinds was/one was/two && touch kinds/one kinds/two was/one/a was/two/b && mkfifo was/two/pipe'
understudy -q SYNC kinds /kinds
for option in --dry-run --checksum; do
  said=$(understudy --json SYNC --back --delete $option /kinds was 2>&1)
  check "SYNC --back --delete $option is held back by a folder that has to stay" grep -q '"held_back":true' <<<"$said"
done
check 'and deletes nothing' [ -e was/one/a -a -e was/two/b ]
by_user rm was/two/pipe
check 'without that they make way' eval 'understudy SYNC --back --delete /kinds was && diff -r kinds was'
check 'a dry run counts what stays' grep -q '"files":2,"folders":1,.*"unchanged":2' <(understudy --json SYNC --back --dry-run /kinds was)
check 'and tells of a target that it would make' grep -qx 'make no/such/place' <(understudy SYNC --back --dry-run /kinds no/such/place)
check 'and of a link that leads nowhere' grep -q 'EXISTS: /tree/link' <(understudy SYNC --dry-run kinds /tree/link 2>&1)

# ---- Deeper than the system lets a path be.
at_the_bottom() { by_user bash -c 'cd long && for _ in {1..20}; do mkdir -p $0 && cd $0; done && eval "$1"' "$(printf %0250d 0)" "$1"; }
by_user mkdir long
at_the_bottom 'touch old'
check 'a tree of 5,000 bytes of depth' understudy PUT -r long /long
at_the_bottom 'rm old'
check 'loses what has gone' grep -q '"failed":0,.*"removed":1,' <(understudy --json SYNC --delete long /long 2>&1)

# ---- One bad entry.
by_user chmod 000 in/sub/deep/file
by_user touch "in/$(printf 'carriage\r')" "in/$(printf 'latin\xe9')"
printf later | by_user tee in/zlater >/dev/null
if [ ${#ordinary[@]} != 0 ]; then
  said=$(understudy SYNC --dry-run in /tree2 2>&1)
  check 'a dry run names what is unreadable' grep -q 'DENIED: in/sub/deep/file: ' <<<"$said"
  check 'and does not list it as put' eval '! grep -q "^put /tree2/sub/deep/file" <<<"$said" && grep -q "^put /tree2/zlater" <<<"$said"'
fi
said=$(understudy PUT -r in /tree2 2>&1)
check 'PUT -r of a tree with bad entries ends with status 1' [ "$?" = 1 ]
if [ ${#ordinary[@]} != 0 ]; then check 'names what is unreadable' grep -q 'DENIED: in/sub/deep/file: ' <<<"$said"; fi
check 'names what is no name' grep -q 'INVALID: in/carriage' <<<"$said"
check 'and stores the rest' [ "$(understudy READ /tree2/zlater)" = later ]
check 'the cluster stops' understudy down
chmod -R u+rwx in out shared 2>/dev/null
finish
