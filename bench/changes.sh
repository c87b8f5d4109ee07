#!/usr/bin/env bash
# Files with changes inside them, by turns with rsync -z: each is sent until it is on both halves, and then fetched over an older copy.
# The client's line is narrow (bench/lines/narrow_client.sh), and the line to the backup carries BACKUP (default 10mbit). One JSON line a step.
# WHAT: some of database, dump, logs, documents, new. bench/lines/machines.sh has more settings.
set -euo pipefail
command -v sqlite3 >/dev/null || { echo "$0 needs sqlite3" >&2; exit 1; }
. "$(dirname "${BASH_SOURCE[0]}")/lines/machines.sh"
cd "$folder"

text() { head -c $(($1 * 750)) /dev/urandom | base64; }
# 100 rows of 200,000 change in place.
make_database() {
  sqlite3 database/db 'CREATE TABLE t (id INTEGER PRIMARY KEY, n, text);
    INSERT INTO t SELECT value, 1000, hex(randomblob(64)) FROM generate_series(1, 200000)'
}
change_database() { sqlite3 database/db 'UPDATE t SET n = 1001 WHERE id IN (SELECT id FROM t ORDER BY random() LIMIT 100)'; }
# A line more behind every thousandth.
make_dump() { text 20000 >dump/csv; }
change_dump() { sed -i '0~1000a one more line' dump/csv; }
make_logs() { for n in {1..20}; do text 550 >logs/$n; done; }
change_logs() { for file in logs/*; do echo 'one more line' >>"$file"; done; }
make_documents() { for n in {1..20}; do text 200 >documents/$n; done; }
change_documents() { sed -i '1000a one more line' documents/*; }
# Nothing stays.
make_new() { head -c 2M /dev/urandom >new/file; }
change_new() { make_new; }

what=${WHAT:-database dump logs documents new}
for one in $what; do
  mkdir "$one"
  "make_$one"
  touch -d '2 minutes ago' "$one"/*
  understudy -q SYNC "$one" "/$one"
  on "$client" rsync -rpt "$one/" "$there/$one/"
  cp -a "$one" "ours-$one" && cp -a "$one" "theirs-$one"
done
understudy -q WAIT
. "$here/narrow_client.sh"
tc qdisc replace dev port2 root tbf rate "${BACKUP:-10mbit}" burst 32kb latency 50ms
ours() { understudy -q "$@" && understudy -q WAIT; }
for one in $what; do
  "change_$one"
  touch -d '1 minute ago' "$one"/*
  step "$one-sent" "SYNC $one /$one" "$one/ $there/$one/"
  step "$one-fetched" "SYNC --back /$one ours-$one" "$there/$one/ theirs-$one/"
  diff -r "$one" "ours-$one"
done
