#!/usr/bin/env bash
# The name node's folder is set back to an older copy, in every way that people do that: a copy of a stopped one, a BACKUP,
# one that was copied while it ran, with a server away, and everything set back at once. Nobody loses, mixes or sees what is
# not theirs. And whoever has the folder sets a forgotten password.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
export XDG_CONFIG_HOME=$folder/config
as() {
  local user=$1
  shift
  UNDERSTUDY_PASSWORD=$user-secret timeout 60 \
    "$bin/understudy" --nm "$(cat "$cluster/nm1/address")" --ca "$cluster/nm1/ca.pem" --user "$user" "$@" </dev/null
}
put() { printf '%s' "$2" >"$folder/content" && as "$1" PUT "$folder/content" "$3" >/dev/null; }
reads() { [ "$(newest as "$1" READ "$3")" = "$2" ]; }
refuses() { local said; said=$(as "$1" "${@:3}" 2>&1) && return 1; grep -q "^error: $2" <<<"$said" || { echo "$said"; return 1; }; }
event_says() { understudy EVENTS | grep -q "$1"; }
# A copy under the name node's place, as an operator puts one back.
put_back() { rm -rf "$cluster/nm1" && cp -a "$1" "$cluster/nm1"; }
start() { understudy up >/dev/null 2>&1; }
stop() { understudy down >/dev/null 2>&1; }
whole() { until_true 60 in_sync ss1 ss1_backup; }

check 'a cluster starts' start
for user in ann bob eve; do UNDERSTUDY_NEW_PASSWORD=$user-secret understudy ADDUSER "$user" >/dev/null || not_ok "ADDUSER $user"; done
UNDERSTUDY_PASSWORD=eve-secret understudy --user eve WHOAMI >/dev/null
check '--user counts for one command' grep -q '^admin' <(understudy WHOAMI)
check 'a folder and files' eval 'as ann CREATEFOLDER /ann && put ann old /ann/kept && put ann "to be deleted" /ann/gone && put ann moves /ann/moved'
check 'all is on both halves' understudy WAIT
check 'stopped' stop
cp -a "$cluster/nm1" "$folder/night"

# ---- An older copy of a stopped name node.
check 'it starts again' start
check 'a diary, changes, a deletion, a move' eval 'put ann "dear diary" /diary && put ann new /ann/kept && as ann DELETE /ann/gone && as ann MOVE /ann/moved /ann/there && put ann another /ann/moved'
check 'a user is removed' understudy DELUSER eve
check 'all is on both halves' understudy WAIT
stop
put_back "$folder/night"
check 'it starts on the copy of that night' start
check 'both halves are in sync' whole
check 'EVENTS tell of it in one line' until_true 30 event_says 'restored.*older copy'
another_ss1() {
  timeout 20 "$bin/understudy-ss" --name ss1 --data "$folder/empty" --nm "$(cat "$cluster/nm1/address")" --join-token "$cluster/nm1/join-token" 2>&1
}
check 'a name still belongs to its key' grep -q 'ss1 has a key already' <(another_ss1)
check 'what was written since is there' reads ann 'dear diary' /diary
check "a new file of another user's" put bob 'of bob' /bob
check 'holds what he wrote' reads bob 'of bob' /bob
check 'and shows nobody the diary' refuses bob DENIED READ /diary
check 'which is as it was' reads ann 'dear diary' /diary
check 'changed, moved and made anew: as they were last' eval 'reads ann new /ann/kept && reads ann moves /ann/there && reads ann another /ann/moved'
check 'what was deleted stays deleted' refuses ann NOT_FOUND READ /ann/gone
check 'who was removed stays out' refuses eve UNAUTHENTICATED VIEWFOLDER /

# ---- A copy from before a new authority, with the newer authority.pem.
check 'a copy, and a new authority' eval 'understudy BACKUP "$folder/before-new" && understudy ROTATEAUTHORITY'
check 'both halves have it' until_true 30 eval '[ "$(understudy --json STATUS | grep -o "\"old_authority\":false" | wc -l)" = 2 ]'
stop
cp "$cluster/nm1/authority.pem" "$folder/before-new"
put_back "$folder/before-new"
check 'it starts on that copy' start
check 'and the old authority can end' until_true 30 understudy ROTATEAUTHORITY --finish

# ---- BACKUP of a running one; then its disk is gone.
mkdir "$folder/tree" && echo open >"$folder/tree/file" && chmod 644 "$folder/tree/file"
check 'a tree' understudy SYNC "$folder/tree" /tree
check 'BACKUP' understudy BACKUP "$folder/backup"
check 'its keys are for their owner alone' [ "$(stat -c %a "$folder/backup")$(stat -c %a "$folder/backup/authority.pem")" = 700600 ]
check 'nothing half done is beside it' [ ! -e "$folder/backup.part" ]
check 'not over another one' bash -c '"$@" 2>&1 | grep -q "^error: EXISTS: "' - "$bin/understudy" --data "$cluster" BACKUP "$folder/backup"
check 'nor where there is no folder' bash -c '"$@" 2>&1 | grep -q "^error: NOT_FOUND: "' - "$bin/understudy" --data "$cluster" BACKUP "$folder/none/backup"
check 'more is written behind it' eval 'put ann later /ann/later && put bob "of bob, changed" /bob'
chmod 600 "$folder/tree/file"
check 'and a file is closed' understudy SYNC "$folder/tree" /tree
check 'on both halves' understudy WAIT
end_by KILL nm1
put_back "$folder/backup"
check 'a name node starts on the backup, beside running storage servers' start
check 'both halves are in sync' whole
check 'all is there' eval 'reads ann later /ann/later && reads bob "of bob, changed" /bob && reads ann "dear diary" /diary'
stop
put_back "$folder/backup"
check 'a cluster that was stopped starts on it too' start
check 'both halves are in sync' whole
check 'all is there' reads ann later /ann/later
check 'with its mode and time' grep -q '"unchanged":1,' <(understudy --json SYNC "$folder/tree" /tree)

# ---- Copied while it runs, by somebody who has not heard of BACKUP.
(for n in $(seq 60); do put bob "$n" "/many$n" 2>/dev/null || exit; done) &
writer=$!
until_true 30 reads bob 15 /many15
cp -a "$cluster/nm1" "$folder/torn"
wait "$writer"
check 'all is on both halves' understudy WAIT
stop
put_back "$folder/torn"
check 'it starts on what was copied while it ran' start
check 'both halves are in sync' whole
check 'every file is there' eval 'for n in 1 15 30 45 60; do reads bob "$n" "/many$n" || exit 1; done'

# ---- One server is away at the start, and comes later with what it alone knows.
stop
rm -rf "$folder/before"
cp -a "$cluster/nm1" "$folder/before"
start
check 'both halves are in sync' whole
end_by KILL ss1
check 'ss1_backup acts alone' until_true 30 pair_is ss1 acting_primary ss1_backup
marks() { grep -c ' KEEP_MARK.*: done' "$cluster/ss1_backup/audit"; }
more_marks_than() { [ "$(marks)" -gt "$1" ]; }
marks_before=$(marks)
check 'written to it alone' until_true 30 put ann 'only on one' /ann/one
check "which is told how far the name node's log is" until_true 30 more_marks_than "$marks_before"
at=$(cat "$cluster/nm1/address")
end_by KILL ss1_backup nm1
put_back "$folder/before"
mv "$cluster/ss1_backup" "$folder/away"
mkdir "$cluster/elsewhere"
start_by_hand() {
  setsid "$bin/$1" --data "$2" "${@:3}" >/dev/null 2>&1 </dev/null &
}
rm -f "$cluster/nm1/address"
start_by_hand understudy-nm "$cluster/nm1" --listen "$at"
until_true 30 test -s "$cluster/nm1/address"
start_by_hand understudy-ss "$cluster/ss1" --name ss1 --nm "$at"
check 'the name node serves again with one server' until_true 60 event_says 'ss1_backup'
check 'and takes no writes onto what may be older' refuses ann UNAVAILABLE --timeout 2s PUT "$folder/content" /ann/one
mv "$folder/away" "$cluster/ss1_backup"
start_by_hand understudy-ss "$cluster/ss1_backup" --name ss1_backup --nm "$at"
check 'the other comes: both halves are in sync' whole
check 'with what it alone knew' reads ann 'only on one' /ann/one

# ---- Everything is set back to the same night.
check 'all is on both halves' understudy WAIT
stop
cp -a "$cluster" "$folder/all"
start
put ann 'never to be seen again' /ann/lost
understudy WAIT >/dev/null
stop
rm -rf "$cluster" && cp -a "$folder/all" "$cluster"
check 'all folders are set back, and it starts' start
check 'both halves are in sync' whole
check 'it is as it was that night' eval 'reads ann "only on one" /ann/one && refuses ann NOT_FOUND READ /ann/lost'
check 'and goes on' eval 'put ann "a new day" /ann/day && reads ann "a new day" /ann/day'

# ---- Both storage folders are older copies, and the name node's is not.
stop
cp -a "$cluster/ss1" "$cluster/ss1_backup" "$folder"
start
put ann 'lost with the newer folders' /ann/day
understudy WAIT >/dev/null
stop
rm -rf "$cluster/ss1" "$cluster/ss1_backup" && mv "$folder/ss1" "$folder/ss1_backup" "$cluster"
said=$(understudy up 2>&1)
check 'a start says that the pair takes no writes' [ "$?" = 3 ]
check 'and what to do' grep -q 'PROMOTE ss1 --force' <<<"$said"
check 'STATUS does so too' grep -q 'PROMOTE ss1 --force' <(understudy STATUS)
check 'that helps' understudy PROMOTE ss1 --force
check 'both halves are in sync' whole
check 'with what the copies had' reads ann 'a new day' /ann/day

# ---- A forgotten password.
reset() { UNDERSTUDY_NEW_PASSWORD=$1 "$bin/understudy-nm" --data "$cluster/nm1" --set-password "$2"; }
check 'whoever has the folder sets a password, of a running name node' reset ann-new-secret ann
check 'the old one holds no more' refuses ann UNAUTHENTICATED WHOAMI
check 'the new one does' env UNDERSTUDY_PASSWORD=ann-new-secret "$bin/understudy" --nm "$(cat "$cluster/nm1/address")" --ca "$cluster/nm1/ca.pem" --user ann WHOAMI
check 'EVENTS tell' until_true 30 event_says 'password of ann was set'
check 'nobody of that name: refused' eval '! reset nobody-secret nobody'
stop
check 'of a stopped one' reset ann-secret ann
start
check 'it holds once it runs' until_true 20 as ann WHOAMI

# ---- A cluster grows in the same start in which its name node is restored.
check 'another BACKUP' understudy BACKUP "$folder/last"
stop
put_back "$folder/last"
check 'a pair and two name nodes join a name node that starts on it' understudy up --pairs 2 --name-nodes 3

# ---- Somebody else has the address of a further name node.
votes() { [ "$(understudy NAMENODES | grep -cE ' (leads|follows)')" = 3 ]; }
check 'all three have everything' until_true 30 votes
at=$(cat "$cluster/nm2/address")
stop
start_by_hand understudy-nm "$folder/stranger" --listen "$at"
until_true 10 test -s "$folder/stranger/address"
check 'it starts at another address' understudy up

stop
finish
