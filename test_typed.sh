#!/usr/bin/env bash
# Options, paths and files of settings as people type and save them.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
export HOME=$folder/home XDG_CONFIG_HOME=$folder/config XDG_DATA_HOME=$folder/default
cluster=$HOME/store
mkdir -p "$HOME" "$folder/work" && cd "$folder/work" || exit 1

says() { # TEXT COMMAND…
  "${@:2}" 2>&1 | grep -- "$1"
}
is_bad_usage() { # TEXT ARGUMENT…
  local said status
  said=$("$bin/understudy" "${@:2}" 2>&1)
  status=$?
  echo "status $status: $said"
  [ $status = 2 ] && [[ $said == *"$1"* ]]
}
script() { understudy -q <<<"$1"; }

check 'an empty --data starts no cluster' is_bad_usage '--data is empty' up --data ''
check 'stops none' is_bad_usage '--data is empty' down --data=
check 'and is not the default one' is_bad_usage '--data is empty' --data '' STATUS
check 'an empty --config is refused' is_bad_usage '--config is empty' up --data "$cluster" --config ''
check 'and so is an option of two lines' is_bad_usage 'one line' up --data "$cluster" --notify $'true\ntrue'
check 'an option that the name node refuses is a wrong command line' \
  is_bad_usage 'durability' up --data "$cluster" --durability snyc
check 'and leaves no server behind' test ! -e "$cluster/nm1"

check 'up says what a bare number means' says 'retain-deleted 30 means seconds' \
  "$bin/understudy" up '--data=~/store' --retain-deleted 30 --metrics-public --metrics=127.0.0.1:0
check '~ is the home folder' test -s "$cluster/nm1/address"

echo words >"$HOME/note"
check 'also in a script' script $'PUT ~/note /note\nGET /note ~/again\nSYNC --back / ~/tree'
check 'whose files are there' cmp "$HOME/again" "$HOME/tree/note"
check 'and nothing is called ~' test ! -e '~'
check 'in quotes it is a name like any other' script 'SYNC --back / "~"'
check 'such a folder stays in use' script 'GET /note ~/here'
check 'and gets the file' test -s './~/here'
check '--json behind a command counts for its error' says '^{"error":{"code":"NOT_FOUND"' script 'READ /missing --json'
check 'also for a wrong command line' says '^{"error":{"code":"INVALID"' understudy READ --json
check 'VIEW -l tells size and count of one version' says '"size_bytes":9,.*"characters":9' \
  script $'APPEND /note abc\nVIEW -l --json'
mkdir -p dated/epoch && touch -d @0 dated/epoch
check 'a folder of 1970 has a time' says '"modified":"1970-' script $'PUT -r dated /dated\nINFO /dated/epoch --json'
check 'a script names the line whose quote is open' says 'not closed (line 3)$' script $'PWD\n\nREAD "note'
check 'and one that is no command, behind an edit' says '(line 4)$' script $'WRITE /note 0\n0 A\nETIRW\nFOO'
rm -r './~'

check 'one WRITE tells of lines that it did not use' says 'behind its end' \
  understudy -q WRITE /note 0 <<<$'0 few\nETIRW\n\n0 more\nETIRW'
check 'also of one without a line end' says 'behind its end' \
  understudy -q WRITE /note 0 < <(printf '0 few\nETIRW\n0 more')
check 'and of no empty ones' test -z "$(understudy -q WRITE /note 0 2>&1 <<<$'0 a\r\nETIRW\r\n\r')"

address=$(cat "$cluster/nm1/address")
check 'a list of name nodes may have blanks' understudy --nm " $address, $address" --timeout 5s READ /note

check 'the cluster stops' understudy down
printf '\xef\xbb\xbfretain-deleted = 30d \r\nnote: ours\r\n  durability = sync\r\n' >"$cluster/name-node-options"
check 'it starts with options that an editor has saved, and names a line that is none' \
  says 'note: ours does not count' understudy up
check 'and they count' says 'durability sync' understudy STATUS
check 'it stops again' understudy down
check 'a flag of the name node takes no word behind it' says '^{' understudy up --metrics-public --json
understudy down >/dev/null
check 'but it takes a no' says 'say --metrics-public' understudy up --metrics-public=no --metrics 0.0.0.0:0
check 'an empty value is neither' is_bad_usage 'takes true or false' up --data "$cluster" --metrics-public=
check 'and a yes' understudy up --metrics-public=true
understudy down >/dev/null

cluster=$HOME/three
printf 'hint-ttl: 1d\r\nMetrics = "127.0.0.1:0"  # ours\r\n' >with-metrics
check 'three name nodes start with metrics in their settings' understudy up --name-nodes 3 --config with-metrics
check 'where up chooses the port of the last' grep -qxz -- --metrics "/proc/$(pid_of nm3)/cmdline"

printf 'data=~/other\nlisten=127.0.0.1:0\n' >settings
"$bin/understudy-nm" --config settings >/dev/null 2>&1 &
disown
check 'a server takes ~ in its settings' until_true 30 test -s "$HOME/other/address"
finish
