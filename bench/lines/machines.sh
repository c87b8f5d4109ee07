# Four machines with a cluster and rsync's daemon on them. Sourced; the script's arguments go to the name node.
# Each machine is a network namespace with a line to one switch (unshare, ip, tc); they share processors and disk.
# ss1 runs on machine 1, ss1_backup on 2.  NAME_NODE_ON (default 3), CLIENT_ON (default 4): a machine from 1 to 4.
# MORE_NAME_NODES_ON: machines with a further one.  QUEUE_MS (default 20): what waits longer for its line is lost.
# BIN: where the programs are.  RATE of a line (default 1gbit).  FAR: machines whose line takes DELAY_MS (default 20) each way,
# and loses LOST_PERCENT (default 0) of its packets.  CONGESTION: TCP's congestion control, if not the system's.
for needed in rsync ip tc; do command -v $needed >/dev/null || { echo "$0 needs $needed" >&2; exit 1; }; done
[ -n "${IN_NAMESPACE:-}" ] || IN_NAMESPACE=1 exec unshare --map-root-user --net --mount bash "$0" "$@"
here=$(realpath "$(dirname "${BASH_SOURCE[0]}")")
. "$here/../files.sh"
. "$here/../../scripts/drill.sh"
cluster=$folder/cluster
export XDG_CONFIG_HOME=$folder/config
long_lines=()
trap 'set +e; stop_all; [ ${#long_lines[@]} = 0 ] || kill "${long_lines[@]}"; [ ! -s "$folder/rsyncd.pid" ] || kill "$(<"$folder/rsyncd.pid")"; rm -rf "$folder"' EXIT
rate=${RATE:-1gbit} names=${NAME_NODE_ON:-3} client=${CLIENT_ON:-4}

on() { nsenter --net="/run/netns/m$1" "${@:2}"; }
mount -t tmpfs none /run
ip link add name switch up type bridge
for m in 1 2 3 4; do
  ip netns add m$m
  if [[ " ${FAR:-} " == *" $m "* ]]; then
    [ -x "$folder/long_line" ] || clang++-19 -std=c++23 -O2 -o "$folder/long_line" "$here/long_line.cc"
    "$folder/long_line" "${DELAY_MS:-20}" "${LOST_PERCENT:-0}" port$m end$m &
    long_lines+=($!)
    until_true 20 ip link set dev end$m netns m$m name line
    ip link set dev port$m up master switch
  else
    ip link add name port$m up master switch type veth peer name line netns m$m
  fi
  on $m sh -c "ip link set lo up && ip link set dev line up && ip address add 10.77.0.$m/24 dev line"
  [ -z "${CONGESTION:-}" ] || on $m ip route replace 10.77.0.0/24 dev line congctl "$CONGESTION"
  tc qdisc add dev port$m root tbf rate "$rate" burst 256kb latency "${QUEUE_MS:-20}ms"
  on $m tc qdisc add dev line root tbf rate "$rate" burst 256kb latency "${QUEUE_MS:-20}ms"
done

mkdir "$cluster" "$folder/theirs"
understudy() { on "$client" "$bin/understudy" --data "$cluster" --nm "$(<"$cluster/nm1/address")" "$@"; }
on "$names" "$bin/understudy-nm" --data "$cluster/nm1" --listen "10.77.0.$names:0" "$@" &>/dev/null &
until_true 20 test -s "$cluster/nm1/address"
# start_half NAME MACHINE
start_half() {
  on "$2" "$bin/understudy-ss" --name "$1" --data "$cluster/$1" --listen "10.77.0.$2:0" --nm "$(<"$cluster/nm1/address")" \
    --join-token "$cluster/nm1/join-token" &>/dev/null &
  until_true 60 in_sync "$1"
}
start_half ss1 1
start_half ss1_backup 2
for m in ${MORE_NAME_NODES_ON:-}; do
  on $m "$bin/understudy-nm" --data "$cluster/nm-on-$m" --listen 10.77.0.$m:0 --join "$(<"$cluster/nm1/address")" \
    --join-token "$cluster/nm1/name-node-token" "$@" &>/dev/null &
  until_true 30 eval "understudy --json NAMENODES | grep -q '10.77.0.$m:[^}]*\"votes\":true'"
done
theirs=$((client == 1 ? 2 : 1))
printf '%s\n' "pid file = $folder/rsyncd.pid" 'use chroot = no' 'reverse lookup = no' '[all]' "path = $folder/theirs" 'read only = no' >"$folder/rsyncd.conf"
# As root it would change to a user whom this namespace does not have.
on $theirs unshare --map-user=1 --map-group=1 rsync --daemon --port 8730 --config "$folder/rsyncd.conf" </dev/null
there=rsync://10.77.0.$theirs:8730/all
until_true 20 on "$client" rsync "$there"
disown -a
