#!/usr/bin/env bash
# Real servers whose disks somebody else fills to the last byte: reads and deletions go on, a killed server starts there, and
# with room all goes on. The disks are in memory, in a mount namespace of this drill's own; where none may be made nothing is tried.
if [ -z "${OWN_MOUNTS:-}" ]; then
  for how in -m -Urm; do
    unshare "$how" mount -t tmpfs -o size=1m tmpfs /mnt 2>/dev/null && exec unshare "$how" env OWN_MOUNTS=1 bash "$0" "$@"
  done
  echo 'skipped no disk of its own may be made here'
  echo '0 passed, 0 failed, 1 skipped'
  exit 0
fi
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster="$folder/cluster"
servers='nm1 ss1 ss1_backup'
for server in $servers; do
  mkdir -p "$cluster/$server"
  mount -t tmpfs -o size=80m,nr_inodes=500 tmpfs "$cluster/$server" || exit 1
done

write_more() {
  local server
  for server in $servers; do cat /dev/zero >>"$cluster/$server/hog" 2>/dev/null; done
  for server in $servers; do [ "$(df --output=avail "$cluster/$server" | tail -n 1)" -lt 4 ] || return 1; done
}
# A server may give some bytes back at any moment: they are taken too, as a program that writes all the time does.
fill() { until_true 30 write_more; }
make_room() { rm -f "$cluster"/*/hog; }
refused_for_space() { [[ $("$@" 2>&1) == *'NO_SPACE: '* ]]; }
reads() { [ "$(understudy READ "$1")" = "the content of $1" ]; }
reserve_of() { member "$1" reserve_bytes; }
whole() { for server in ss1 ss1_backup; do member_is "$server" reserve_bytes "$(member "$server" reserve_wanted_bytes)" || return 1; done; }

# told KIND SERVER…: that is the last that was said of each one's disk.
told() {
  local server
  for server in "${@:2}"; do
    understudy --json EVENTS | grep -E "\"kind\":\"disk-[a-z-]*\",\"server\":\"$server\"" | tail -n 1 | grep -q "\"$1\"" || return 1
  done
}

check 'a cluster starts' understudy up
for n in 1 2 3 4 5 6 7 8; do echo -n "the content of /f$n" >"$folder/f"; understudy PUT "$folder/f" "/f$n" >/dev/null 2>&1; done
head -c 3000000 /dev/urandom >"$folder/big"
check 'something big' understudy PUT "$folder/big" /big
check 'all is on both halves' understudy WAIT
check 'there are reserves' until_true 30 whole
check 'somebody fills all disks' fill
check 'a read' reads /f1
check 'content is refused' refused_for_space understudy PUT "$folder/big" /more
check 'a deletion' understudy DELETE /f1
check 'and the disks are full again' fill
check 'another' understudy DELETE /f2
check 'another' understudy DELETE /big
check 'reaches both halves' understudy WAIT
check 'full' fill
end_by KILL nm1 ss1 ss1_backup
check 'full when all are killed' fill
check 'a folder is verified there' "$bin/understudy-ss" --check --data "$cluster/ss1"
check 'an index is made anew there' "$bin/understudy-ss" --rebuild-index --data "$cluster/ss1"
check 'all start there' understudy up
check 'a read' until_true 20 reads /f3
check 'full' fill
check 'a deletion' understudy DELETE /f3
check 'content is refused' refused_for_space understudy PUT "$folder/big" /more
check 'STATUS says why' until_true 30 eval "understudy STATUS | grep 'DISK FULL'"
check 'and so do EVENTS' until_true 20 told disk-full $servers
make_room
check 'with room content is taken' until_true 30 understudy PUT "$folder/big" /more
check 'on both' understudy WAIT
check 'the reserves are whole' until_true 30 whole
check 'what was deleted is gone' [ "$(understudy VIEW -a | sort | tr '\n' ' ')" = '/f4 /f5 /f6 /f7 /f8 /more ' ]
check 'EVENTS tell' until_true 20 told disk-has-room $servers
check 'what is left is as it was' reads /f8
check 'full once more' fill
check 'and a deletion' understudy DELETE /f4
end_by KILL nm1
check 'the name node starts there' understudy up
check 'EVENTS tell of all' until_true 20 told disk-full $servers
end_by KILL $servers
make_room
check 'all start with room' understudy up
check 'and take back what they said before' until_true 20 told disk-has-room $servers

# ---- Somebody has read the catalogue for long, and nothing is written afterwards.
write_ahead_is() { [ "$(stat -c %s "$cluster/nm1/catalogue.db-wal")" "$@" ]; }
churn() { understudy PUT -r "$folder/many" /many && understudy DELETEFOLDER -r /many && understudy PURGE -a && write_ahead_is -gt 3000000; }
mkdir "$folder/many" && touch "$folder/many/"{1..500}
coproc reader { sqlite3 "$cluster/nm1/catalogue.db"; }
echo 'BEGIN; SELECT count(*) FROM nodes;' >&"${reader[1]}" && read -r -u "${reader[0]}"
check "a reader lets SQLite's log grow" until_true 60 churn
check 'all has settled' understudy WAIT
echo .quit >&"${reader[1]}"
check 'without it that space comes back' until_true 30 write_ahead_is -lt 2000000

# ---- Bytes are free, but no inodes.
shown_without_inodes() { # SERVER ITS_LINE
  mkdir -p "$cluster/$1/many" && touch "$cluster/$1/many/"{1..500} 2>/dev/null
  understudy STATUS | grep "$2 .*NO INODES"
}
check 'STATUS tells of a storage server without inodes' until_true 20 shown_without_inodes ss1_backup ss1_backup
check 'EVENTS too' until_true 20 told disk-full ss1_backup
check 'and of a name node' until_true 20 shown_without_inodes nm1 'name node'
check 'and of no other' member_is ss1 out_of_inodes false
rm -r "$cluster"/*/many
check 'until there are some again' until_true 20 member_is ss1_backup out_of_inodes false

stop_all
for server in $servers; do umount -l "$cluster/$server"; done
finish
