#!/usr/bin/env bash
# Work of a particular shape, each beside a baseline in the same run. One JSON line a step, with the medians of ROUNDS (default 3):
#   image-in, image-out: a sparse file of IMAGE_MIB (1024) with 16 MiB of data, until both halves have it, and back; `rsync --sparse` and a sync.
#   thin-in, thin-out: the same of one with 4 KiB of data in each MiB.
#   changed-in, changed-out: a file of 256 MiB with 20 changed blocks, until both halves have it, and back over the older copy;
#     `rsync --inplace --no-whole-file` and a sync.
#   compared: SYNC --checksum of that file, unchanged; `rsync --checksum`.
#   words: INFO of a text of TEXT_MIB (128) that the server has not counted yet; `wc -w -m` in UTF-8.
#   groups: VIEW -a -l of 2,000 shared files by a user who is in 200 groups; the same by one who is in none.
#   photos-listed: the first VIEW -l of 300 photos of 800 KB; `cksum` of them.
#   renamed-in, renamed-out: a folder of 100 photos of 2 MiB was renamed: SYNC --delete --renames, until both halves have it, and --back;
#     `rsync -a --delete` and a sync.
#   modes: those photos got another mode: SYNC until both halves have it, and --back; two runs of `rsync -a` and a sync.
#   renamed-small: the same way in for a folder of 10,000 files of 4 KiB; the same SYNC without --renames, which sends them again.
#   compared-small: SYNC --checksum of 10,000 such files, all with other contents; `rsync -a --checksum` and a sync.
#   undeleted: UNDELETE -r of 1,000 files that SYNC --delete took; as many UNDELETEs of one file each, in one session.
#   moved, deleted: one MOVE and one DELETE of those 1,000 files; as many commands of one file each, in one session.
#   purged: DELETEFOLDER -r and PURGE of those 10,000 files, until both halves have it; the SYNC that sent them.
# BIN: where the programs are.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
password=$(cat /proc/sys/kernel/random/uuid)
trap 'understudy down >&2 || true; stop_all; rm -rf "$folder"' EXIT
command -v rsync >/dev/null || { echo 'bench/shapes.sh needs rsync' >&2; exit 1; }

silently() { "$@" >/dev/null; }
put() { understudy -q PUT "$1" "$2" && understudy -q WAIT; }
copy() { rsync --sparse "$1" "$2" && sync -f "$2"; }
patch_copy() { rsync --inplace --no-whole-file --ignore-times "$1" "$2" && sync -f "$2"; }
sync_in() { understudy -q SYNC --delete --renames "$folder/photos" /photos && understudy -q WAIT; }
sync_out() { understudy -q SYNC --back --delete --renames /photos "$folder/photos-back"; }
mirror() { rsync -a --delete "$folder/photos/" "$folder/mirror" && sync -f "$folder/mirror"; }
sync_small() { understudy -q SYNC --delete "${@:2}" "$folder/small" "$1" && understudy -q WAIT; }
sync_compared() { understudy -q SYNC --checksum "$1" /twins && understudy -q WAIT; }
mirror_compared() { rsync -a --checksum "$1/" "$folder/twins" && sync -f "$folder/twins"; }
as_photographer() { UNDERSTUDY_PASSWORD=$password understudy -q --user photographer "$@"; }
view_as() { UNDERSTUDY_PASSWORD=$password understudy --user "$1" VIEW -a -l >/dev/null; }

understudy up >&2
# First, because VIEW -a lists all that the store has.
make_tree "$folder/tree" 2000 20
understudy -q PUT -r "$folder/tree" /tree
for user in joiner loner; do
  UNDERSTUDY_NEW_PASSWORD=$password understudy -q ADDUSER $user
  understudy -q ADDACCESS -R /tree $user
done
seq -f 'ADDGROUP g%.0f joiner' 200 | understudy -q
view_as loner && view_as joiner  # A first log-in is slow on purpose.
for ((n = 0; n < ${ROUNDS:-3}; n++)); do
  milliseconds view_as joiner >>"$folder/groups.ours"
  milliseconds view_as loner >>"$folder/groups.baseline"
done
image=$folder/image
truncate -s "${IMAGE_MIB:-1024}M" "$image"
dd if=/dev/urandom of="$image" bs=1M count=16 seek=100 conv=notrunc status=none
for ((at = 0; at < ${IMAGE_MIB:-1024}; at++)); do dd if=/dev/urandom of="$folder/thin" bs=4K count=1 seek=$((at * 256 + RANDOM % 256)) status=none; done
head -c 256M /dev/urandom >"$folder/disk"
understudy -q CREATEFOLDER /vm
put "$folder/disk" /vm/disk
understudy -q GET -r /vm "$folder/vm"
copy "$folder/disk" "$folder/disk-copy"
seq -f 'Line %.0f of a long text has some words, and a full stop.' $((${TEXT_MIB:-128} * 17000)) >"$folder/text"
make_tree "$folder/small/inside" 10000 4096
sync_small /renamed
sync_small /sent
for twin in "$folder"/twin{0,1}; do make_tree "$twin" 10000 4096; done
sync_compared "$twin" && mirror_compared "$twin"
mkdir "$folder/flat" "$folder/nearly-empty"
for name in "$folder"/flat/{0..999} "$folder/nearly-empty/other"; do echo "$name" >"$name"; done
UNDERSTUDY_NEW_PASSWORD=$password understudy -q ADDUSER photographer
make_tree "$folder/snaps" 300 800000
make_tree "$folder/photos/album0" 100 $((2 << 20))
sync_in && sync_out && mirror
for ((n = 0; n < ${ROUNDS:-3}; n++)); do
  milliseconds put "$image" /image$n >>"$folder/image-in.ours"
  milliseconds copy "$image" "$folder/copy$n" | tee -a "$folder/image-in.baseline" >>"$folder/image-out.baseline"
  milliseconds understudy -q GET /image$n "$folder/back$n" >>"$folder/image-out.ours"
  cmp "$image" "$folder/back$n"
  milliseconds put "$folder/thin" /thin$n >>"$folder/thin-in.ours"
  milliseconds copy "$folder/thin" "$folder/thin-copy$n" | tee -a "$folder/thin-in.baseline" >>"$folder/thin-out.baseline"
  milliseconds understudy -q GET /thin$n "$folder/thin-back$n" >>"$folder/thin-out.ours"
  cmp "$folder/thin" "$folder/thin-back$n"
  for _ in {1..20}; do dd if=/dev/urandom of="$folder/disk" bs=4K count=1 seek=$((RANDOM * 2)) conv=notrunc status=none; done
  milliseconds put "$folder/disk" /vm/disk >>"$folder/changed-in.ours"
  milliseconds understudy -q SYNC --back /vm "$folder/vm" >>"$folder/changed-out.ours"
  cmp "$folder/disk" "$folder/vm/disk"
  milliseconds patch_copy "$folder/disk" "$folder/disk-copy" | tee -a "$folder/changed-in.baseline" >>"$folder/changed-out.baseline"
  milliseconds understudy -q SYNC --checksum "$folder/vm" /vm >>"$folder/compared.ours"
  milliseconds rsync --checksum "$folder/disk" "$folder/disk-copy" >>"$folder/compared.baseline"
  put "$folder/text" /text$n
  milliseconds silently understudy INFO /text$n >>"$folder/words.ours"
  milliseconds silently env LC_ALL=C.UTF-8 wc -w -m "$folder/text" >>"$folder/words.baseline"
  as_photographer PUT -r "$folder/snaps" /snaps$n && understudy -q WAIT
  milliseconds silently as_photographer VIEW -l >>"$folder/photos-listed.ours"
  milliseconds silently cksum "$folder"/snaps/*/*/* >>"$folder/photos-listed.baseline"
  mv "$folder/photos/album$n" "$folder/photos/album$((n + 1))"
  milliseconds sync_in >>"$folder/renamed-in.ours"
  milliseconds sync_out >>"$folder/renamed-out.ours"
  milliseconds mirror | tee -a "$folder/renamed-in.baseline" >>"$folder/renamed-out.baseline"
  diff -r "$folder/photos" "$folder/photos-back"
  find "$folder/photos" -type f -exec chmod $((n % 2 ? 644 : 600)) {} +
  milliseconds eval 'sync_in && sync_out' >>"$folder/modes.ours"
  milliseconds eval 'mirror && mirror' >>"$folder/modes.baseline"
  mv "$folder"/small/* "$folder/small/$n"
  milliseconds sync_small /renamed --renames >>"$folder/renamed-small.ours"
  milliseconds sync_small /sent >>"$folder/renamed-small.baseline"
  milliseconds sync_compared "$folder/twin$((n % 2))" >>"$folder/compared-small.ours"
  milliseconds mirror_compared "$folder/twin$((n % 2))" >>"$folder/compared-small.baseline"
  understudy -q PURGE -a && understudy -q WAIT
  milliseconds sync_small /purged >>"$folder/purged.baseline"
  printf '%s\n' 'DELETEFOLDER -r /purged' 'PURGE -a' WAIT | milliseconds understudy -q >>"$folder/purged.ours"
  for top in /all$n /each$n; do
    understudy -q SYNC "$folder/flat" $top && understudy -q SYNC --delete "$folder/nearly-empty" $top && understudy -q WAIT
  done
  milliseconds understudy -q UNDELETE -r /all$n >>"$folder/undeleted.ours"
  seq -f "UNDELETE /each$n/%.0f" 0 999 | milliseconds understudy -q >>"$folder/undeleted.baseline"
  printf '%s\n' "CREATEFOLDER /all$n/to" "CREATEFOLDER /each$n/to" WAIT | understudy -q
  milliseconds understudy -q MOVE /all$n/{0..999} /all$n/to >>"$folder/moved.ours"
  seq -f "MOVE /each$n/%.0f /each$n/to" 0 999 | milliseconds understudy -q >>"$folder/moved.baseline"
  milliseconds understudy -q DELETE /all$n/to/{0..999} >>"$folder/deleted.ours"
  seq -f "DELETE /each$n/to/%.0f" 0 999 | milliseconds understudy -q >>"$folder/deleted.baseline"
done
print_medians shapes image-in image-out thin-in thin-out changed-in changed-out compared words groups photos-listed renamed-in renamed-out modes renamed-small compared-small undeleted moved deleted purged
