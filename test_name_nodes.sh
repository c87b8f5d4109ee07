#!/usr/bin/env bash
# Three name nodes: whichever leads is killed, hangs, or is stopped, while a client goes on changing names; one loses its disk; and from one to
# three and back without a stop.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
export XDG_CONFIG_HOME=$folder/config

field() { sed -n "s/.*\"$1\":\"\\{0,1\\}\\([^,\"}]*\\).*/\\1/p"; }
leader() { understudy --json NAMENODES | grep '"leader":true' | field name; }
leads_other_than() { local now; now=$(leader) && [ -n "$now" ] && [ "$now" != "$1" ]; }
# led_by NAME COMMAND…: on a busy machine an election can come at any time. Only then does the command get another try.
led_by() {
  for _ in 1 2 3; do
    understudy NAMENODES --lead "$1" || return 1
    "${@:2}" && return
    leads_other_than "$1" || return 1
  done
  return 1
}
# So many vote, and have answered the leader just now.
voting() { [ "$(understudy --json NAMENODES | grep '"votes":true' | grep -cE '"silent_ms":[0-9]{1,3}[,}]')" = "$1" ]; }

# Makes folders, one after the other, for as long as $folder/writing is there; when each was done stands in $folder/done.
maker() {
  local n=0
  while [ -e "$folder/writing" ]; do
    n=$((n + 1))
    understudy -q CREATEFOLDER "/n/$n" 2>>"$folder/refused" && echo "${EPOCHREALTIME/[.,]/}" >>"$folder/done"
  done
}
done_more_than() { [ "$(wc -l <"$folder/done")" -gt "$1" ]; }
# The longest time between two answers, in ms, from that line on.
longest_pause() { tail -n "+$1" "$folder/done" | awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print int(most / 1000) }'; }

check "a cluster with one name node starts" understudy up
check "both halves are in sync" until_true 30 in_sync ss1 ss1_backup
check "a file goes in" understudy PUT "${BASH_SOURCE[0]}" /file
check "two name nodes join while it runs" understudy up --name-nodes 3
check "and vote when that is done" [ "$(understudy --json NAMENODES | grep -c '"votes":true')" = 3 ]
check "all three answer" until_true 30 voting 3
check "a folder for names" understudy CREATEFOLDER /n

: >"$folder/writing"
: >"$folder/done"
: >"$folder/refused"
maker &
maker=$!
until_true 30 done_more_than 5
pauses=
for how in KILL STOP TERM KILL STOP TERM KILL STOP TERM KILL; do
  was=$(leader)
  from=$(wc -l <"$folder/done")
  pid=$(pid_of "$was")
  kill -"$how" "$pid"
  until_true 30 done_more_than "$((from + 5))" || not_ok "names are made again after SIG$how of $was"
  pauses+=" $(longest_pause "$from")"
  check "SIG$how of $was: another one leads" until_true 30 leads_other_than "$was"
  if [ "$how" = STOP ]; then
    kill -CONT "$pid"
  else
    until_true 60 ended "$pid"
    check "$was is started again" understudy up
  fi
  check "all three vote" until_true 30 voting 3
done
echo "  # pauses in ms, killed, hanging and stopped in turn:$pauses"
rm "$folder/writing"
wait "$maker"
check "nobody was refused" [ ! -s "$folder/refused" ]
check "every folder is there once" [ "$(understudy VIEWFOLDER /n | wc -l)" = "$(wc -l <"$folder/done")" ]
check "no storage server was failed over for it" [ -z "$(understudy EVENTS | grep -E ' (failed|promoted): ')" ]

# ---- The next command goes straight to the leader.
check "nm3 is to lead" understudy NAMENODES --lead nm3
greetings() { cat "$cluster"/nm[12]/audit | grep -c ' user=[^ ]* HELLO'; }
greets_nm3_only() { local before; before=$(greetings) && understudy -q READ /file >/dev/null && [ "$(greetings)" = "$before" ]; }
check "a client that has met the leader greets no other name node" led_by nm3 until_true 10 greets_nm3_only
by_host_name() { sed 's/.*:/localhost:/' "$cluster/$1/address"; }
kill -STOP "$(pid_of nm1)"
check "of two host names the first hangs" understudy --nm "$(by_host_name nm1),$(by_host_name nm2)" READ /file
check "the next command begins with the other" grep -F " $(by_host_name nm2)," "$XDG_CONFIG_HOME/understudy/name-nodes"
kill -CONT "$(pid_of nm1)"
check "all three answer again" until_true 30 voting 3

# ---- What only the leader can do is not lost at another one.
follower_refuses() { UNDERSTUDY_NEW_PASSWORD=for-a-moment "$bin/understudy-nm" --data "$cluster/nm2" --set-password admin 2>&1 | grep '^error: INVALID: this name node does not lead'; }
check "a password is refused by one that follows" led_by nm3 follower_refuses
check "and does not wait there" until_true 10 test ! -e "$cluster/nm2/new-password"
"$bin/understudy-ss" --name far --backup-of ss1 --data "$folder/far" --nm "$(cat "$cluster/nm2/address")" --join-token "$cluster/nm3/join-token" \
  >"$folder/output.far" 2>&1 </dev/null &
disown
check "a storage server gets its certificate by the address of one that follows" until_true 20 grep -q 'has a certificate' "$folder/far/log"

# ---- One of its small files is lost.
start_says() { ! understudy up 2>"$folder/said" && grep -F "$1" "$folder/said"; }
end_by TERM nm3
for file in member authority.pem; do
  mv "$cluster/nm3/$file" "$folder/lost"
  check "without its $file a name node does not start" start_says "nm3/$file: is missing"
  check "and makes no other" test ! -e "$cluster/nm3/$file"
  mv "$folder/lost" "$cluster/nm3/$file"
done
check "with them it does" understudy up
check "all three vote" until_true 30 voting 3

# ---- One that keeps a promised hint is not locked out.
end_by TERM ss1_backup
check "nm3 keeps a sync write" led_by nm3 eval 'understudy --durability sync CREATE "/hinted-$(now_ms)" 2>&1 | grep "also on nm3"'
end_by TERM nm3
check "a new authority while it is away" understudy ROTATEAUTHORITY
check "the old one stays for it" eval 'grep "nm3 is away, and keeps" <(understudy ROTATEAUTHORITY --finish 2>&1)'
check "until it is back" eval 'understudy up && until_true 30 voting 3 && until_true 20 understudy ROTATEAUTHORITY --finish'

# ---- The first one is taken out, and all are stopped: it has to wait for the others.
pid=$(pid_of nm1)
check "nm1 is taken out" led_by nm2 understudy NAMENODES --remove nm1
check "its process ends" until_true 30 ended "$pid"
check "a new authority without it" eval 'understudy ROTATEAUTHORITY && until_true 20 understudy ROTATEAUTHORITY --finish'
check "is believed by the cluster's client" understudy READ /file
check "a stop" understudy down
rm "$cluster/nm3/authority.pem"  # The log has a replaced one.
check "a start lets it join anew" understudy up
check "all three vote" until_true 30 voting 3
check "admin logs out" understudy LOGOUT
check "and is let in by the first password" understudy READ /file

# ---- A disk is lost.
was=$(leader)
for victim in nm1 nm2 nm3; do [ "$victim" != "$was" ] && break; done
end_by KILL $victim
rm -r "${cluster:?}/$victim"
check "$victim lost its disk, and joins anew" understudy up
check "all three vote" until_true 30 voting 3

end_by KILL nm3
rm -r "${cluster:?}/nm3"
check "without the last one's folder the others go on" understudy up
check "and a new one still takes its place" eval 'understudy up --name-nodes 3 && until_true 30 voting 3'
check "in a group of three" [ "$(understudy --json NAMENODES | wc -l)" = 3 ]

# ---- A catalogue is damaged.
end_by TERM $victim
dd if=/dev/zero of="$cluster/$victim/catalogue.db" bs=512 count=1 conv=notrunc status=none
check "$victim starts on a damaged catalogue" understudy up
check "and has got a whole one" until_true 30 eval 'understudy EVENTS | grep -q "repaired: nm.: the catalogue was damaged"'
check "all three vote" until_true 30 voting 3
check "a stop" understudy down
dd if=/dev/zero of="$cluster/nm1/catalogue.db" bs=512 count=1 conv=notrunc status=none
check "all start, though the first one's is damaged" understudy up
check "all three vote" until_true 30 voting 3

# ---- One in the middle is taken out.
pid=$(pid_of nm2)
last=$(<"$cluster/nm3/address")
check "nm2 is taken out" led_by nm1 understudy NAMENODES --remove nm2
check "its process ends" until_true 30 ended "$pid"
check "the others run" understudy up
rm -r "${cluster:?}/nm2"
check "a start without its folder" eval 'understudy down && understudy up'
check "brings no new one" [ ! -e "$cluster/nm2" ]
check "and leaves the last one its address" grep -F "{\"name\":\"nm3\",\"address\":\"$last\"}" "$cluster/cluster.json"
check "one that is asked for fills the gap" eval 'understudy up --name-nodes 3 && until_true 30 voting 3'

# ---- And back to one.
for victim in nm2 nm3; do
  pid=$(pid_of $victim)
  check "$victim is taken out" led_by nm1 understudy NAMENODES --remove $victim
  check "its process ends" until_true 30 ended "$pid"
done
check "one is left" [ "$(understudy --json NAMENODES | wc -l)" = 1 ]
check "the file is whole" cmp "${BASH_SOURCE[0]}" <(understudy READ /file)
check "a stop" understudy down
check "and a start with one" understudy up
check "it has all names" [ "$(understudy VIEWFOLDER /n | wc -l)" = "$(wc -l <"$folder/done")" ]

# ---- One that was started without --join first.
"$bin/understudy-nm" --data "$folder/own" --listen 127.0.0.1:0 >"$folder/output.own" 2>&1 </dev/null &
own=$!
until_true 30 test -e "$folder/own/name-node-token"
kill $own
wait $own
timeout 30 "$bin/understudy-nm" --data "$folder/own" --listen 127.0.0.1:0 --join "$(cat "$cluster/nm1/address")" \
  --join-token "$cluster/nm1/name-node-token" >"$folder/output.own" 2>&1 </dev/null
check "a name node that has founded a cluster does not pass for a member" grep -q 'has founded a cluster of its own' "$folder/output.own"

# ---- One that was let in, and died before it got anything: nobody found it where it said that it is.
late() {
  "$bin/understudy-nm" --data "$folder/late" --join "$(cat "$cluster/nm1/address")" --join-token "$cluster/nm1/name-node-token" "$@" >>"$folder/output.late" 2>&1 </dev/null &
  late=$!
  disown
}
late --listen 127.0.0.1:0 --advertise "$(cat "$cluster/nm2/address")"
check "a name node is let in" until_true 30 test -e "$folder/late/catalogue.db"
kill -KILL $late
until_true 30 ended $late
late --listen 0.0.0.0:0
check "it joins once more, and votes" until_true 20 voting 2
check "and is known by an address that others reach" [ -z "$(understudy --json NAMENODES | grep -F '"0.0.0.0')" ]
kill -KILL $late  # Until it is let in, it has no pid file.
finish
