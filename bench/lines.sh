#!/usr/bin/env bash
# A big file, as many bytes in photos, and a tree of small files over lines of limited speed, by turns with one copy
# by rsync's daemon over the same lines. One JSON line a step, with the ratio of the median times.
# Each machine is a network namespace with a line to one switch (unshare, ip, tc); they
# share processors and disk, and the lines add no delay. ss1 runs on machine 1, ss1_backup on 2.
# BIN: where the programs are.  RATE of a line (default 1gbit).  BIG_MIB (default 256).  FILES (default 5700).  ROUNDS (default 3).
# NAME_NODE_ON (default 3), CLIENT_ON (default 4): a machine from 1 to 4.  Arguments go to the name node.
set -euo pipefail
for needed in rsync ip tc; do command -v $needed >/dev/null || { echo "bench/lines.sh needs $needed" >&2; exit 1; }; done
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --map-root-user --net --mount bash "$0" "$@"
. "$(dirname "${BASH_SOURCE[0]}")/files.sh"
. "$(dirname "${BASH_SOURCE[0]}")/../scripts/drill.sh"
cluster=$folder/cluster
trap 'stop_all; [ ! -s "$folder/rsyncd.pid" ] || kill "$(<"$folder/rsyncd.pid")"; rm -rf "$folder"' EXIT
rate=${RATE:-1gbit} names=${NAME_NODE_ON:-3} client=${CLIENT_ON:-4}

on() { nsenter --net="/run/netns/m$1" "${@:2}"; }
mount -t tmpfs none /run
ip link add name switch up type bridge
for m in 1 2 3 4; do
  ip netns add m$m
  ip link add name port$m up master switch type veth peer name line netns m$m
  on $m sh -c "ip link set lo up && ip link set dev line up && ip address add 10.77.0.$m/24 dev line"
  tc qdisc add dev port$m root tbf rate "$rate" burst 256kb latency 20ms
  on $m tc qdisc add dev line root tbf rate "$rate" burst 256kb latency 20ms
done

mkdir "$cluster" "$folder/theirs"
understudy() { on "$client" "$bin/understudy" --data "$cluster" --nm "$(<"$cluster/nm1/address")" "$@"; }
on "$names" "$bin/understudy-nm" --data "$cluster/nm1" --listen "10.77.0.$names:0" "$@" &>/dev/null &
until_true 20 test -s "$cluster/nm1/address"
m=0
for server in ss1 ss1_backup; do
  m=$((m + 1))
  on $m "$bin/understudy-ss" --name $server --data "$cluster/$server" --listen 10.77.0.$m:0 --nm "$(<"$cluster/nm1/address")" \
    --join-token "$cluster/nm1/join-token" &>/dev/null &
  until_true 20 in_sync $server
done
far=$((client == 1 ? 2 : 1))
printf '%s\n' "pid file = $folder/rsyncd.pid" 'use chroot = no' 'reverse lookup = no' '[all]' "path = $folder/theirs" 'read only = no' >"$folder/rsyncd.conf"
# As root it would change to a user whom this namespace does not have.
on $far unshare --map-user=1 --map-group=1 rsync --daemon --port 8730 --config "$folder/rsyncd.conf" </dev/null
there=rsync://10.77.0.$far:8730/all
until_true 20 on "$client" rsync "$there"
disown -a

mkdir "$folder/big" "$folder/photos"
head -c "${BIG_MIB:-256}M" /dev/urandom >"$folder/big/file"
split -b 2M -a 4 "$folder/big/file" "$folder/photos/"
make_tree "$folder/tree" "${FILES:-5700}" 4096
timed() { sync -f "$folder" && milliseconds "${@:2}" >>"$folder/$what-$1.ms"; }
ours_in() { milliseconds understudy -q PUT -r "$folder/$what" "/$what$n" >>"$folder/$what-acknowledged.ms" && understudy -q WAIT; }
theirs_in() { on "$client" rsync -rpt "$folder/$what/" "$there/$what$n/" && sync -f "$folder"; }
ours_out() { understudy -q GET -r "/$what$n" "$folder/back$what$n" && sync -f "$folder"; }
theirs_out() { on "$client" rsync -rpt "$there/$what$n/" "$folder/their$what$n" && sync -f "$folder"; }
for what in big photos tree; do
  for ((n = 0; n < ${ROUNDS:-3}; n++)); do
    timed theirs-in theirs_in
    timed on-both ours_in
    timed sync understudy -q --durability sync PUT -r "$folder/$what" "/sync$what$n"
    understudy -q WAIT
    timed theirs-out theirs_out
    timed out ours_out
    diff -r "$folder/$what" "$folder/back$what$n"
  done
  for step in acknowledged:in on-both:in sync:in out:out; do
    awk -v what=$what -v step=${step%:*} -v ours="$(median <"$folder/$what-${step%:*}.ms")" -v theirs="$(median <"$folder/$what-theirs-${step#*:}.ms")" 'BEGIN {
      printf "{\"op\":\"lines\",\"what\":\"%s\",\"step\":\"%s\",\"ours_ms\":%d,\"rsync_ms\":%d,\"ratio\":%.2f}\n", what, step, ours, theirs, ours / theirs }'
  done
done
