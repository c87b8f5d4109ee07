# What the drills of certificates share: servers that are started one by one, with TLS. Sourced in place of drill.sh.
# The drill sets `at`, the name node's address.
. "$(dirname "${BASH_SOURCE[0]}")/drill.sh"
cluster=$folder/cluster
nm=$bin/understudy-nm ss=$bin/understudy-ss cli=$bin/understudy
export XDG_CONFIG_HOME=$folder/config

# refused TEXT STATUS PATTERN COMMAND…: ends with that status and says one line that matches.
refused() {
  local text=$1 status=$2 pattern=$3 said got
  shift 3
  said=$(timeout 20 "$@" 2>&1 >/dev/null </dev/null)
  got=$?
  said=$(grep -v '^warning: ' <<<"$said")
  if [ "$got" = "$status" ] && [[ $said =~ $pattern ]] && [ "$(wc -l <<<"$said")" = 1 ]; then
    ok "$text"
  else
    not_ok "$text"
    echo "  # status $got, said: $said"
  fi
}
start() {
  mkdir -p "$cluster/$1"
  "${@:2}" >>"$folder/output.$1" 2>&1 </dev/null &
  disown
}
start_ss() { start "$1" "$ss" --name "$1" --data "$cluster/$1" --nm "$at" "${@:2}"; }
both_in_sync() { understudy() { "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" "$@"; }; in_sync ss1 ss1_backup; }
