#!/usr/bin/env bash
# Servers on a full btrfs and a full XFS, and trees on exFAT. The disks are files, mounted in a namespace of this drill's own;
# what cannot be mounted here is skipped.
if [ -z "${OWN_MOUNTS:-}" ]; then
  [ -w /dev/loop-control ] && unshare -m true 2>/dev/null && exec unshare -m env OWN_MOUNTS=1 bash "$0" "$@"
  echo 'skipped no disk of its own may be made here'
  echo '0 passed, 0 failed, 1 skipped'
  exit 0
fi
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
PATH=$PATH:/usr/sbin:/sbin
disk=$folder/disk
mkdir "$disk"
trap '! mountpoint -q "$disk" || fsfreeze -u "$disk" 2>/dev/null; stop_all; umount -ql "$disk"' EXIT

plug_in() { # TYPE SIZE
  truncate -s "$2" "$folder/image" && "mkfs.${1%-fuse}" "$folder/image" && mount -t "$1" -o loop "$folder/image" "$disk" ||
    { rm -f "$folder/image"; return 1; }
} >/dev/null 2>&1
pull_out() { stop_all; umount -l "$disk"; rm "$folder/image"; }
leave_free() { fallocate -l $(($(df -B1 --output=avail "$disk" | tail -n 1) - $1)) "$disk/hog"; }
fill() { for _ in 1 2; do dd if=/dev/zero bs=4k >>"$disk/more"; sync -f "$disk"; done 2>/dev/null; true; }
says() { [[ $("${@:2}" 2>&1 | tee /dev/stderr) == *"$1"* ]]; }
maps_nothing() { for server in nm1 ss1 ss1_backup; do grep " rw-s .*$disk" "/proc/$(pid_of $server)/maps"; [ $? = 1 ] || return 1; done; }
all_run() { for server in nm1 ss1 ss1_backup; do ! ended "$(pid_of $server)" || return 1; done; }
mkdir "$folder/tree"
for n in 1 2 3 4 5 6 7 8 9; do head -c 3000000 /dev/urandom >"$folder/tree/$n"; done

# A disk inside a tree goes away while its first file is being read.
pulled_from_tree() {
  local client status
  "$bin/understudy" --data "$cluster" -q SYNC --delete "$folder/home" /home 2>"$folder/said" &
  client=$!
  until ls -l "/proc/$client/fd" | grep -q 'photos/[1-9]'; do kill -0 $client || return 1; done
  kill -STOP $client
  umount -l "$folder/home/photos"
  kill -CONT $client
  wait $client
  status=$?
  cat "$folder/said"
  [ $status = 1 ] && grep -q 'photos: its disk went away' "$folder/said"
}
mkdir -p "$folder/home/photos"
if mount -t tmpfs none "$folder/home/photos"; then
  cluster=$folder/on-a-plain-disk
  check 'a cluster starts' understudy up
  mkdir "$folder/home/photos/old" && echo old >"$folder/home/photos/old/one"
  echo extra >"$folder/home/extra"
  check 'a tree with a disk in it is stored' understudy SYNC "$folder/home" /home
  rm "$folder/home/extra"
  for n in 1 2 3 4 5; do for file in "$folder"/tree/*; do cp "$file" "$folder/home/photos/$n${file##*/}"; done; done
  check 'that this disk goes away is an error' pulled_from_tree
  check 'and nothing is deleted' understudy READ /home/extra
  stop_all
fi

if plug_in btrfs 320M; then
  cluster=$disk/cluster
  check 'a cluster starts on btrfs' understudy up
  log_is_short() { local bytes; bytes=$(cat "$cluster"/nm1/raft/log/* | wc -c) && ((bytes > 0 && bytes < 100000)); }
  check 'with no zeros ahead, which would keep their space' log_is_short
  check 'and takes files' understudy PUT -r "$folder/tree" /tree
  check 'no server maps a file of it for writing' maps_nothing
  check 'a backup is made' understudy BACKUP "$disk/backup"
  check 'its catalogue can be looked at' "$bin/understudy" inspect "$cluster/nm1/catalogue.db"
  understudy WAIT >/dev/null 2>&1
  leave_free 20000000
  fill
  understudy DELETE /tree/1 >/dev/null 2>&1
  fill
  check 'when it is full, reads go on' cmp <(understudy READ /tree/2) "$folder/tree/2"
  check 'and all servers run' all_run
  pull_out
else
  skip 'btrfs cannot be mounted here'
fi

if plug_in xfs 400M; then
  cluster=$disk/cluster
  reserve_is_whole() { [ "$(stat -c %s "$cluster/nm1/reserve")" = $((48 << 20)) ]; }
  check 'a cluster starts on XFS' understudy up --reserve 48MiB
  check 'and takes files' understudy PUT -r "$folder/tree" /tree
  check 'on both halves' understudy WAIT
  check 'with a reserve' until_true 30 reserve_is_whole
  has_its_place() { local extents; extents=$(filefrag -v "$1") && [[ $extents == *'last,'* && $extents != *delalloc* ]]; }
  echo old >"$disk/fetched"
  check 'a GET replaces a file there' understudy GET /tree/1 "$disk/fetched"
  check 'whose bytes do not wait in memory behind its name' has_its_place "$disk/fetched"
  understudy down >/dev/null 2>&1
  leave_free 45000000
  check 'it starts with less room than a reserve takes' understudy up --reserve 48MiB
  check 'and a file fits' understudy PUT "$folder/tree/1" /tree/new
  check 'the reserve has stayed' reserve_is_whole
  understudy WAIT >/dev/null 2>&1
  fill
  check 'on the full disk all is deleted' understudy DELETEFOLDER -r /tree
  check 'and purged' understudy PURGE
  check 'which gives space back' until_true 30 understudy PUT "$folder/tree/1" /again
  pull_out

  # A frozen disk stands for one that sleeps, and for a file server that does not answer.
  cluster=$folder/beside-frozen
  plug_in xfs 400M
  check 'a cluster starts beside a disk for copies' understudy up
  # A sync of its own disk looks the same, but only for a moment.
  waits_for_disk() {
    local thread
    thread=$(grep -ls '^State:[[:space:]]*D' "/proc/$(pid_of nm1)"/task/*/status | head -n 1)
    [ -n "$thread" ] && cp "$thread" "$folder/thread" && sleep 0.3 && [ "$(grep ctxt "$thread")" = "$(grep ctxt "$folder/thread")" ] && grep -q '^State:[[:space:]]*D' "$thread"
  }
  fsfreeze -f "$disk"
  understudy --timeout 60s BACKUP "$disk/copy" >/dev/null 2>&1 &
  check 'a BACKUP waits for that disk' until_true 20 waits_for_disk
  check 'while the name node serves' timeout 20 "$bin/understudy" --data "$cluster" PUT README.md /meanwhile
  fsfreeze -u "$disk"
  if wait $!; then ok 'and the copy is made in the end'; else not_ok 'and the copy is made in the end'; fi
  pull_out

  cluster=$folder/pulled
  plug_in xfs 400M && mkdir "$cluster" "$disk/ss1" && ln -s "$disk/ss1" "$cluster/ss1"
  check 'one half has a disk of its own' understudy up
  understudy PUT "$folder/tree/1" /file >/dev/null 2>&1
  check 'and a file' understudy WAIT
  half=$(pid_of ss1)
  check 'it has nothing left to do' until_true 60 grep -q scrubbed: "$disk/ss1/log"
  check 'the disk is pulled out' xfs_io -x -c shutdown "$disk"
  check 'its server ends, though nothing is written' until_true 30 ended "$half"
  check 'and the other one acts' until_true 30 pair_is ss1 acting_primary ss1_backup
  ended "$half" || kill -KILL "$half"
  pull_out
else
  skip 'XFS cannot be mounted here'
fi

if plug_in exfat-fuse 400M; then
  cluster=$folder/fused
  mkdir "$cluster" "$disk/ss1" && ln -s "$disk/ss1" "$cluster/ss1"
  check 'one half has a disk with a FUSE driver' understudy up
  half=$(pid_of ss1)
  check 'the driver is killed' kill -KILL "$(pgrep -f "exfat-fuse .* $disk( |$)")"
  check 'its server ends, though nothing is written' until_true 30 ended "$half"
  ended "$half" || kill -KILL "$half"
  pull_out
fi

if plug_in exfat-fuse 64M; then
  cluster=$folder/cluster
  mkdir -p "$folder"/home/{Photos,photos}
  for name in Photos/one photos/two key; do echo "$name" >"$folder/home/$name"; done
  ln -s key "$folder/home/link"
  chmod 600 "$folder/home/key"
  touch -d '2015-06-01 12:00:01.123456789' "$folder/home/key"
  check 'a cluster starts' understudy up
  check 'and takes a tree' understudy PUT -r "$folder/home" /home
  check 'exFAT takes one of two spellings' says 'this disk takes it for Photos' understudy GET -r /home "$disk/home"
  check 'a file has its time there' test "$(stat -c %Y "$disk/home/key")" = "$(stat -c %Y "$folder/home/key")"
  check 'nothing is fetched twice' says '2 files unchanged' understudy SYNC --back --delete /home "$disk/home"
  echo more >>"$disk/home/key"
  check 'the way back' understudy SYNC --delete "$disk/home" /home
  understudy GET -r /home "$folder/back" >/dev/null 2>&1
  check 'has deleted nothing' test -f "$folder/back/photos/two" -a -L "$folder/back/link"
  check 'and left the changed file its mode' test "$(stat -c '%a %s' "$folder/back/key")" = '600 9'
  pull_out
else
  skip 'exFAT cannot be mounted here'
fi
check 'no disk stays mounted' bash -c "! mountpoint $disk"
finish
