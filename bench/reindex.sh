#!/usr/bin/env bash
# bench/reindex.sh OTHER: the index of a store of FILES (1 million) small files, which came one by one, is made anew from
# the log, and then checked; by turns with the programs in the folder OTHER. One JSON line for each, with the time and the
# largest size of SQLite's write-ahead log, and their ratios to OTHER.  WHAT: 'rebuild-index check', or one of them.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
other=${1:?use: bench/reindex.sh FOLDER-WITH-OTHER-PROGRAMS}
files=${FILES:-1000000}
trap 'rm -rf "$folder"' EXIT

"$bin/understudy-bench" --scratch "$folder" --files "$files" --size 100 engine-fill >&2
store=$(echo "$folder"/*/store)

# measure PROGRAMS OPTION: prints milliseconds and bytes.
measure() {
  local began most=1 size server
  [ "$2" = check ] || rm -f "$store"/index.db*
  local log=$store/index.db-wal
  [ "$2" != check ] || log=$store/check.db-wal
  began=$(now_ms)
  "$1/understudy-ss" "--$2" --data "$store" >&2 &
  server=$!
  while kill -0 $server 2>/dev/null; do
    size=$(stat -c %s "$log" 2>/dev/null) || size=0
    most=$((size > most ? size : most))
    sleep 0.1
  done
  wait $server || return
  echo $(($(now_ms) - began)) $most
}

for what in ${WHAT:-rebuild-index check}; do
  theirs=$(measure "$other" "$what")
  ours=$(measure "$bin" "$what")
  awk -v op="$what" -v files="$files" '{
    printf "{\"op\":\"%s\",\"files\":%d,\"ms\":%d,\"write_ahead_bytes\":%.0f,\"ms_ratio\":%.2f,\"write_ahead_ratio\":%.3f}\n",
      op, files, $1, $2, $1 / $3, $2 / $4 }' <<<"$ours $theirs"
done
