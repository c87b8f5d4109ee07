#!/usr/bin/env bash
# A cluster of an older release is upgraded server after server, with old and new clients at work all the time: not one of their
# commands fails, and the folders of before open whole. OLD_BIN: the programs of that release; without them there is nothing to try.
if [ -z "${OLD_BIN:-}" ]; then
  echo "skipped OLD_BIN names no older programs"
  echo "0 passed, 0 failed, 1 skipped"
  exit 0
fi
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
old=$(cd "$OLD_BIN" && pwd)

# Old servers are this drill's too.
server_pids() {
  local pid
  for file in "$cluster"/*/pid; do
    [ -s "$file" ] && read -r pid <"$file" && [[ $(readlink "/proc/$pid/exe") == */understudy-* ]] && echo "$pid"
  done
}
: >"$folder/refused"
touch "$folder/working"
# writer NAME PROGRAM: a new file, an overwrite, an append; reads it back. One command after the other.
writer() {
  local n=0 out client="$2 --data $cluster -q"
  while [ -e "$folder/working" ]; do
    n=$((n + 1))
    out=$({ echo "first $n" | $client PUT - "/$1/$n" && echo "text $n" | $client PUT - "/$1/$n" && $client APPEND "/$1/$n" more; } 2>&1) ||
      echo "$1, file $n: $out" >>"$folder/refused"
    out=$($client READ "/$1/$n" 2>&1)
    [ "$out" = "text $n
more" ] || echo "$1 reads file $n: $out" >>"$folder/refused"
    echo "$n" >"$folder/$1.count"
  done
}
count() { cat "$folder/$1.count" 2>/dev/null || echo 0; }
more_than() { [ "$(count "$1")" -gt "$2" ]; }
work_goes_on() {
  local name before
  for name in old new; do
    before=$(count $name)
    until_true 30 more_than $name $((before + 3)) || { echo "$name stands still"; return 1; }
  done
}
healthy() { in_sync ss1 ss1_backup && pair_is ss1 acting_primary ss1; }
# upgrade SERVER: stopped as an operator does it, and started by the new program.
upgrade() {
  local pid
  pid=$(pid_of "$1")
  kill -TERM "$pid"
  until_true 40 test ! -e "/proc/$pid" && understudy up && [ "$(readlink "/proc/$(pid_of "$1")/exe")" = "$bin/$2" ]
}
nobody_was_refused() { [ ! -s "$folder/refused" ] || { head "$folder/refused"; return 1; }; }
all_there() {
  local name n
  for name in old new; do
    for ((n = 1; n <= $(count $name); n++)); do
      [ "$(understudy READ "/$name/$n" 2>&1)" = "text $n
more" ] || { echo "/$name/$n: $(understudy READ "/$name/$n" 2>&1)"; return 1; }
    done
  done
}
same_tree() { understudy GET -r /before "$folder/back" && diff -r "$folder/tree" "$folder/back"; }
# Every field that programs read of the old output is in the new one.
fields() { grep -o '"[a-z_0-9]*":' | sort -u; }
fields_stay() {
  local missing before
  for command in STATUS 'INFO /before/big' 'HISTORY /before/text' 'VIEWFOLDER /before' 'VIEW -l' EVENTS 'EXPLAIN /before/text' WHOAMI; do
    # shellcheck disable=SC2086  # Words of a command.
    before=$("$old/understudy" --data "$cluster" --json $command | fields)
    [ -n "$before" ] || { echo "the old $command says nothing"; return 1; }
    # shellcheck disable=SC2086
    missing=$(comm -23 <(echo "$before") <(understudy --json $command | fields))
    [ -z "$missing" ] || { echo "$command lacks $missing"; return 1; }
  done
}

mkdir -p "$folder/tree/deep/er"
head -c 9000000 /dev/urandom >"$folder/tree/big"
printf 'One. Two! Three?' >"$folder/tree/text"
for n in $(seq 50); do echo "small $n" >"$folder/tree/deep/er/$n"; done

check "a cluster of the old programs starts" "$old/understudy" up --data "$cluster"
check "with files" "$old/understudy" --data "$cluster" PUT -r "$folder/tree" /before
check "a tag" "$old/understudy" --data "$cluster" CHECKPOINT /before/text first
check "a newer version of it" "$old/understudy" --data "$cluster" PUT README.md /before/text
check "and a deleted file" "$old/understudy" --data "$cluster" DELETE /before/deep/er/50
check "both halves are in sync" until_true 30 healthy
check "the new client gets a tree from the old servers" understudy GET -r /before/deep "$folder/early"
check "whole" diff -r -x 50 "$folder/tree/deep" "$folder/early"
check "and finds its contents unchanged" eval 'understudy SYNC --back --checksum /before/deep "$folder/early" 2>&1 | grep "49 files unchanged"'
check "it stores a tree there" understudy PUT -r "$folder/early" /early
echo changed >"$folder/early/er/1"
check "and once more, without what is there" eval 'understudy SYNC "$folder/early" /early 2>&1 | grep "48 files unchanged"'
check "but with what has changed" test "$(understudy READ /early/er/1)" = changed
for name in old new; do check "a folder for the $name client" "$old/understudy" --data "$cluster" CREATEFOLDER /$name; done
writer old "$old/understudy" &
writers=($!)
writer new "$bin/understudy" &
writers+=($!)
check "work goes on" work_goes_on
for server in nm1 ss1_backup ss1; do
  program=understudy-ss
  [ $server = nm1 ] && program=understudy-nm
  check "$server is upgraded" upgrade $server $program
  check "both halves are in sync, ss1 acts" until_true 90 healthy
  check "work goes on" work_goes_on
done
rm "$folder/working"
wait "${writers[@]}"
check "not one command was refused" nobody_was_refused
check "all that was written is there" all_there
check "what was tagged before is read" test "$(understudy VIEWCHECKPOINT /before/text first)" = 'One. Two! Three?'
check "the older version comes back" understudy REVERT /before/text first
check "what was deleted comes back" understudy UNDELETE /before/deep/er/50
check "the tree of before is whole" same_tree
check "programs that read --json find every field" fields_stay
check "all of it is on both disks" understudy WAIT 30
check "the cluster is stopped" understudy down
for server in ss1 ss1_backup; do check "$server's folder is whole" "$bin/understudy-ss" --check --data "$cluster/$server"; done

# And back: the storage servers as they are, the name node from what they know.
refuses_or_opens() {
  timeout 5 "$old/understudy-nm" --data "$cluster/nm1" --listen 127.0.0.1:0 >"$folder/old.out" 2>&1
  [ $? = 124 ] || grep 'format [0-9]*, this program knows' "$folder/old.out"
}
rebuild() {
  mv "$cluster/nm1" "$folder/newer" && mkdir "$cluster/nm1" && cp "$folder/newer/authority.pem" "$cluster/nm1/" || return 1
  "$old/understudy-nm" --data "$cluster/nm1" --listen "$address" --rebuild-from-servers ss1,ss1_backup </dev/null >"$folder/rebuild.out" 2>&1 &
  until_true 30 test -s "$cluster/nm1/address"
}
check "all starts again" understudy up
address=$(cat "$cluster/nm1/address")
for server in ss1_backup ss1; do
  check "both halves are in sync" until_true 60 in_sync ss1 ss1_backup
  check "$server is stopped" kill -TERM "$(pid_of $server)"
  check "and gone" until_true 40 test ! -s "$cluster/$server/pid"
  check "the old program takes its folder" "$old/understudy" up --data "$cluster"
done
check "both halves are in sync" until_true 60 in_sync ss1 ss1_backup
check "the name node is stopped" kill -TERM "$(pid_of nm1)"
check "and gone" until_true 40 test ! -s "$cluster/nm1/pid"
check "its old program refuses the folder, unless the format is its own" refuses_or_opens
check "and rebuilds the catalogue" rebuild
check "the files are there" until_true 30 all_there
finish
