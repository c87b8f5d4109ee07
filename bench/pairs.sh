#!/usr/bin/env bash
# What a small file costs a cluster of PAIRS (4) pairs: requests by kind, processor time of each server, and how even the pairs
# are. Requests are counted in the servers' audit trails; each has one answer.  SECONDS_EACH (8), CLIENTS (32).
# get-folder is GET -r of one folder of FILES (20,000), which lies at all pairs; get-tree, of as many in folders of four.
set -euo pipefail
bin=$(cd "${BIN:-bin}" && pwd)
folder=$(mktemp -d "${TMPDIR:-/tmp}/understudy-bench.XXXXXX")
trap '"$bin/understudy" down --data "$folder" >/dev/null; rm -rf "$folder"' EXIT
# Of name nodes and of storage servers apart: kind, count.
requests() { cat "$folder"/"$1"*/audit | grep -oE '(user|server)=[^ ]* [A-Z_]+ |^[^ ]+ [^ ]+ [A-Z_]+ ' | awk '{ print $NF }' | sort | uniq -c; }

"$bin/understudy" up --data "$folder" --pairs "${PAIRS:-4}" --audit-size 1T >&2
mkdir "$folder/in"
head -c $((${FILES:-20000} * 1000)) /dev/urandom | split -a 8 -d -b 1000 - "$folder/in/f"
"$bin/understudy" --data "$folder" PUT -r "$folder/in" /get-folder >&2
for ((n = 0; n < ${FILES:-20000}; n += 4)); do echo "$folder/tree/$((n / 64))/$((n / 16))/$n"; done >"$folder/leaves"
xargs -d '\n' mkdir -p <"$folder/leaves"
while read -r leaf; do for name in a b c d; do echo "$leaf" >"$leaf/$name"; done; done <"$folder/leaves"
"$bin/understudy" --data "$folder" PUT -r "$folder/tree" /get-tree >&2
"$bin/understudy" --data "$folder" WAIT >&2
for operation in put get get-folder get-tree; do
  for kind in nm ss; do requests $kind >"$folder/before-$kind"; done
  if [[ $operation == get-* ]]; then
    "$bin/understudy" --data "$folder" GET -r "/$operation" "$folder/$operation" >&2
    operations=${FILES:-20000}
    "$bin/understudy" --data "$folder" WAIT >&2
  else
    line=$("$bin/understudy-bench" --data "$folder" --clients "${CLIENTS:-32}" --seconds "${SECONDS_EACH:-8}" "$operation" | grep -v baseline | head -n 1)
    "$bin/understudy" --data "$folder" WAIT >&2
    echo "$line"
    operations=$(awk -v line="$line" 'BEGIN { match(line, /"ops_per_s":[0-9.]+/); print substr(line, RSTART + 12, RLENGTH - 12) * '"${SECONDS_EACH:-8}"' }')
  fi
  for kind in nm ss; do
    requests $kind >"$folder/after-$kind"
    awk -v kind=$kind -v operation="$operation" -v operations="$operations" '
      NR == FNR { before[$2] = $1; next }
      { count = $1 - before[$2]; all += count; if (count > operations / 1000) each = each sprintf(",\"%s\":%.3f", $2, count / operations) }
      END { printf "{\"op\":\"%s\",\"at\":\"%s\",\"requests_per_op\":%.3f%s}\n", operation, kind, all / operations, each }' \
      "$folder/before-$kind" "$folder/after-$kind"
  done
done
"$bin/understudy" --data "$folder" BALANCE --dry-run
