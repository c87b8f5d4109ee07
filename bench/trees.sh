#!/usr/bin/env bash
# Whole trees into the store, against rsync onto the same disk (a Debian package; the product needs it for nothing else). One
# JSON line a step: first (an empty store; rsync -a and a sync), same (nothing changed; rsync -a again), mirror (SYNC --back
# --delete onto a copy that is up to date; rsync -a --delete), second (once: another copy beside the first), three (three files
# changed, of a tree of 5,700 unless FILES says fewer). Ours ends when both halves have everything. Each step is
# done ROUNDS times (default 3), by turns with rsync; the median counts.
# BIN: where the programs are.  FILES (default 67000), SIZE of a file (default 4096).  TREE: a folder to take instead of a made one.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
files=${FILES:-67000}
size=${SIZE:-4096}
rounds=${ROUNDS:-3}
trap 'understudy down >&2 || true; stop_all; rm -rf "$folder"' EXIT
command -v rsync >/dev/null || { echo 'bench/trees.sh needs rsync' >&2; exit 1; }

theirs() { rsync -a "$1/" "$2/"; }
theirs_synced() { theirs "$1" "$2" && sync -f "$2"; }
ours() { understudy -q PUT -r "$1" "$2" && understudy -q WAIT; }
step() { # NAME FILES OURS THEIRS
  awk -v step="$1" -v files="$2" -v ours="$3" -v theirs="$4" 'BEGIN {
    printf "{\"op\":\"trees\",\"step\":\"%s\",\"files\":%d,\"ours_ms\":%d,\"rsync_ms\":%d,\"ratio\":%.2f}\n", step, files, ours, theirs, ours / (theirs ? theirs : 1) }'
}

understudy up >&2
tree=${TREE:-$folder/tree}
[ -n "${TREE:-}" ] || make_tree "$tree" "$files" "$size"
count=$(find "$tree" -type f | wc -l)
for ((n = 0; n < rounds; n++)); do
  [ "$n" = 0 ] || { understudy down && rm -rf "$cluster" && understudy up; } >&2
  sync -f "$folder"
  milliseconds ours "$tree" /t0 >>"$folder/first"
  sync -f "$folder"
  milliseconds theirs_synced "$tree" "$folder/r$n" >>"$folder/first-rsync"
done
step first "$count" "$(median <"$folder/first")" "$(median <"$folder/first-rsync")"
for ((n = 0; n < rounds; n++)); do
  milliseconds ours "$tree" /t0 >>"$folder/same"
  milliseconds theirs "$tree" "$folder/r0" >>"$folder/same-rsync"
done
step same "$count" "$(median <"$folder/same")" "$(median <"$folder/same-rsync")"
for ((n = 0; n < rounds; n++)); do
  milliseconds understudy -q SYNC --back --delete /t0 "$folder/r0" >>"$folder/mirror"
  milliseconds rsync -a --delete "$tree/" "$folder/r0/" >>"$folder/mirror-rsync"
done
step mirror "$count" "$(median <"$folder/mirror")" "$(median <"$folder/mirror-rsync")"
step second "$count" "$(milliseconds ours "$tree" /t1)" "$(median <"$folder/first-rsync")"

small=$folder/small
make_tree "$small" $((files < 5700 ? files : 5700)) "$size"
ours "$small" /small && theirs "$small" "$folder/rsmall"
for ((n = 0; n < rounds; n++)); do
  find "$small" -type f | sed -n '7p;700p;2000p' | while read -r file; do head -c "$size" /dev/urandom >"$file"; done
  sleep 0.1
  milliseconds ours "$small" /small >>"$folder/three"
  milliseconds theirs "$small" "$folder/rsmall" >>"$folder/three-rsync"
done
step three "$(find "$small" -type f | wc -l)" "$(median <"$folder/three")" "$(median <"$folder/three-rsync")"
