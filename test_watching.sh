#!/usr/bin/env bash
# What operators rely on: metrics and notices tell of a failure, a stop ends when it is told to, and what cannot be started is
# refused in one line before anything is begun. PROMTOOL: Prometheus' checker, if it is there.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster

# get SERVER PATH: status line, head and body.
get() {
  local address
  address=$(cat "$cluster/$1/metrics") || return 1
  exec 3<>"/dev/tcp/${address%:*}/${address##*:}" || return 1
  printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&3
  cat <&3
  exec 3>&-
}
answers() { get "$1" "$2" | grep -q "^HTTP/1.1 $3 "; }
metric() { get "$1" /metrics | sed -n "s/^understudy_$2 //p"; }
metric_is() { [ "$(metric "$1" "$2")" = "$3" ]; }
above_zero() { [ "$(metric "$1" "$2")" -gt 0 ]; }
well_formed() { get "$1" /metrics | sed '1,/^\r$/d' | "$promtool" check metrics; }
told() { grep -q "\"kind\":\"$1\",\"server\":\"$2\"" "$folder/notices"; }
logged() { grep -q "$2" "$cluster/$1/log"; }
# Only a stop that came to its end says so.
cut_short() { ! logged "$1" '\] stopped$'; }
# refused TEXT COMMAND…: fails with one line that has the text.
refused() {
  local text=$1 said
  shift
  said=$(timeout 30 "$@" 2>&1 >/dev/null) && return 1
  [ "$(printf '%s\n' "$said" | wc -l)" = 1 ] && [[ $said == *"$text"* ]] || { printf '%s\n' "$said"; return 1; }
}
# As `up` starts it, with metrics.
start_by_hand() {
  "$bin/understudy-ss" --name "$1" --data "$cluster/$1" --nm "$(cat "$cluster/nm1/address")" --metrics 127.0.0.1:0 "${@:2}" \
    </dev/null >"$folder/$1.out" 2>&1 &
}
healthy() { in_sync ss1 ss1_backup && pair_is ss1 acting_primary ss1; }

# A partner that hangs is waited for until it has failed: here that is long enough for any second signal.
check "a cluster starts" understudy up --heartbeat-misses 10 --metrics 127.0.0.1:0 --notify "cat >>'$folder/notices'"
check "both halves are in sync" until_true 30 healthy
check "a file is stored" understudy PUT README.md /readme
check "the name node is alive" answers nm1 /health 200
check "and ready" until_true 30 answers nm1 /ready 200
check "its requests are counted" above_zero nm1 'requests_total{operation="locate",result="done"}'
check "its audit trail has lost nothing" metric_is nm1 audit_failures_total 0
check "both halves are up" metric_is nm1 'member_up{pair="ss1",server="ss1"}' 1
check "and so is the name node" metric_is nm1 'name_node_up{name_node="nm1"}' 1

pid=$(pid_of ss1_backup)
check "the backup is stopped" kill -TERM "$pid"
check "and gone" until_true 30 ended "$pid"
start_by_hand ss1_backup --stop-timeout 2s
check "started by hand it is ready" until_true 30 answers ss1_backup /ready 200
check "both halves are in sync" until_true 30 healthy
check "it has the file" until_true 30 metric_is ss1_backup store_files 1
promtool=$("${PROMTOOL:-scripts/promtool.sh}" 2>/dev/null)
if [ -n "$promtool" ]; then
  for server in nm1 ss1_backup; do check "promtool finds nothing in the metrics of $server" well_formed "$server"; done
  check "the alerts do what they say" "$promtool" test rules packaging/prometheus/understudy.rules.test.yml
else
  skip "promtool: it is not here"
fi

check "a server is killed" end_by KILL ss1
check "the metrics say so" until_true 30 metric_is nm1 'member_up{pair="ss1",server="ss1"}' 0
check "and people are told" until_true 30 told failed ss1
check "its partner acts" until_true 30 metric_is ss1_backup acting 1

# Its partner is away, so it ends alone; a change that hangs is left behind in time.
pid=$(pid_of ss1_backup)
check "the acting half is stopped" kill -TERM "$pid"
check "and gone in time" until_true 20 ended "$pid"
check "all starts again" understudy up
check "both halves are in sync" until_true 60 healthy

# A partner that hangs cannot take over: the stop waits for it, until a second signal.
check "a partner hangs" kill -STOP "$(pid_of ss1_backup)"
pid=$(pid_of ss1)
check "the acting half is stopped" kill -TERM "$pid"
check "it begins to" until_true 30 logged ss1 'stopping: signal 15'
check "a second signal" kill -TERM "$pid"
check "ends it" until_true 20 ended "$pid"
check "while it waited for its partner" cut_short ss1
check "the partner goes on" kill -CONT "$(pid_of ss1_backup)"
check "all starts again" understudy up
check "with the file" understudy READ /readme

# Only the leader tells of the name nodes, and on a busy machine an election can come at any time.
leader() { understudy NAMENODES | awk '$3 == "leads" { print $1 }'; }
leaders_metric_is() { metric_is "$(leader)" "$@"; }
all_vote() { [ "$(understudy --json NAMENODES | grep -c '"votes":true')" = 3 ]; }
check "two name nodes join" understudy up --name-nodes 3
check "and count as up" until_true 30 leaders_metric_is 'name_node_up{name_node="nm3"}' 1
check "all vote, so any one may die" until_true 30 all_vote
check "one is killed" end_by KILL nm3
check "the metrics say so" until_true 30 leaders_metric_is 'name_node_up{name_node="nm3"}' 0

nm=$bin/understudy-nm
check "metrics for everybody are to be asked for" refused --metrics-public "$nm" --data "$folder/new" --listen 127.0.0.1:0 --metrics 0.0.0.0:0
check "a port in use is named" refused "$(cat "$cluster/nm1/address")" "$nm" --data "$folder/new" --listen "$(cat "$cluster/nm1/address")"
check "also of metrics" refused "$(cat "$cluster/nm1/metrics")" "$nm" --data "$folder/new" --listen 127.0.0.1:0 --metrics "$(cat "$cluster/nm1/metrics")"
printf 'listen=127.0.0.1:0\nheartbeat\n' >"$folder/half.conf"
check "half a setting is named" refused 'line 2' "$nm" --data "$folder/new" --config "$folder/half.conf"
check "and nothing was begun" test ! -e "$folder/new/catalogue.db"
check "the cluster is stopped" understudy down
finish
