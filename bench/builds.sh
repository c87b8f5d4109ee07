#!/usr/bin/env bash
# builds.sh OTHER: the programs in the folder OTHER, by turns with those in BIN; each has a cluster of its own. One JSON line for
# each operation and number of clients, with OTHER's rate as a ratio to BIN's. Of a big file each MiB is an operation.
# CLIENTS (default "1 32"; empty for the big file alone).  ROUNDS (default 7).  BIG_MIB (default 256; 0 for none).
# OPERATIONS (default "put overwrite delete read-once stat-once"), beside sync puts and whole commands.  More in conditions.sh.
# COLD_FILES: also reads from among so many files whose contents are not in the page cache.
set -euo pipefail
[ $# = 1 ] && [ -x "$1/understudy-bench" ] || { echo "error: use: $0 FOLDER, a folder with other programs" >&2; exit 2; }
. "$(dirname "${BASH_SOURCE[0]}")/ratios.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
builds=("$bin" "$(cd "$1" && pwd)")
trap 'stop_all || true; rm -rf "$folder"' EXIT
. "$(dirname "${BASH_SOURCE[0]}")/conditions.sh"

# As a shell script puts files: a process for each.
commands() {
  local began=${EPOCHREALTIME/[.,]/} n
  for ((n = 0; n < 30; n++)); do understudy -q PUT "$0" "/command$n"; done
  echo "{\"op\":\"command\",\"clients\":1,\"ops_per_s\":$((n * 10 ** 8 / (${EPOCHREALTIME/[.,]/} - began)))e-2}"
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

for ((round = 0; round < ${ROUNDS:-7}; round++)); do
  for build in $((round % 2)) $((1 - round % 2)); do
    bin=${builds[$build]} cluster=$folder/$build
    understudy up >&2
    for clients in ${CLIENTS-1 32}; do
      measure --clients "$clients" --files-once 8000 ${OPERATIONS:-put overwrite delete read-once stat-once}
      measure --sync --clients "$clients" put
    done >>"$cluster.json"
    [ -z "${CLIENTS-1}" ] || commands >>"$cluster.json"
    [ "${BIG_MIB:-}" = 0 ] || measure --clients 1 --big-bytes $((${BIG_MIB:-256} << 20)) big |
      sed -n '/"op":"big/s/"mib_per_s"/"clients":1,"ops_per_s"/p' >>"$cluster.json"
    [ -z "${COLD_FILES:-}" ] || cold_reads >>"$cluster.json"
    understudy down >&2
    rm -rf "$cluster"
  done
done
ratios "\"programs\":\"$1\"" "$folder/0.json" "$folder/1.json"
