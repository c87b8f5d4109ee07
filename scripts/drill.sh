# What the drills share: checks, a temporary folder, waiting for events, and no process left behind. Sourced by
# test_*.sh at the top of the tree; uses sh tools, awk and coreutils only.
#
# A drill prints `ok …` or `not ok …` for each check and ends with finish. BIN: where the programs are.

set -u
bin=$(cd "${BIN:-bin}" && pwd) || exit 1
folder=$(mktemp -d "${TMPDIR:-/tmp}/understudy-drill.XXXXXX")
passed=0
failed=0
skipped=0

ok() { passed=$((passed + 1)); echo "ok $*"; }
not_ok() { failed=$((failed + 1)); echo "not ok $*"; }
skip() { skipped=$((skipped + 1)); echo "skipped $*"; }
# check TEXT COMMAND…: ok if the command succeeds; else its output is shown.
check() {
  local text=$1 output
  shift
  if output=$("$@" 2>&1); then ok "$text"; else not_ok "$text"; printf '%s\n' "$output" | head -n 20 | sed 's/^/  # /'; fi
}

# Every server of this drill has a folder below $folder with its pid in it.
server_pids() {
  local file pid
  while IFS= read -r -d '' file; do
    [ -s "$file" ] || continue
    read -r pid <"$file"
    # Under an emulator only its command line tells.
    if [[ $(readlink "/proc/$pid/exe") == "$bin"/* ]] || grep -qsaF -- "$bin/understudy-" "/proc/$pid/cmdline"; then echo "$pid"; fi
  done < <(find "$folder" -name pid -print0 2>/dev/null)
}
stop_all() {
  local pids
  pids=$(server_pids)
  [ -z "$pids" ] && return
  kill -CONT $pids 2>/dev/null
  kill -KILL $pids 2>/dev/null
  # Not our children, so there is nothing to wait on but their disappearance.
  for _ in $(seq 100); do [ -z "$(server_pids)" ] && return; sleep 0.05; done
}
# Whatever ends the drill, nothing of it goes on running.
trap stop_all EXIT
trap 'exit 143' TERM INT HUP

finish() {
  stop_all
  if [ -n "$(server_pids)" ]; then not_ok "no process is left behind"; fi
  if [ "$failed" = 0 ]; then
    rm -rf "$folder"
  else
    for log in "$folder"/*/log "$folder"/*/*/log; do
      [ -s "$log" ] && { echo "  # the end of $log:"; tail -n 15 "$log" | sed 's/^/  #   /'; }
    done
    echo "  # files: $folder"
  fi
  if [ "$skipped" = 0 ]; then echo "$passed passed, $failed failed"; else echo "$passed passed, $failed failed, $skipped skipped"; fi
  trap - EXIT
  [ "$failed" = 0 ] && [ "$passed" -gt 0 ]
  exit
}

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# until_true SECONDS COMMAND…: asks again until the command succeeds, at first soon and then four times a second. The last try
# begins when the time is over, so a machine that stood still fails nothing. Under sanitizers all takes longer.
case $bin in */asan/* | */tsan/*) slower=5 ;; *) slower=1 ;; esac
until_true() {
  local end=$(($(now_ms) + $1 * 1000 * slower)) pause_ms=25
  shift
  until "$@" >/dev/null 2>&1; do
    sleep "${pause_ms}e-3"
    [ "$pause_ms" -ge 250 ] || pause_ms=$((pause_ms + 25))
    [ "$(now_ms)" -lt "$end" ] || { "$@"; return; }
  done
}

# newest COMMAND…: a read that waits is answered by the other half, perhaps with something older, and says so. This asks until
# the acting primary was the faster.
newest() {
  local said=$folder/newest-$BASHPID status
  for _ in {1..100}; do
    "$@" >"$said.out" 2>"$said.err"
    status=$?
    [[ $(<"$said.err") == *'may not '*' the newest'* ]] || break
  done
  cat "$said.out"
  [ ! -s "$said.err" ] || cat "$said.err" >&2
  return "$status"
}

pid_of() { cat "$cluster/$1/pid"; }
# ended PID: with all its threads, whether or not its parent has asked yet how.
ended() { ! grep -qsE '^State:[[:space:]]+[^ZX[:space:]]' "/proc/$1"/task/*/status; }
# end_by SIGNAL SERVER…: all at once, and until they have ended. Before that `up` takes them for running.
end_by() {
  local server pid ending=()
  for server in "${@:2}"; do ending+=("$(pid_of "$server")"); done
  kill "-$1" "${ending[@]}" || return 1
  for pid in "${ending[@]}"; do until_true 60 ended "$pid" || return 1; done
}
understudy() {
  case $1 in
    up | down) "$bin/understudy" "$1" --data "$cluster" "${@:2}" ;;
    *) "$bin/understudy" --data "$cluster" "$@" ;;
  esac
}

# One field of a server, of a pair or of the cluster, as STATUS --json has it.
member() { understudy --json STATUS | tr '{' '\n' | sed -n "s/^\"server\":\"$1\",.*\"$2\":\"\{0,1\}\([^\",}]*\).*/\1/p"; }
pair() { understudy --json STATUS | tr '{' '\n' | sed -n "s/^\"pair\":\"$1\",.*\"$2\":\"\{0,1\}\([^\",}]*\).*/\1/p"; }
member_is() { [ "$(member "$1" "$2")" = "$3" ]; }
pair_is() { [ "$(pair "$1" "$2")" = "$3" ]; }
in_sync() {
  local server alive
  alive=$(understudy --json STATUS | tr '{' '\n' | grep '"state":"alive".*"in_sync":true')
  for server in "$@"; do [[ $alive == *"\"server\":\"$server\","* ]] || return 1; done
}
# How many events of a kind a server had.
events() { understudy --json EVENTS | grep -c "\"kind\":\"$1\",\"server\":\"$2\""; }
