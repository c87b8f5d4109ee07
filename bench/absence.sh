#!/usr/bin/env bash
# A half is away while FILES (default 400,000) files of 100 bytes are stored. One JSON line for each of these, with its milliseconds as a
# ratio to those that storing the files took:
#   idle: the name node's processor time in half a minute, when all have their hints.
#   return: from the half's return until it is in sync.
#   new-disk: the same when it comes with an empty folder, and the queue is empty.
#   take-over: it returns while its partner is dead, and gets all from hints; until it acts.
# BIN: where the programs are.
set -euo pipefail
shopt -s inherit_errexit
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
in_tree=10000
trees=$(((${FILES:-400000} + in_tree - 1) / in_tree))
trap 'stop_all; rm -rf "$folder"' EXIT

put_trees() { for ((n = 0; n < trees; n++)); do echo "PUT -r $folder/tree /$n"; done | understudy -q; }
has_all_hints() { [ "$(member ss1_backup hints)" -ge $((trees * in_tree)) ]; }
# Stopped and not killed, so that it can come back by itself.
be_away() {
  stop_all
  rm -rf "$cluster"
  understudy up >&2
  understudy -q WAIT
  kill -STOP "$(pid_of ss1_backup)"
  until_true 60 member_is ss1_backup state failed
  stored_ms=$(milliseconds put_trees)
  until_true 3600 has_all_hints
}
processor_ms() { awk -v ticks="$(getconf CLK_TCK)" '{ print int(($14 + $15) * 1000 / ticks) }' "/proc/$(pid_of nm1)/stat"; }
tell() { # NAME MILLISECONDS
  awk -v op="$1" -v ms="$2" -v stored="$stored_ms" -v files=$((trees * in_tree)) 'BEGIN {
    printf "{\"op\":\"%s\",\"files\":%d,\"ours_ms\":%d,\"baseline_ms\":%d,\"ratio\":%.3f}\n", op, files, ms, stored, ms / stored }'
}
tell_time_until() { # NAME COMMAND…
  local ms
  ms=$(milliseconds until_true 3600 "${@:2}")
  tell "$1" "$ms"
}

make_tree "$folder/tree" $in_tree 100
be_away
sleep 40 # The next round finds that they have them.
before=$(processor_ms)
sleep 30
tell idle $(($(processor_ms) - before))
kill -CONT "$(pid_of ss1_backup)"
tell_time_until return in_sync ss1_backup

end_by KILL ss1_backup
rm -rf "$cluster/ss1_backup"
understudy -q REPLACE ss1_backup >&2
understudy up >&2
tell_time_until new-disk in_sync ss1_backup

be_away
end_by KILL ss1
kill -CONT "$(pid_of ss1_backup)"
tell_time_until take-over pair_is ss1 acting_primary ss1_backup
