#!/usr/bin/env bash
# A big file, as many bytes in photos and in documents, and a tree of small files over lines of limited speed, by turns with one copy
# by rsync's daemon over the same lines. One JSON line a step, with the ratio of the median times. The last step fetches all but the
# tree once more, over copies that have changed a little. The tree goes in a second time, unchanged.
# BIG_MIB (default 256).  FILES (default 5700).  ROUNDS (default 3).  WHAT: some of the four.
# bench/lines/machines.sh has the settings of the lines.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

mkdir "$folder/big" "$folder/photos" "$folder/documents"
head -c "${BIG_MIB:-256}M" /dev/urandom >"$folder/big/file"
split -b 2M -a 4 "$folder/big/file" "$folder/photos/"
split -b 200K -a 4 "$folder/big/file" "$folder/documents/"
make_tree "$folder/tree" "${FILES:-5700}" 4096
timed() { sync -f "$folder" && milliseconds "${@:2}" >>"$folder/$what-$1.ms"; }
ours_in() { milliseconds understudy -q PUT -r "$folder/$what" "/$what$n" >>"$folder/$what-acknowledged.ms" && understudy -q WAIT; }
theirs_in() { on "$client" rsync -rpt "$folder/$what/" "$there/$what$n/" && sync -f "$folder"; }
ours_out() { understudy -q GET -r "/$what$n" "$folder/back$what$n" && sync -f "$folder"; }
theirs_out() { on "$client" rsync -rpt "$there/$what$n/" "$folder/their$what$n" && sync -f "$folder"; }
# Five bytes are put into the middle of each file.
change() {
  local file half
  for file in "$1"/*; do
    half=$(($(stat -c %s "$file") / 2))
    { head -c $half "$file" && printf 12345 && tail -c +$((half + 1)) "$file"; } >"$folder/changed"
    mv "$folder/changed" "$file"
  done
}
for what in ${WHAT:-big photos documents tree}; do
  for ((n = 0; n < ${ROUNDS:-3}; n++)); do
    timed theirs-in theirs_in
    timed on-both ours_in
    [ $what != tree ] || { timed theirs-again theirs_in && timed unchanged understudy -q PUT -r "$folder/$what" "/$what$n"; }
    timed sync understudy -q --durability sync PUT -r "$folder/$what" "/sync$what$n"
    understudy -q WAIT
    timed theirs-out theirs_out
    timed out ours_out
    diff -r "$folder/$what" "$folder/back$what$n"
    [ $what != tree ] || continue
    change "$folder/their$what$n" && change "$folder/back$what$n"
    timed theirs-over theirs_out
    timed over-changed ours_out
    diff -r "$folder/$what" "$folder/back$what$n"
  done
  for step in acknowledged:in on-both:in unchanged:again sync:in out:out over-changed:over; do
    [ -e "$folder/$what-${step%:*}.ms" ] || continue
    awk -v what=$what -v step=${step%:*} -v ours="$(median <"$folder/$what-${step%:*}.ms")" -v theirs="$(median <"$folder/$what-theirs-${step#*:}.ms")" 'BEGIN {
      printf "{\"op\":\"lines\",\"what\":\"%s\",\"step\":\"%s\",\"ours_ms\":%d,\"rsync_ms\":%d,\"ratio\":%.2f}\n", what, step, ours, theirs, ours / theirs }'
  done
done
[ -z "${MORE_NAME_NODES_ON:-}" ] || echo "{\"op\":\"lines\",\"leads_lost\":$(cat "$cluster"/nm*/log | grep -c 'leads no more')}"
