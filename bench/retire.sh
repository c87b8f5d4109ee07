#!/usr/bin/env bash
# bench/retire.sh OTHER: a pair with FILES (100,000) of 100 bytes retires, and the one beside it takes them; by turns with the
# programs in the folder OTHER. One JSON line with the medians of ROUNDS (3) and their ratio, and one with the time that storing took.
set -euo pipefail
shopt -s inherit_errexit
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
declare -A programs=([ours]=$bin)
programs[baseline]=$(cd "${1:?use: bench/retire.sh FOLDER-WITH-OTHER-PROGRAMS}" && pwd)
cluster=$folder/cluster
trap 'stop_all; rm -rf "$folder"' EXIT

put_trees() {
  { for ((n = 0; n < ${FILES:-100000}; n += 10000)); do echo "PUT -r $folder/tree /$n"; done && echo WAIT; } | understudy -q
}
two_pairs() { understudy up --pairs 2 >&2 && until_true 60 in_sync ss1 ss1_backup ss2 ss2_backup; }
has_retired() { [ "$(understudy --json EVENTS | grep -c '"retired"')" != 0 ]; }
retire() { understudy -q RETIRE ss1 && until_true 3600 has_retired; }

make_tree "$folder/tree" 10000 100
bin=${programs[baseline]}
understudy up >&2
understudy BALANCE pause >&2
milliseconds put_trees >"$folder/beside-storing.baseline"
two_pairs
understudy down >&2
mv "$cluster" "$folder/stored"
for ((round = 0; round < ${ROUNDS:-3}; round++)); do
  for whose in baseline ours; do
    bin=${programs[$whose]}
    cp -a "$folder/stored" "$cluster"
    sync -f "$cluster"
    two_pairs
    understudy BALANCE resume >&2
    milliseconds retire >>"$folder/beside-other.$whose"
    stop_all
    rm -rf "$cluster"
  done
done
cp "$folder/beside-other.ours" "$folder/beside-storing.ours"
print_medians retire beside-other beside-storing
