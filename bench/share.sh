#!/usr/bin/env bash
# share.sh [OTHER]: the user's tree lies on a network share. That is a FUSE mount here, whose every answer takes DELAY_US (default 1000).
# FILES (default 600) of 4 KB in folders of 20 are fetched, compared, stored and deleted there, by turns with `rsync -a`.
# One JSON line for each, with our rate as a ratio to rsync's, or to that of the programs in the folder OTHER.
# BIN: where the programs are.  ROUNDS (default 3).  It needs the right to mount.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
PACKAGES='bindfs rsync' "$here/../scripts/deps.sh" </dev/null
. "$here/ratios.sh"
. "$here/../scripts/drill.sh"
cluster=$folder/cluster share=$folder/share other=${1:+$(cd "$1" && pwd)} files=${FILES:-600}
trap '! mountpoint -q "$share" || umount "$share"; stop_all; rm -rf "$folder"' EXIT
"${CXX:-clang++-19}" -std=c++23 -O2 -shared -fPIC "$here/share/late_answers.cc" -o "$folder/late.so"

# Each on a new mount, of which the kernel remembers nothing.
timed() { # NAME COMMAND…
  local began
  DELAY_US=${DELAY_US:-1000} LD_PRELOAD=$folder/late.so bindfs --multithreaded --xattr-none "$folder/behind" "$share"
  began=$(now_ms)
  "${@:2}" >&2
  echo "{\"op\":\"$1\",\"clients\":1,\"ops_per_s\":$((files * 10 ** 5 / ($(now_ms) - began)))e-2}"
  umount "$share"
}

by_programs() { # FOLDER
  local client=("$1/understudy" --data "$cluster" -q)
  timed fetch "${client[@]}" GET -r /tree "$share/tree"
  timed unchanged "${client[@]}" SYNC --back --delete /tree "$share/tree"
  timed store "${client[@]}" PUT -r "$share/tree" "/copy$((++copies))"
  timed delete "${client[@]}" SYNC --back --delete /thin "$share/tree"
}

by_rsync() {
  timed fetch rsync -a "$folder/tree/" "$share/tree"
  timed unchanged rsync -a --delete "$folder/tree/" "$share/tree"
  timed store rsync -a "$share/tree/" "$folder/copy$((++copies))"
  timed delete rsync -a --delete "$folder/thin/" "$share/tree"
}

mkdir "$share" "$folder/behind"
for ((n = 0; n < files; n++)); do
  ((n % 20 != 0)) || mkdir -p "$folder/tree/$((n / 20))"
  printf '%4000d' $n >"$folder/tree/$((n / 20))/$n"
done
cp -a "$folder/tree" "$folder/thin"
find "$folder/thin" -type f ! -name '*[02468]0' ! -name 0 -delete
{ understudy up && understudy PUT -r "$folder/tree" /tree && understudy PUT -r "$folder/thin" /thin && understudy WAIT; } >&2
copies=0
for ((round = 0; round < ${ROUNDS:-3}; round++)); do
  by_programs "$bin" >>"$folder/ours.json"
  rm -r "$folder/behind/tree"
  if [ -n "$other" ]; then by_programs "$other"; else by_rsync; fi >>"$folder/theirs.json"
  rm -r "$folder/behind/tree"
done
ratios "\"beside\":\"${1:-rsync}\"" "$folder/theirs.json" "$folder/ours.json"
