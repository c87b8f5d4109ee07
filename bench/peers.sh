#!/usr/bin/env bash
# Small files beside a Redis and a Ceph pool, in turn in one run; `make bench-peers`. Each store keeps two copies, in
# two processes on this machine, over loopback:
#   Redis: one replica, both with an append-only file that is synced before each answer; put waits for the first, put-sync for both.
#   Ceph: RADOS alone, one monitor and two OSDs on BlueStore; a put is always on both.
#   bare: the least that two durable copies and TLS cost (bench/peers/bare.cc); writes only.
# One JSON line for each measurement, then one for each operation and number of clients with the medians and our ratio to theirs.
# Redis and Ceph have no names in folders, nor TLS here. Packages are installed if they are missing; no service of theirs is started or changed.
# BIN: where the programs are.  CLIENTS (default "1 8 32").  SECONDS_EACH (default 3).  ROUNDS (default 3).  SIZE (default 4096).
# STORES (default "understudy redis rados bare").  ONE_SESSION=1: our clients share one session, as those of RADOS always share one handle.
# Slow disks and a busy machine: conditions.sh.  Each server has a session of its own, as ours have, for an equal share of the processors.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
stores=${STORES:-understudy redis rados bare}
each=${SECONDS_EACH:-3}
size=${SIZE:-4096}
packages='libhiredis-dev librados-dev python3-minimal'
case $stores in *redis*) packages+=' redis-tools' ;; esac
case $stores in *rados*) packages+=' ceph-mon ceph-osd ceph-common' ;; esac
PACKAGES=$packages scripts/deps.sh </dev/null
. scripts/drill.sh
cluster=$folder/understudy
load=$folder/load
declare -A pids
stop_peers() {
  local store
  for store in "${!pids[@]}"; do kill -KILL ${pids[$store]//,/ } 2>/dev/null || true; done
}
trap '[ ! -d "$cluster" ] || understudy down >&2 </dev/null; stop_peers; stop_all; rm -rf "$folder"' EXIT
clang++-19 -std=c++23 -O2 -o "$load" bench/peers/load.cc -lhiredis -lrados -lssl -lcrypto -pthread
. bench/conditions.sh

# A port that the kernel has to spare.
free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

start_redis() {
  local server=$folder/redis-server name port
  # redis-tools has the server's program under the name of a checker; it acts by the name that it is called by.
  ln -s "$(command -v redis-check-rdb)" "$server"
  redis_port=$(free_port)
  for name in first second; do
    mkdir "$folder/$name"
    port=$redis_port
    [ $name = first ] || port=$(free_port)
    setsid "$server" --bind 127.0.0.1 --port "$port" --dir "$folder/$name" --save '' --appendonly yes --appendfsync always \
      $([ $name = first ] || echo --replicaof 127.0.0.1 "$redis_port") >"$folder/$name/log" 2>&1 </dev/null &
    pids[redis]+=${pids[redis]:+,}$!
    disown
    until_true 10 redis-cli -p "$port" PING
  done
  until_true 20 sh -c "redis-cli -p $redis_port INFO replication | grep -q state=online"
}

start_rados() {
  local conf=$folder/ceph.conf port id number
  port=$(free_port)
  id=$(cat /proc/sys/kernel/random/uuid)
  cat >"$conf" <<CONF
[global]
fsid = $id
mon host = [v2:127.0.0.1:$port/0]
auth cluster required = none
auth service required = none
auth client required = none
public addr = 127.0.0.1
cluster addr = 127.0.0.1
run dir = $folder
admin socket = $folder/\$cluster-\$name.asok
log file = $folder/\$name.log
mon data = $folder/mon
osd data = $folder/osd\$id
osd objectstore = bluestore
bluestore block size = 10737418240
osd crush chooseleaf type = 0
osd pool default size = 2
osd pool default min size = 2
mon allow pool size one = true
mon warn on pool no redundancy = false
osd memory target = 1073741824
CONF
  ceph() { timeout 30 /usr/bin/ceph -c "$conf" "$@"; }
  mkdir "$folder/mon"
  monmaptool --create --fsid "$id" --addv a "[v2:127.0.0.1:$port/0]" "$folder/monmap" >/dev/null
  ceph-mon -c "$conf" --mkfs -i a --monmap "$folder/monmap"
  setsid ceph-mon -c "$conf" -f -i a >"$folder/mon.out" 2>&1 </dev/null &
  pids[rados]=$!
  disown
  until_true 30 ceph status
  for number in 0 1; do
    mkdir "$folder/osd$number"
    ceph osd new "$(cat /proc/sys/kernel/random/uuid | tee "$folder/osd$number.id")" >/dev/null
    ceph-osd -c "$conf" -i $number --mkfs --osd-uuid "$(cat "$folder/osd$number.id")" >"$folder/osd$number.out" 2>&1
    ceph osd crush add $number 1 root=default >/dev/null 2>&1
    setsid ceph-osd -c "$conf" -f -i $number >>"$folder/osd$number.out" 2>&1 </dev/null &
    pids[rados]+=,$!
    disown
  done
  until_true 30 sh -c "timeout 10 ceph -c '$conf' osd stat | grep -q '2 up'"
  ceph osd pool create bench 32 32 replicated >/dev/null 2>&1
  until_true 60 timeout 10 rados -c "$conf" -p bench put ready /etc/hostname
}

start_bare() {
  local name second=
  clang++-19 -std=c++23 -O2 -o "$folder/bare" bench/peers/bare.cc -lssl -lcrypto
  for name in second first; do
    bare_port=$(free_port)
    setsid "$folder/bare" "$folder/bare.$name" "$bare_port" $second >"$folder/bare.$name.out" </dev/null &
    pids[bare]+=${pids[bare]:+,}$!
    disown
    until_true 20 grep -q listening "$folder/bare.$name.out"
    second=$bare_port
  done
}

measure() { # STORE CLIENTS
  case $1 in
    redis) "$load" redis "$redis_port" "$2" "$each" "$size" "${pids[redis]}" put put-sync read-once stat-once delete ;;
    rados) "$load" rados "$folder/ceph.conf" bench "$2" "$each" "$size" "${pids[rados]}" put read-once stat-once delete ;;
    bare) "$load" bare "$bare_port" "$2" "$each" "$size" "${pids[bare]}" put put-sync delete ;;
    understudy)
      local ours=("$bin/understudy-bench" --data "$cluster" --clients "$2" --seconds "$each" --size "$size" --no-baseline ${ONE_SESSION:+--one-session})
      "${ours[@]}" put overwrite read-once stat-once delete
      "${ours[@]}" --sync put overwrite | sed 's/"op":"[a-z]*/&-sync/'
      ;;
  esac | sed "s/^{\(\"store\":\"[a-z]*\",\)\{0,1\}/{\"store\":\"$1\",/" | tee -a "$folder/results"
}

for store in $stores; do
  case $store in
    understudy) understudy up >&2 </dev/null ;;
    redis | rados | bare) start_$store ;;
    *) echo "error: $store: understudy, redis, rados or bare" >&2; exit 1 ;;
  esac
done
for ((round = 0; round < ${ROUNDS:-3}; round++)); do
  for clients in ${CLIENTS:-1 8 32}; do
    for store in $stores; do measure "$store" "$clients"; done
  done
done

# What RADOS calls a put is compared with both of ours. Our overwrite makes no name, so beside their puts it shows the most
# that a shorter way to new names could bring.
awk -F'[:,"{}]+' '
  { for (i = 2; i < NF; i += 2) value[$i] = $(i + 1)
    key = value["op"] " " value["clients"]
    count_as(key)
    if (value["store"] == "rados" && value["op"] == "put") count_as("put-sync " value["clients"]) }
  function count_as(key) {
    add(key, value["store"], value["ops_per_s"], value["cpu_us_per_op"])
    if (value["store"] != "understudy" && sub(/^put/, "overwrite", key)) count_as(key) }
  function add(key, store, rate, cpu) {
    if (!(key in seen)) { seen[key] = 1; order[++keys] = key }
    n = ++count[key, store]; rates[key, store, n] = rate; cpus[key, store, n] = cpu }
  function median(of, key, store,    n, i, j, t, a) {
    n = count[key, store]
    for (i = 1; i <= n; i++) a[i] = of[key, store, i] + 0
    for (i = 2; i <= n; i++) for (j = i; j > 1 && a[j] < a[j - 1]; j--) { t = a[j]; a[j] = a[j - 1]; a[j - 1] = t }
    return a[int((n + 1) / 2)] }
  END {
    split("redis rados bare", others, " ")
    for (k = 1; k <= keys; k++) {
      split(order[k], part, " ")
      line = "{\"op\":\"" part[1] "\",\"clients\":" part[2]
      ours = median(rates, order[k], "understudy")
      if (ours) line = line sprintf(",\"understudy\":%d,\"cpu_us\":%d", ours, median(cpus, order[k], "understudy"))
      for (s = 1; s in others; s++) {
        store = others[s]
        if (!count[order[k], store]) continue
        theirs = median(rates, order[k], store)
        line = line sprintf(",\"%s\":%d,\"%s_cpu_us\":%d", store, theirs, store, median(cpus, order[k], store))
        if (ours) line = line sprintf(",\"to_%s\":%.2f", store, ours / theirs)
      }
      print line "}"
    }
  }' "$folder/results"
