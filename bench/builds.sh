#!/usr/bin/env bash
# builds.sh OTHER: the programs in the folder OTHER, by turns with those in BIN; each has a cluster of its own. One JSON line for
# each operation and number of clients, with OTHER's rate as a ratio to BIN's. Of a big file each MiB is an operation.
# CLIENTS (default "1 32"; empty for the big file alone).  ROUNDS (default 7).  BIG_MIB (default 256; 0 for none).
# OPERATIONS (default "put overwrite delete read-once stat-once"), beside sync puts and whole commands.  More in conditions.sh.
# COLD_FILES: also reads from among so many files whose contents are not in the page cache.
# TREE_FILES: also GIVE -r, SYNC --renames and PURGE of a tree of so many small files, until both halves know; each file is an operation.
# LOGINS: also so many PUTs that start together, with a password and no token.
set -euo pipefail
[ $# = 1 ] && [ -x "$1/understudy-bench" ] || { echo "error: use: $0 FOLDER, a folder with other programs" >&2; exit 2; }
. "$(dirname "${BASH_SOURCE[0]}")/ratios.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
password='a long enough password'
builds=("$bin" "$(cd "$1" && pwd)")
trap 'stop_all || true; rm -rf "$folder"' EXIT
. "$(dirname "${BASH_SOURCE[0]}")/conditions.sh"

rate_of() { # NAME OPERATIONS COMMAND…
  local began=${EPOCHREALTIME/[.,]/}
  "${@:3}" >/dev/null
  echo "{\"op\":\"$1\",\"clients\":1,\"ops_per_s\":$(($2 * 10 ** 8 / (${EPOCHREALTIME/[.,]/} - began)))e-2}"
}

# As a shell script puts files: a process for each.
commands() {
  local n
  for ((n = 0; n < $1; n++)); do understudy -q PUT "$0" "/command$n"; done
}

# As a program puts what it makes: one shell, and the next file when the last is stored.
just_written() {
  local n answer pid
  coproc shell { "$bin/understudy" --data "$cluster" 2>&1; }
  pid=$!
  for ((n = 0; n < $1; n++)); do
    echo $n >"$folder/written"
    echo "PUT $folder/written /written$n" >&"${shell[1]}"
    read -r answer <&"${shell[0]}" && [[ $answer = put* ]]
  done
  exec {shell[1]}>&-
  wait $pid
}

logins() {
  seq "$1" | UNDERSTUDY_PASSWORD=$password \
    xargs -P "$1" -I N "$bin/understudy" --data "$cluster" --user jobs -q PUT "$0" /jobN
}

on_both() { understudy -q "$@" && understudy -q WAIT; }

# In folders of 100, with contents that differ.
make_tree() {
  local n
  for ((n = 0; n < TREE_FILES; n++)); do
    ((n % 100 != 0)) || mkdir -p "$folder/tree/here/$((n / 100))"
    printf '%1000d' $n >"$folder/tree/here/$((n / 100))/$n"
  done
}

whole_tree() {
  on_both PURGE -a # What the deletions before have left.
  on_both PUT -r "$folder/tree" /tree
  mv "$folder/tree/here" "$folder/tree/there"
  rate_of rename "$TREE_FILES" on_both SYNC --renames --delete "$folder/tree" /tree
  mv "$folder/tree/there" "$folder/tree/here"
  UNDERSTUDY_NEW_PASSWORD=$password understudy -q ADDUSER heir
  rate_of give "$TREE_FILES" on_both GIVE -r /tree heir
  on_both DELETEFOLDER -r /tree
  rate_of purge "$TREE_FILES" on_both PURGE -a
}

cold_reads() {
  local clients segment
  measure --heap /heap --filled 0 --files-once "$COLD_FILES" fill >/dev/null
  for clients in ${CLIENTS-1 32}; do
    sync -f "$cluster"
    for segment in "$cluster"/ss*/segments/*.log; do dd if="$segment" iflag=nocache count=0 status=none; done
    measure --clients "$clients" --heap /heap --filled "$COLD_FILES" --files-once 8000 read-once | sed s/read-once/read-cold/
  done
}

[ -z "${TREE_FILES:-}" ] || make_tree
for ((round = 0; round < ${ROUNDS:-7}; round++)); do
  for build in $((round % 2)) $((1 - round % 2)); do
    bin=${builds[$build]} cluster=$folder/$build
    understudy up >&2
    for clients in ${CLIENTS-1 32}; do
      measure --clients "$clients" --files-once 8000 ${OPERATIONS:-put overwrite delete read-once stat-once}
      measure --sync --clients "$clients" put
    done >>"$cluster.json"
    [ -z "${CLIENTS-1}" ] || rate_of command 100 commands 100 >>"$cluster.json"
    [ -z "${CLIENTS-1}" ] || rate_of just-written 100 just_written 100 >>"$cluster.json"
    [ "${BIG_MIB:-}" = 0 ] || measure --clients 1 --big-bytes $((${BIG_MIB:-256} << 20)) big |
      sed -n '/"op":"big/s/"mib_per_s"/"clients":1,"ops_per_s"/p' >>"$cluster.json"
    [ -z "${LOGINS:-}" ] || { UNDERSTUDY_NEW_PASSWORD=$password understudy -q ADDUSER jobs && rate_of login "$LOGINS" logins "$LOGINS"; } >>"$cluster.json"
    [ -z "${COLD_FILES:-}" ] || cold_reads >>"$cluster.json"
    [ -z "${TREE_FILES:-}" ] || whole_tree >>"$cluster.json"
    understudy down >&2
    rm -rf "$cluster"
  done
done
ratios "\"programs\":\"$1\"" "$folder/0.json" "$folder/1.json"
