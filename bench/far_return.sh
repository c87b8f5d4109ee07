#!/usr/bin/env bash
# A half returns from DELAY_MS (default 20) away. One JSON line for each of WHAT it has missed, with the time from its start until it has all, and
# the ratio to its return next door after as much:
#   lines: 20,000 appends to a log of 16 MB.  edits: 3,000 of a text of 1 MB.  documents: 1,000 of 200 KB.  files: 50,000 of 1 KB.
# All has become hints by then, unless HINTS is off. bench/lines/machines.sh has more settings.
set -euo pipefail
export FAR=2
[ -n "${IN_NAMESPACE:-}" ] || set -- --hints "${HINTS:-on}" --hint-interval 1s "$@"
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

cd "$folder"
declare -A versions=([lines]=20000 [edits]=3000 [documents]=1000 [files]=50000)
lines() { seq -f "APPEND /$1/log $(printf %090d 0) %g" "${versions[lines]}" | understudy -q; }
edits() { for n in $(seq "${versions[edits]}"); do printf 'WRITE /%s/text %d\n0 Word\nETIRW\n' "$1" $((3200 + n % 32)); done | understudy -q; }
documents() { make_tree "documents$1" "${versions[documents]}" 200000 && understudy -q PUT -r "documents$1" "/$1/documents"; }
files() { make_tree "files$1" "${versions[files]}" 1000 && understudy -q PUT -r "files$1" "/$1/files"; }
mkdir first
head -c 12000000 /dev/urandom | base64 >first/log
seq -f 'This is sentence %g.' 45000 >first/text
for machine in 2 4; do understudy -q PUT -r first /$machine; done

come_back() { start_half ss1_backup "$1" && disown -a && understudy -q WAIT; }
# miss WHAT MACHINE: sets `took`.
miss() {
  understudy -q WAIT
  end_by TERM ss1_backup
  "$1" "$2"
  [ "${HINTS:-on}" = off ] || until_true 300 member_is ss1_backup hints "${versions[$1]}"
  took=$(now_ms)
  come_back "$2"
  took=$(($(now_ms) - took))
}
for what in ${WHAT:-lines edits documents files}; do
  miss "$what" 4
  near=$took
  miss "$what" 2
  awk -v what="$what" -v far="$took" -v near="$near" 'BEGIN {
    printf "{\"op\":\"far-return\",\"what\":\"%s\",\"far_ms\":%d,\"near_ms\":%d,\"ratio\":%.2f}\n", what, far, near, far / near }'
done
