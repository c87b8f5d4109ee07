#!/usr/bin/env bash
# train.sh PROFILE: gives the counting programs in BIN some everyday work, and writes into PROFILE which of their branches
# it took. MODE=tuned compiles by that. What is not done here is compiled for size, so every loop over bytes needs its turn.
# It takes a minute and 2 GB in TMPDIR.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/drill.sh"
trap 'stop_all || true; rm -rf "$folder"' EXIT
echo "  RUN $0"
exec </dev/null >/dev/null
export LLVM_PROFILE_FILE=$folder/counts/%m
cluster=$folder/cluster
understudy() { "$bin/understudy" -q --data "$cluster" "$@"; }
bench() { "$bin/understudy-bench" --data "$cluster" --no-baseline --seconds 1 --files-once 5000 "$@"; }

understudy up
for clients in 1 8 32; do
  bench --clients "$clients" put overwrite get read-once stat-once delete
  bench --clients "$clients" --sync put
done
bench --size 100 append
bench --big-bytes $((128 << 20)) big
bench hashes

# Texts and programs, which every machine that compiles has.
understudy PUT -r /usr/include /tree
understudy SYNC --checksum /usr/include /tree
understudy GET -r /tree "$folder/tree"
understudy VIEW -a -l
find /usr/include/c++ -type f -exec cat {} + >"$folder/text"
understudy PUT "$folder/text" /text
understudy INFO /text
printf 'WRITE /text 1000\n1 word\nETIRW\n' | understudy
truncate -s 256M "$folder/holes"
for file in "$folder/holes" "$bin/understudy-nm"; do
  understudy PUT "$file" /file
  understudy GET /file "$folder/file"
done

# A half that catches up.
end_by TERM ss1_backup
understudy PUT -r /usr/include/c++ /tree/later
understudy up
understudy WAIT
understudy DELETEFOLDER -r /tree
understudy PURGE
understudy down
llvm-profdata-19 merge -o "$1" "$folder"/counts/*
