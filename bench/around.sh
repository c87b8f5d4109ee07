#!/usr/bin/env bash
# Small work with much around it, beside a baseline in the same run. One JSON line a step, with the medians of ROUNDS (default 5):
#   into-large: PUT -r of three changed files into a folder of FILES (50,000); the same into a folder of three.
#   searched: SEARCH in that folder of three; the same SEARCH of the whole store.
#   long-sentence: a WRITE of one word in a table of 12 MB, which is one sentence; the same in a text of that size.
#   several: one PUT of 500 files of 4 KiB, until both halves have them; a PUT for each, in one session.
#   many-lines: a WRITE that brings a text in 1,000 lines; a PUT of that text.
#   history: 20 HISTORY of a log that has just got 20,000 lines; the same of one with 100.
#   not-readable: VIEW -a -l of the large folder by a user who may read nothing of it; the same by its owner.
#   pair-down: VIEWFOLDER with a pending name while both halves are gone; the same while they run.
# BIN: where the programs are.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
trap 'understudy down >&2 || true; stop_all; rm -rf "$folder"' EXIT

flat() { mkdir "$1" && head -c $(($2 * $3)) /dev/urandom | split -a 7 -d -b "$3" - "$1/f"; } # FOLDER FILES SIZE
search() { understudy SEARCH f0000001 "$@" >/dev/null; }
put_all() { understudy -q PUT "$folder"/several/* "$1" && understudy -q WAIT; }
put_each() { { printf "PUT '%s' $1\n" "$folder"/several/*; echo WAIT; } | understudy -q; }
write_lines() { { echo "WRITE $1 0"; awk '{ print 12 * (NR - 1), $0 }' "$folder/lines"; echo ETIRW; } | understudy -q; }
histories() { seq 20 | sed "s,.*,HISTORY $1," | understudy -q >/dev/null; }
view_long() { understudy "$@" VIEW -a -l /large >/dev/null; }
view_few() { understudy -q VIEWFOLDER /few >/dev/null; }

understudy up >&2
flat "$folder/large" "${FILES:-50000}" 100
flat "$folder/few" 3 100
flat "$folder/several" 500 4096
seq -f 'row %.0f,of a table,that has no full stop' 300000 >"$folder/table"
seq -f 'Row %.0f of a text that has a full stop.' 300000 >"$folder/text"
understudy -q PUT -r "$folder/large" /large
understudy -q PUT -r "$folder/few" /few
understudy -q PUT "$folder/table" "$folder/text" /
understudy -q WAIT
for ((n = 0; n < ${ROUNDS:-5}; n++)); do
  for name in "$folder"/few/*; do echo $n >>"$name"; done
  sleep 0.1 # A client waits for a file that was written just now.
  milliseconds understudy -q PUT -r "$folder/few" /large >>"$folder/into-large.ours"
  milliseconds understudy -q PUT -r "$folder/few" /few >>"$folder/into-large.baseline"
  milliseconds search /few >>"$folder/searched.ours"
  milliseconds search >>"$folder/searched.baseline"
  milliseconds understudy -q WRITE /table 0 --edit "$((RANDOM * 50)) word" >>"$folder/long-sentence.ours"
  milliseconds understudy -q WRITE /text $((RANDOM * 9)) --edit '3 word' >>"$folder/long-sentence.baseline"
done
for ((n = 0; n < ${ROUNDS:-5}; n++)); do
  printf '%s\n' "CREATEFOLDER /all$n" "CREATEFOLDER /each$n" WAIT | understudy -q
  milliseconds put_all /all$n >>"$folder/several.ours"
  milliseconds put_each /each$n >>"$folder/several.baseline"
done
seq -f 'Line %.0f of a text has twelve words and ends with this.' 1000 >"$folder/lines"
understudy -q CREATE /busy
understudy -q CREATE /quiet
{ seq -f 'APPEND /busy %.0f' 20000; seq -f 'APPEND /quiet %.0f' 100; echo WAIT; } | understudy -q
export UNDERSTUDY_NEW_PASSWORD=of-a-stranger
understudy -q ADDUSER stranger
for ((n = 0; n < ${ROUNDS:-5}; n++)); do
  understudy -q CREATE /written$n
  milliseconds write_lines /written$n >>"$folder/many-lines.ours"
  milliseconds understudy -q PUT "$folder/lines" /put$n >>"$folder/many-lines.baseline"
  milliseconds histories /busy >>"$folder/history.ours"
  milliseconds histories /quiet >>"$folder/history.baseline"
  UNDERSTUDY_PASSWORD=$UNDERSTUDY_NEW_PASSWORD milliseconds view_long --user stranger >>"$folder/not-readable.ours"
  milliseconds view_long >>"$folder/not-readable.baseline"
  milliseconds view_few >>"$folder/pair-down.baseline"
done
kill -9 "$(pid_of ss1)" "$(pid_of ss1_backup)"
understudy --timeout 7s PUT "$folder/lines" /few/pending 2>/dev/null || true
for ((n = 0; n < ${ROUNDS:-5}; n++)); do milliseconds view_few >>"$folder/pair-down.ours"; done
print_medians around into-large searched long-sentence several many-lines history not-readable pair-down
