#!/usr/bin/env bash
# bench/weak_name_node.sh OTHER: the third name node runs a tenth of the time. Behind an import of FILES (300,000) the other follower, or the leader,
# is killed: the time until a command has made a new file. By turns with the programs in the folder OTHER; medians of ROUNDS (1).
set -euo pipefail
shopt -s inherit_errexit
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/files.sh"
. "$here/ratios.sh"
. "$here/../scripts/drill.sh"
declare -A programs=([ours]=$bin) victims=([follower]=nm2 [leader]=nm1)
programs[baseline]=$(cd "${1:?use: bench/weak_name_node.sh FOLDER-WITH-OTHER-PROGRAMS}" && pwd)
cluster=$folder/cluster
trap 'stop_all; rm -rf "$folder"' EXIT
mkfifo "$folder/silent"

# weaken PID: until that has ended.
weaken() {
  while kill -STOP "$1"; do
    read -r -t 0.018 || true
    kill -CONT "$1" || break
    read -r -t 0.002 || true
  done <>"$folder/silent" 2>/dev/null
}
create() {
  local try
  for ((try = 0; try < 10; try++)); do understudy -q CREATE "/new$try" && return; done
  return 1
}

for ((round = 0; round < ${ROUNDS:-1}; round++)); do
  for killed in follower leader; do
    for whose in baseline ours; do
      bin=${programs[$whose]}
      understudy up --name-nodes 3 >&2
      understudy -q NAMENODES --lead nm1
      weaken "$(pid_of nm3)" &
      weakening=$!
      measure --size 200 --heap /heap --clients 64 --files-once "${FILES:-300000}" fill >&2
      end_by KILL "${victims[$killed]}"
      milliseconds create >>"$folder/$killed.$whose"
      stop_all
      wait "$weakening" || true
      rm -rf "$cluster"
    done
  done
done
print_medians weak-name-node follower leader
