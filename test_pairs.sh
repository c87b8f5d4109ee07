#!/usr/bin/env bash
# Four pairs under load, with real processes: one more joins and gets its share, one retires, and a server is killed in
# every pair meanwhile. No request fails, every byte is the same, and the retired servers are needed no more.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster

event() { understudy EVENTS | grep -q "  $1: "; }
whole() { in_sync $(for pair in "$@"; do echo "$pair" "${pair}_backup"; done); }

# writer N DURABILITY: puts and reads files until the file `stop` is there. What they are to be stands in own/, and in
# wrong-N what went wrong, beside notes. Only sync writers append: an async PUT may be away with the server that was killed.
writer() {
  local round=0
  mkdir -p "$folder/own/w$1" "$folder/in/w$1"
  while [ ! -e "$folder/stop" ]; do
    round=$((round + 1))
    echo "writer $1, round $round" >"$folder/in/w$1/$round"
    echo "writer $1, round $round" >"$folder/own/w$1/$round"
    echo "PUT $folder/in/w$1/$round /load/w$1/$round"
    if [ "$2" = sync ] && [ $((round % 3)) = 0 ]; then
      echo "APPEND /load/w$1/$round more"
      printf more >>"$folder/own/w$1/$round"
    fi
    echo "READ /load/w$1/$((round / 2 + 1))"
    sleep 0.05
  done | "$bin/understudy" --data "$cluster" --durability "$2" --keep-going >"$folder/said-$1" 2>"$folder/wrong-$1"
}
same_tree() { rm -rf "$2" && understudy GET -r "$1" "$2" && diff -r "$3" "$2"; }

# killed SERVER…: each at once, and back before the next one goes.
killed() {
  local server
  for server in "$@"; do
    end_by KILL "$server" || return 1
    until_true 20 member_is "$server" state failed || return 1
    understudy up --pairs "$pairs" || return 1
    until_true 60 in_sync "$server" || return 1
  done
}

mkdir -p "$folder/tree"
for i in $(seq 400); do head -c $((20000 + i * 100)) /dev/urandom >"$folder/tree/$i"; done
pairs=4
check 'four pairs start' understudy up --pairs 4 --heartbeat-interval 300ms --heartbeat-misses 15
mkdir "$cluster/ssh-keys" "$cluster/ss1.old" && cp "$cluster"/ss1/{store,server.pem} "$cluster/ss1.old"
check 'other folders beside theirs are no servers' eval 'understudy up 2>&1 | grep -q "were running already"'
rm -r "$cluster/ssh-keys" "$cluster/ss1.old"
check 'a tree of 16 MB' understudy PUT -r "$folder/tree" /tree
check 'is on two machines' understudy WAIT
check 'a folder for those who write' understudy CREATEFOLDER -p /load
for i in 1 2 3; do understudy CREATEFOLDER "/load/w$i"; done
writer 1 async &
writer 2 async &
writer 3 sync &

pairs=5
check 'a fifth pair joins' understudy up --pairs 5
check 'and begins to get its share' until_true 30 event balancing
check 'its primary is killed, and one server in each pair' killed ss5 ss1 ss2_backup ss3 ss4_backup
check 'it gets its share all the same' until_true 120 event balanced
check 'the tree is as it was' same_tree /tree "$folder/out" "$folder/tree"

check 'a pair retires' understudy RETIRE ss2
check 'while one of its servers is killed' end_by KILL ss2
# The pair may be let go at any moment, also before that one is back.
missed() { member_is ss2 state failed || event retired; }
back() { understudy up --pairs 5 || event retired; }
check 'which is noticed' until_true 30 missed
check 'and started again' back
check 'and is let go' until_true 180 event retired
gone() { ended "$(pid_of ss2)" && ended "$(pid_of ss2_backup)"; }
check 'its servers end' until_true 20 gone

touch "$folder/stop"
wait
no_errors() { ! grep -h '^error' "$folder"/wrong-*; }
check 'no request failed' no_errors
check 'everything is on two machines' understudy WAIT
check 'the tree is as it was' same_tree /tree "$folder/out" "$folder/tree"
check 'and what was written meanwhile' same_tree /load "$folder/out" "$folder/own"
check 'four pairs are there' until_true 20 whole ss1 ss3 ss4 ss5
check 'a later start leaves the retired one out' understudy up --pairs 5
understudy down >/dev/null 2>&1
truncate -s 0 "$cluster"/ss2{,_backup}/stderr
check 'also if a power cut took its last words' understudy up --pairs 5
finish
