# Makes the client's line carry UP (default 2mbit) one way and DOWN (50mbit) the other, and compares commands with rsync -z over it.
# Sourced behind machines.sh. The script defines `ours`, which runs a command.
on "$client" tc qdisc replace dev line root tbf rate "${UP:-2mbit}" burst 8kb latency 100ms
tc qdisc replace dev "port$client" root tbf rate "${DOWN:-50mbit}" burst 32kb latency 50ms

carried() { sed 's/:/ /' /proc/net/dev | awk -v port="port$client" '$1 == port { print $2, $10 }'; }
# Its milliseconds, and the bytes on the client's line before and after. A command that is refused would count as a quick one.
must() { "$@" >/dev/null || exit 1; }
cost() { echo "$(carried) $(milliseconds must "$@") $(carried)"; }
# step NAME OURS THEIRS
step() {
  echo "$(cost ours $2) $(cost on "$client" rsync -rptz $3)" | awk -v op="$(basename "$0" .sh)" -v step="$1" 'NF != 10 { exit 1 } {
    printf "{\"op\":\"%s\",\"step\":\"%s\",\"ours_ms\":%d,\"up_kb\":%d,\"down_kb\":%d,\"rsync_ms\":%d,\"rsync_up_kb\":%d,\"rsync_down_kb\":%d,\"ratio\":%.2f}\n",
      op, step, $3, ($4 - $1) / 1000, ($5 - $2) / 1000, $8, ($9 - $6) / 1000, ($10 - $7) / 1000, $3 / $8 }'
}
