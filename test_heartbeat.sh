#!/usr/bin/env bash
# Heartbeats with real processes, at the default setting (1 s, 3 missed) and at the classic one (5 s, 3 missed), side by
# side: a server that hangs is failed after about three heartbeats and not before, one that is killed by proof, one
# that is slow but alive never.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"

start_server() {
  local name=$1
  "$bin/understudy-ss" --name "$name" --data "$cluster/$name" --nm "$address" --listen 127.0.0.1:0 \
    --join-token "$cluster/nm1/join-token" \
    >>"$folder/output.$interval_ms.$name" 2>&1 </dev/null &
  pids[$name]=$!
  disown  # Its death is no news to the shell.
  # By which stop_all finds it even if it dies before it writes this itself.
  mkdir -p "$cluster/$name"
}

# drill_at INTERVAL_MS TITLE TIMES_SLOW
drill_at() {
  local interval_ms=$1 title=$2 cluster=$folder/$1 address elapsed_ms began_ms failures
  local interval_s=$((interval_ms / 1000))
  declare -A pids
  trap 'kill -CONT "${pids[@]}" 2>/dev/null; kill -KILL "${pids[@]}" 2>/dev/null' EXIT
  mkdir -p "$cluster/nm1"
  "$bin/understudy-nm" --data "$cluster/nm1" --listen 127.0.0.1:0 --heartbeat-interval "${interval_ms}ms" \
    --heartbeat-misses 3 >"$folder/output.$interval_ms.nm1" 2>&1 </dev/null &
  pids[nm1]=$!
  disown
  until_true 20 test -s "$cluster/nm1/address" || { not_ok "$title: the name node starts"; return; }
  address=$(cat "$cluster/nm1/address")
  understudy() { "$bin/understudy" --nm "$address" --data "$cluster" "$@"; }
  start_server ss1
  start_server ss1_backup

  check "$title: both register and are in sync" until_true 60 in_sync ss1 ss1_backup
  check "$title: STATUS tells the setting" test \
    "$(understudy --json STATUS | grep -o '"heartbeat_interval_ms":[0-9]*,"failure_timeout_ms":[0-9]*')" = \
    "\"heartbeat_interval_ms\":$interval_ms,\"failure_timeout_ms\":$((3 * interval_ms))"

  check "$title: a slow server that is alive is not failed" slow_is_not_failed "$3"
  failures=$(events failed ss1_backup)

  began_ms=$(heard_ms)
  kill -STOP "${pids[ss1_backup]}"
  sleep "$interval_s"
  check "$title: a hanging server is failed" until_true $((5 * interval_s + 3)) member_is ss1_backup state failed
  elapsed_ms=$(($(now_ms) - began_ms))
  check "$title: and not before it missed three heartbeats (after $elapsed_ms ms)" test "$elapsed_ms" -ge $((interval_ms * 29 / 10))
  check "$title: and its partner goes on as acting primary" member_is ss1 acting_primary true

  kill -CONT "${pids[ss1_backup]}"
  check "$title: it wakes and is in sync again" until_true 60 in_sync ss1 ss1_backup

  # Killed: the name node proves its death, sooner than silence could tell.
  kill -KILL "${pids[ss1_backup]}"
  began_ms=$(now_ms)
  check "$title: a killed server is failed" until_true 30 member_is ss1_backup state failed
  elapsed_ms=$(($(now_ms) - began_ms))
  # Two short heartbeats are no longer than a busy machine may stand still.
  [ "$interval_s" = 1 ] || check "$title: by proof (after $elapsed_ms ms)" test "$elapsed_ms" -lt $((2 * interval_ms))
  check "$title: EVENTS tells of both failures" until_true 30 failures_are $((failures + 2))
  start_server ss1_backup
  check "$title: it starts again and is in sync" until_true 60 in_sync ss1 ss1_backup
  check "$title: its partner was never failed" test "$(events failed ss1)" = 0
}
failures_are() { [ "$(events failed ss1_backup)" = "$1" ]; }
# The last heartbeat of ss1_backup came at that time, or later.
heard_ms() { echo $(($(now_ms) - $(member ss1_backup last_heartbeat_ms))); }
heard_since() { in_sync ss1_backup && [ "$(heard_ms)" -gt "$1" ]; }
# It misses a heartbeat, so many times. Where a busy machine has made three of that one, it is tried again.
slow_is_not_failed() {
  local left=$1 before last_ms stopped_ms
  for _ in {1..10}; do
    before=$(events failed ss1_backup)
    last_ms=$(heard_ms)
    kill -STOP "${pids[ss1_backup]}"
    stopped_ms=$(now_ms)
    sleep "$interval_s.3"
    kill -CONT "${pids[ss1_backup]}"
    until_true 60 heard_since $((stopped_ms + interval_ms)) || return 1
    if failures_are "$before"; then
      ((--left > 0)) || return 0
    elif [ $(($(now_ms) - last_ms)) -lt $((3 * interval_ms)) ]; then
      return 1
    fi
  done
  return 1
}

# Two clusters at once: their waiting adds up to one.
(drill_at 5000 "5 s x 3" 1) >"$folder/classic" 2>&1 &
(drill_at 1000 "1 s x 3" 3) >"$folder/default" 2>&1
wait
cat "$folder/default" "$folder/classic"
passed=$(cat "$folder/default" "$folder/classic" | grep -c '^ok ')
failed=$(cat "$folder/default" "$folder/classic" | grep -c '^not ok ')
finish
