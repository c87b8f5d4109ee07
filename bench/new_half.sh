#!/usr/bin/env bash
# bench/new_half.sh OTHER: a half with a new disk is filled with FILES (20,000) of 16 KB that were stored one by one; then
# GET -r fetches a tenth of them from it. Both on modelled rotating disks (bench/seeks/rotating_disk.cc; with ROTATING=0 on the
# real one) with nothing in the page cache, by turns with the programs in the folder OTHER.
# One JSON line for each, with the medians of ROUNDS (1) and their ratio.
set -euo pipefail
shopt -s inherit_errexit
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
. "$here/files.sh"
. "$here/../scripts/drill.sh"
declare -A programs=([ours]=$bin)
programs[baseline]=$(cd "${1:?use: bench/new_half.sh FOLDER-WITH-OTHER-PROGRAMS}" && pwd)
cluster=$folder/cluster model=$folder/rotating.so
trap 'stop_all; rm -rf "$folder"' EXIT
"${CXX:-clang++-19}" -std=c++23 -O2 -shared -fPIC "$here/seeks/rotating_disk.cc" -o "$model"
[ "${ROTATING:-1}" != 0 ] || model=

uncache() { sync -f "$folder" && find "$cluster" -type f -exec dd if={} iflag=nocache count=0 status=none \; ; }
start() { LD_PRELOAD=$model understudy up >&2; }
fill() { start && until_true 3600 in_sync ss1_backup; }
fetch() { understudy --timeout 300s --read-from backup GET -r /0 "$(mktemp -d -p "$folder")"; }

bin=${programs[baseline]}
understudy up >&2
make_tree "$folder/tree" $((${FILES:-20000} / 10)) 16000
for n in {0..9}; do
  find "$folder/tree" -type f | sort | awk -v to="/$n" 'NR == 1 { print "CREATEFOLDER " to } { print "PUT " $0 " " to "/" NR }'
done | understudy -q
understudy -q WAIT
end_by KILL ss1_backup
rm -rf "$cluster/ss1_backup"
understudy -q REPLACE ss1_backup >&2
understudy down >&2
mv "$cluster" "$folder/stored"
for ((round = 0; round < ${ROUNDS:-1}; round++)); do
  for whose in baseline ours; do
    bin=${programs[$whose]}
    cp -a "$folder/stored" "$cluster"
    uncache
    milliseconds fill >>"$folder/fill.$whose"
    understudy down >&2
    start
    understudy -q WAIT
    uncache
    milliseconds fetch >>"$folder/fetch.$whose"
    stop_all
    rm -rf "$cluster"
  done
done
print_medians new-half fill fetch
