#!/usr/bin/env bash
# Real servers, and what an unlucky user does to them: each ends in one clear line on the right side, with nothing
# half-done left and no server down.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster="$folder/a cluster" # Blanks on purpose.

# refused TEXT STATUS PATTERN COMMAND…: it ends with that status and one line on standard error that matches.
refused() {
  local text=$1 status=$2 pattern=$3 said got
  shift 3
  said=$("$@" 2>&1 >/dev/null </dev/null)
  got=$?
  if [ "$got" = "$status" ] && [[ $said =~ $pattern ]] && [ "$(wc -l <<<"$said")" = 1 ]; then
    ok "$text"
  else
    not_ok "$text"
    echo "  # status $got, said: $said"
  fi
}
nm=$bin/understudy-nm ss=$bin/understudy-ss
all_run() { kill -0 "$(pid_of nm1)" "$(pid_of ss1)" "$(pid_of ss1_backup)"; }

# ---- Data folders that are not for this server.
mkdir -p "$folder/home" && echo precious >"$folder/home/file"
another="$folder/another"
check 'a cluster starts' understudy up --hint-ttl 2h --durability ASYNC
at=$(cat "$cluster/nm1/address")
refused 'a second server in one folder' 1 '^error: LOCKED: .*another process' "$ss" --name ss1 --data "$cluster/ss1" --nm "$at"
refused 'a second name node in one folder' 1 '^error: LOCKED: ' "$nm" --data "$cluster/nm1" --listen 127.0.0.1:0
refused "a name node in a storage server's folder" 1 "^error: INVALID: .*storage server's" "$nm" --data "$cluster/ss1" --listen 127.0.0.1:0
refused "a name node in somebody's folder" 1 "^error: INVALID: .*not a name node's" "$nm" --data "$folder/home" --listen 127.0.0.1:0
refused "a storage server in somebody's folder" 1 "^error: INVALID: .*not a storage server's" "$ss" --name ss2 --data "$folder/home" --nm "$at"
check 'what is refused leaves nothing behind' [ "$(ls "$folder/home")" = file ]
token=(--join-token "$cluster/nm1/join-token")
refused 'an empty folder under a live name' 1 '^error: UNAUTHENTICATED: ss1 has a key already' "$ss" --name ss1 --data "$folder/e1" --nm "$at" "${token[@]}"
refused 'a second backup' 1 '^error: EXISTS: ss1 has a backup' "$ss" --name other --backup-of ss1 --data "$folder/e2" --nm "$at" "${token[@]}"
refused 'a name that is none' 1 '^error: INVALID: a/b' "$ss" --name a/b --data "$folder/e3" --nm "$at" "${token[@]}"
check 'the cluster stops' understudy down
refused 'a command says that it does not run' 3 'none is running \(understudy up --data' "$bin/understudy" --data "$cluster" --timeout 200ms STATUS
cp -r "$cluster" "$another"
check 'and starts again' understudy up
at=$(cat "$cluster/nm1/address")
refused "another server's folder" 1 '^error: INVALID: .*belongs to ss1, not to ss9' "$ss" --name ss9 --data "$another/ss1" --nm "$at"
refused "the other half's folder" 1 '^error: INVALID: .*belongs to ss1_backup, not to ss1' "$ss" --name ss1 --data "$another/ss1_backup" --nm "$at"
refused "a name node's folder" 1 "^error: INVALID: .*not a storage server's" "$ss" --name ss9 --data "$another/nm1" --nm "$at"
check 'another cluster starts' "$bin/understudy" up --data "$folder/third" --compress off
check "in the format that older programs know" grep -q "format 1" "$folder/third/ss1/store"
refused "another cluster's folder" 1 '^error: (INVALID|UNAUTHENTICATED): ' "$ss" --name ss1 --data "$another/ss1" --nm "$(cat "$folder/third/nm1/address")"
check 'another cluster stops' "$bin/understudy" down --data "$folder/third"
sed -i 's/format [0-9]*/format 9/' "$another/ss1/store"
refused 'a newer format' 1 '^error: INVALID: .*format' "$ss" --name ss1 --data "$another/ss1" --nm "$at"
check 'the servers stand' all_run
inspected() {
  local database
  for database in nm1/catalogue.db ss1/index.db; do
    "$bin/understudy" inspect "$cluster/$database" && [ -e "$cluster/$database-wal" ] || return 1
  done
}
check 'inspect takes nothing away from servers that run' inspected
check 'commands tell their level, for older programs' grep -q ' level: [1-9]' <("$bin/understudy" inspect "$cluster"/nm1/raft/log/0000000000000000*)
check 'inspect knows what a server remembers of the name node' until_true 20 "$bin/understudy" inspect "$cluster/ss1/name-node-log"

# ---- A log that somebody moves away, as logrotate does.
moved_logs() {
  local server
  for server in nm1 ss1; do
    mv "$cluster/$server/log" "$cluster/$server/old-log" && mv "$cluster/$server/audit" "$cluster/$server/old-audit" || return 1
    kill -HUP "$(pid_of "$server")"
    until_true 30 test -e "$cluster/$server/log" -a -e "$cluster/$server/audit" || return 1
  done
}
check 'SIGHUP opens the logs anew' moved_logs
check 'and ends nobody' all_run

# ---- Settings that are none.
printf 'durabilty = sync\n' >"$folder/conf"
refused 'a setting that is none' 2 '^error: INVALID: .*conf, line 1: durabilty: no such setting; durability is one' "$nm" --data "$folder/e4" --config "$folder/conf"

# ---- What a script says whose variable is not set.
unset_in_nm() { timeout 10 "$nm" --data "$folder/e5" --listen 127.0.0.1:0 "$@"; }
refused 'a switch with an empty value is not on' 2 '^error: INVALID: --alone: nothing stands behind' unset_in_nm --alone=
refused 'nor at a storage server' 2 '^error: INVALID: --insecure: nothing' timeout 10 "$ss" --name s --data "$folder/e5" --nm "$(cat "$cluster/nm1/address")" --insecure=
printf 'insecure=\n' >"$folder/conf"
refused 'nor in a file of settings' 2 '^error: INVALID: insecure has an empty value' unset_in_nm --config "$folder/conf"
refused 'an empty value does not take the next option' 2 '^error: INVALID: --durability' unset_in_nm --notify= --durability=none
refused 'an empty --set-password starts no server' 2 'names no user' unset_in_nm --set-password ''
refused 'an empty pair is not any' 1 'name a pair' understudy SETPLACE / ''

# ---- What a script that asks for JSON relies on.
refused 'an option that is none, as JSON' 2 '^\{"error":\{"code":"INVALID",' understudy --json --frob PWD
refused 'a missing file, as JSON' 1 '^\{"error":\{"code":"NOT_FOUND",' understudy --json READ /none
check 'a folder' understudy CREATEFOLDER /folder
check 'a file to move' understudy CREATE /moving
check 'MOVE into a folder says where to' [ "$(understudy --json MOVE /moving /folder)" = '{"from":"/moving","to":"/folder/moving"}' ]

# ---- Bytes that rot on both disks.
rotten() { "$bin/understudy" --data "$folder/rotten" "$@"; }
rot() {
  local log at
  for log in "$folder"/rotten/ss1*/segments/*.log; do
    at=$(grep -abo precious "$log") && printf X | dd of="$log" bs=1 seek="${at%%:*}" conv=notrunc status=none || return 1
  done
}
damage_is() { [[ $(rotten --json WAIT) == *"\"damage\":\"$1"* ]]; }
put_on_both() { rotten up --compress off && rotten PUT "$folder/home/file" /f && rotten WAIT; }
check 'a cluster with a file' put_on_both
check 'WAIT knows of no damage' damage_is '"'
check 'it stops' rotten down
check 'the file rots' rot
check 'it starts' rotten up
refused 'a read of it says what to do' 1 '^error: CORRUPT: /f: .*both halves .* PUT makes a new one' rotten READ /f
refused 'a read of one half speaks of that one' 1 'a damaged record$' rotten --read-from backup READ /f
check 'WAIT tells a script of the damage' until_true 30 damage_is ss1
check 'it stops again' rotten down

# ---- All killed at once: the shell that was open goes on.
check 'a file to read later' understudy PUT "$folder/home/file" /later
check 'on both' understudy WAIT
mkfifo "$folder/lines"
"$bin/understudy" --data "$cluster" <"$folder/lines" >"$folder/said" 2>&1 &
exec 3>"$folder/lines"
echo 'READ /later' >&3
check 'a shell reads' until_true 30 grep -q precious "$folder/said"
end_by KILL nm1 ss1 ss1_backup
check 'all are started again' understudy up
ttl_is() { [[ $(understudy --json STATUS) == *"\"hint_ttl_ms\":$1,"* ]]; }
check 'the name node with the options of its first start' ttl_is 7200000
said=$(understudy up --hint-ttl 3h 2>&1)
check 'others are not taken while it runs, and up says so' [ "${said#note: nm1 runs already; --hint-ttl 3h }" != "$said" ]
printf 'READ /later\nAPPEND /later more\n' >&3
check 'the shell goes on' until_true 20 grep -q 'appended to /later' "$folder/said"
exec 3>&-

# ---- Local files that are none.
mkdir -p "$folder/in/empty" && cd "$folder" || exit 1
printf 'content' >plain && ln -s plain in/link && mkfifo in/pipe pipe && ln -s target.txt to-target
check 'a file is put' understudy PUT plain /plain
refused 'GET onto a pipe' 1 '^error: INVALID: .*no plain file here' understudy GET /plain pipe
check 'leaves the pipe' [ -p pipe ]
refused 'PUT -r of a file' 1 '^error: NOT_FOLDER: plain is no folder here; use PUT without -r' understudy PUT -r plain /x
refused 'a tag that is no text' 1 '^error: INVALID: .* is not valid UTF-8' understudy CHECKPOINT /plain $'\xff'
refused 'PUT of a pipe nobody writes to' 1 '^error: INVALID: .*no plain file here' understudy PUT pipe /pipe
refused 'GET into a folder that is not there' 1 '^error: NOT_FOUND: .*make it first' understudy GET /plain nowhere/x
refused 'GET to no name' 1 '^error: INVALID: ' understudy GET /plain ''
check 'GET through a link' understudy GET /plain to-target
check 'writes where it leads' cmp plain target.txt
check 'and leaves it' [ -L to-target ]
check 'PUT -r leaves a pipe out' understudy PUT -r in /in
check 'and comes back without it' understudy GET -r /in out
check 'with all else' [ "$(cd out && find . | sort | tr '\n' ' ')" = '. ./empty ./link ' ]
ln -s "$folder/home" out/sub
check 'another' understudy PUT -r in /in2/sub
check 'GET -r replaces a link inside' understudy GET -r /in2 out
check 'writes nothing behind it' [ "$(ls home)" = file ]

# ---- A terminal that is closed in the middle of a download.
mkdir closed
kill -STOP "$(pid_of nm1)"
env --default-signal=HUP "$bin/understudy" --data "$cluster" GET /plain closed/plain &
getting=$!
check 'a download waits' until_true 20 compgen -G 'closed/.understudy-*.part'
kill -HUP "$getting"
wait "$getting"
kill -CONT "$(pid_of nm1)"
check 'SIGHUP leaves nothing of it' rmdir closed
cd - >/dev/null || exit 1

finish
