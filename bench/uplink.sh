#!/usr/bin/env bash
# A tree of small files at a client whose line carries UP (default 2mbit) one way and DOWN (50mbit) the other, by turns with rsync -z:
# it is fetched, compared, sent and fetched with new times, and sent with a line more in each of its 200 largest files. One JSON line a step.
# The tree is the first FILES (default 6000) of up to 256 KiB in TREE (/usr/include). bench/lines/machines.sh has more settings.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"

mkdir "$folder/tree"
(cd "${TREE:-/usr/include}" && find . -type f -size -257k | sort | sed -n "1,${FILES:-6000}p" | tar cf - -T -) | tar xf - -C "$folder/tree" --no-same-owner
cd "$folder"
understudy -q SYNC tree /tree
understudy -q WAIT
on "$client" rsync -rpt tree/ "$there/tree/"
. "$here/narrow_client.sh"
ours() { understudy -q "$@"; }
step fetched "GET -r /tree ours" "$there/tree/ theirs-back/"
diff -r tree ours
step compared "SYNC --checksum tree /tree" "--checksum tree/ $there/tree/"
# What was written a moment ago goes file by file.
find tree -type f -exec touch -d '2 minutes ago' {} +
step touched "SYNC tree /tree" "tree/ $there/tree/"
step touched-back "SYNC --back /tree ours" "$there/tree/ theirs-back/"
find tree -type f -printf '%s %p\n' | sort -rn | sed -n '1,200s/^[0-9]* //p' | while read -r file; do
  echo '// One more line.' >>"$file"
  touch -d '1 minute ago' "$file"
done
step grown "SYNC tree /tree" "tree/ $there/tree/"
understudy -q GET -r /tree ours
diff -r tree ours
