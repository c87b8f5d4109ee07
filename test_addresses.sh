#!/usr/bin/env bash
# Servers whose addresses change, or lead nowhere. They are started by hand, on ports that the kernel chooses.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
export XDG_CONFIG_HOME=$folder/config

address_of() { cat "$cluster/$1/address"; }
start() { # PROGRAM SERVER OPTION…
  rm -f "$cluster/$2/address"
  "$bin/understudy-$1" --data "$cluster/$2" "${@:3}" >/dev/null 2>&1 &
  disown
  until_true 30 test -s "$cluster/$2/address"
}
client() { understudy --nm "$(address_of nm1)" --timeout 3s "$@"; }
all_are_listed() {
  local listed server
  listed=$(client --json NAMENODES) || return 1
  for server in nm1 nm2 nm3; do
    grep "\"name\":\"$server\"" <<<"$listed" | grep "\"address\":\"$(address_of $server)\"" | grep '"votes":true' |
      grep -qE '"silent_ms":[0-9]{1,3}[,}]' || return 1
  done
}
status_says() { client STATUS | grep "$1"; }

check 'a cluster with three name nodes starts' understudy up --name-nodes 3
check 'all vote' until_true 30 all_are_listed
check 'a file goes in' understudy PUT "${BASH_SOURCE[0]}" /file

one=$(address_of nm1) two=$(address_of nm2) three=$(address_of nm3)
end_by KILL nm1 nm2 nm3
start nm nm2 --listen "$three"
start nm nm3 --listen "$two"
start nm nm1 --listen "$one"
check 'two of them have swapped their addresses' until_true 30 all_are_listed

end_by KILL nm1 nm2 nm3 ss1 ss1_backup
start nm nm1 --listen 127.0.0.1:0
for server in nm2 nm3; do start nm $server --listen 127.0.0.1:0 --join "$(address_of nm1)"; done
check 'all have new addresses' until_true 30 all_are_listed

start ss ss1 --name ss1 --nm "$(address_of nm1)" --advertise 127.0.0.1
start ss ss1_backup --name ss1_backup --nm "$(address_of nm1)" --advertise 127.0.0.2
check 'the file is there' until_true 30 client READ /file
for program in nm 'ss --name ss2'; do
  check "$program refuses to advertise what is no address" bash -c "timeout 10 '$bin'/understudy-$program --data '$folder/none' --advertise a:70000 2>&1 | grep 'advertise a:70000: not an address'"
done
check 'STATUS tells of an address that leads nowhere' until_true 30 status_says 'ss1_backup .*UNREACHABLE'
check 'and so does an event' until_true 30 bash -c "'$bin/understudy' --data '$cluster' --nm $(address_of nm1) EVENTS | grep 'unreachable: ss1_backup'"
end_by KILL ss1
start ss ss1 --name ss1 --nm "$(address_of nm1)" --advertise "$(address_of nm2)"
check 'also if only its port is wrong' until_true 30 status_says 'ss1  .*UNREACHABLE'
check 'STATUS says that the halves share a machine' status_says 'pair ss1: .*both halves run on one machine'

# In a network of its own a name has two addresses, and what is sent to the first one vanishes.
second_address_answers() {
  ip link set lo up && ip link add near up type veth peer name far && ip link set far up &&
    ip address add fd00::1/64 dev near nodad && ip address add 10.0.0.1/24 dev near &&
    ip neighbour add fd00::2 lladdr 02:00:00:00:00:02 dev near || return 2
  printf 'fd00::2 both\n10.0.0.1 both\n' >"$folder/hosts" && mount --bind "$folder/hosts" /etc/hosts || return 2
  getent ahosts both | head -n 1 | grep -q fd00::2 || return 2
  cluster=$folder/two
  start nm nm1 --listen 10.0.0.1:0
  until_true 20 "$bin/understudy" --data "$cluster" --nm "both:$(address_of nm1 | cut -d: -f2)" --timeout 3s STATUS
}
status=2
if unshare -nm true 2>/dev/null; then
  unshare -nm env bin="$bin" folder="$folder" slower="$slower" bash -c "$(declare -f); second_address_answers" >/dev/null 2>&1
  status=$?
fi
if [ $status = 2 ]; then skip 'no network of its own may be made here'; else check "a name's second address is tried" test $status = 0; fi

# Loopback addresses are not remembered, so this has a network of its own too.
has_dialled() { ss -Htnp state established dst "$(address_of "$2")" | grep -qF "pid=$1,"; } # PID SERVER
last_server_is_dialled_ahead() {
  ip link set lo up && ip address add 10.0.0.1/32 dev lo || return 2
  cluster=$folder/remembered
  start nm nm1 --listen 10.0.0.1:0
  start ss ss1 --name ss1 --listen 10.0.0.1:0 --nm "$(address_of nm1)" --join-token "$cluster/nm1/join-token"
  until_true 30 client PUT "$script" /file || return 1
  kill -STOP "$(pid_of nm1)" "$(pid_of ss1)" # Else ss1 would hang up on plaintext at once.
  # With these, whoever answered there would be believed. That dial would come before the name node's.
  local trusting held_back=0
  for trusting in --trust-first --insecure=force; do
    "$bin/understudy" --nm "$(address_of nm1)" $trusting READ /file &
    until_true 20 has_dialled $! nm1 && ! has_dialled $! ss1 || held_back=1
    kill -KILL $!
  done
  "$bin/understudy" --data "$cluster" --nm "$(address_of nm1)" READ /file >"$folder/read" &
  until_true 20 has_dialled $! ss1
  local dialled=$?
  kill -CONT "$(pid_of nm1)" "$(pid_of ss1)"
  wait $! && cmp "$script" "$folder/read" && [ $held_back$dialled = 00 ] || return 1
}
status=2
if unshare -n true 2>/dev/null; then
  unshare -n env bin="$bin" folder="$folder" slower="$slower" script="${BASH_SOURCE[0]}" bash -c "$(declare -f); last_server_is_dialled_ahead" >/dev/null 2>&1
  status=$?
fi
if [ $status = 2 ]; then skip 'no network of its own may be made here'; else check "the last command's storage server is dialled before the name node answers, but not with --trust-first or --insecure" test $status = 0; fi

# ss1 gets a PID namespace of its own, as in a container, and its partner the boot id of another machine.
if unshare -pf --mount-proc true 2>/dev/null; then
  stop_all
  cluster=$folder/contained
  echo 00000000-0000-0000-0000-000000000000 >"$folder/boot_id"
  check 'a cluster with one name node starts' understudy up
  check 'and is in sync' until_true 30 in_sync ss1 ss1_backup
  end_by KILL ss1 ss1_backup
  rm "$cluster"/ss*/{pid,address}
  unshare -pf --mount-proc --kill-child "$bin/understudy-ss" --data "$cluster/ss1" --name ss1 --nm "$(address_of nm1)" >/dev/null 2>&1 &
  container=$!
  trap 'kill -KILL $container; stop_all' EXIT
  unshare -m sh -c 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"' "$folder/boot_id" \
    "$bin/understudy-ss" --data "$cluster/ss1_backup" --name ss1_backup --nm "$(address_of nm1)" >/dev/null 2>&1 &
  disown -a
  until_true 30 test -s "$cluster/ss1/address" -a -s "$cluster/ss1_backup/address"
  check 'both halves are back' until_true 30 in_sync ss1 ss1_backup
  end_by KILL ss1_backup
  check 'one has failed' until_true 30 member_is ss1_backup state failed
  refused() { client --durability sync PUT "${BASH_SOURCE[0]}" /sync 2>&1 | tee /dev/stderr | grep 'shares its machine with the name node'; }
  check 'a container beside the name node is no second machine' until_true 30 refused
  kill -KILL $container
  until_true 30 ended $container
else
  skip 'no namespace may be made here'
fi
finish
