#!/usr/bin/env bash
# Two machines are set up as an operator does it: `understudy setup` on the first, the line that it prints on the second. What runs
# then are the commands of the units. Folders stand for the machines; systemd itself is not needed.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/one/var/lib/understudy

set_up() { "$bin/understudy" setup --root "$folder/one" --address 127.0.0.1 --port 0 >"$folder/said"; }
join() {
  local line
  line=$(grep '^sudo understudy join ' "$folder/said") || return 1
  # shellcheck disable=SC2086  # Words of a command.
  "$bin/understudy" ${line#sudo understudy } --root "$folder/two" --port 0
}
refused() {
  local text=$1 said
  shift
  said=$("$@" 2>&1) && return 1
  [ "$(printf '%s\n' "$said" | wc -l)" = 1 ] && [[ $said == *"$text"* ]] || { printf '%s\n' "$said"; return 1; }
}
# as_unit UNIT MACHINE SERVER: its command, but for where the machine begins, is the unit's.
as_unit() {
  local wanted is
  wanted=$(sed -n 's|^ExecStart=/usr/bin/||p' "packaging/systemd/$1" | sed "s|%i|$3|g" | tr ' ' '\n' | sort)
  is=$(tr '\0' '\n' <"/proc/$(cat "$folder/$2/var/lib/understudy/$3/pid")/cmdline" | sed "s|^$folder/$2||; s|^$bin/||" | sort)
  [ "$wanted" = "$is" ] || { diff <(echo "$wanted") <(echo "$is"); return 1; }
}
units() {
  mkdir -p "$folder/units"
  for unit in packaging/systemd/*.service; do
    sed -e '/^@COMMON@$/{r packaging/systemd/common' -e 'd}' -e "s|/usr/bin/understudy|$bin/understudy|" "$unit" >"$folder/units/${unit##*/}"
  done
  cp "$folder/units/understudy-ss@.service" "$folder/units/understudy-ss@ss1.service"
}
# What systemd says of these units, not of others on this machine.
verified() {
  local said
  said=$(systemd-analyze verify --man=no "$folder"/units/understudy-nm.service "$folder"/units/understudy-ss@ss1.service 2>&1 | grep understudy)
  [ -z "$said" ] || { echo "$said"; return 1; }
}
state() { (cd "$folder/one" && sha256sum etc/understudy/* var/lib/understudy/cluster.json var/lib/understudy/*/pid); }
# completed WORDS…: what bash offers for the last one.
completed() (
  . <("$bin/understudy" completion bash)
  COMP_WORDS=(understudy "$@")
  COMP_CWORD=$#
  _understudy
  echo "${COMPREPLY[*]}"
)
offers() { [ "$(completed "${@:2}")" = "$1" ] || { completed "${@:2}"; return 1; }; }

check "the first machine is set up" eval '(umask 077 && set_up)'
check "for all of its users" test "$(cd "$folder/one/etc" && stat -c %a understudy understudy/cluster.json | xargs)" = '755 644'
check "the second one joins" join
check "both are in sync" until_true 30 in_sync ss1 ss1_backup
check "a file is stored" understudy PUT README.md /readme
check "on both" understudy WAIT 10
check "the name node's command is its unit's" as_unit understudy-nm.service one nm1
check "a storage server's too" as_unit understudy-ss@.service one ss1
check "and its understudy's" as_unit understudy-ss@.service two ss1_backup
before=$(state)
check "it is set up again" set_up
check "which changes nothing" test "$(state)" = "$before"
end_by TERM ss1
for file in one/etc/understudy/ss1.conf two/etc/understudy/cluster.json; do : >"$folder/$file"; done
check "settings that are empty are written anew" eval 'set_up && join && test -s "$folder/two/etc/understudy/cluster.json"'
check "both are in sync again" until_true 30 in_sync ss1 ss1_backup
client_of() { "$bin/understudy" --nm "$(cat "$cluster/nm1/address")" --ca "$(grep -o 'sha256:[0-9a-f]*' "$folder/$1/etc/understudy/cluster.json")" "${@:2}"; }
check "a new authority" eval 'understudy ROTATEAUTHORITY && until_true 20 understudy ROTATEAUTHORITY --finish'
cp "$folder/said" "$folder/said.first"
check "both commands again" eval 'set_up && join'
cp "$folder/said.first" "$folder/said"
check "the first line brings no old authority back" grep -q 'clients keep their authority' <(join 2>&1)
for machine in one two; do
  XDG_CONFIG_HOME=$folder/config UNDERSTUDY_PASSWORD=$(cut -d' ' -f2 "$cluster/nm1/admin-credentials") \
    check "the clients of machine $machine know the new one" client_of $machine STATUS
done
line_of() { grep -o 'join .*' "$1"; }
other_cluster() { "$bin/understudy" setup --root "$folder/other" --address 127.0.0.1 --port 0 >"$folder/said.other"; }
# mistyped TOKEN: nobody answers at that address, and who has waited long enough interrupts it.
mistyped() {
  "$bin/understudy" join 127.0.0.1:0 "$1" --root "$folder/five" --port 0 &
  until_true 20 test -s "$folder/five/var/lib/understudy/ss1_backup/server.pem"
  local begun=$?
  kill $! && wait $!
  return $begun
}
check "another cluster is set up" other_cluster
read -ra other < <(line_of "$folder/said.other")
token=$(cat "$folder/two/etc/understudy/ss1_backup.token")
check "whose line the second machine refuses" refused 'belongs to the cluster at' "$bin/understudy" "${other[@]}" --root "$folder/two" --port 0
check "also if it had the first one's address" refused 'under another authority' \
  "$bin/understudy" join "$(cat "$cluster/nm1/address")" "${other[2]}" --root "$folder/two" --port 0
check "it begins no cluster of its own" refused 'has joined the cluster' "$bin/understudy" setup --root "$folder/two" --address 127.0.0.1 --port 0
check "and keeps its token" test "$(cat "$folder/two/etc/understudy/ss1_backup.token")" = "$token"
check "a machine is given a wrong address" mistyped "${other[2]}"
check "and joins with the right one" timeout 30 "$bin/understudy" "${other[@]}" --root "$folder/five" --port 0
check "a machine with a cluster of its own says where its clients stay" \
  grep -q 'clients stay with' <("$bin/understudy" "${other[@]}" --root "$folder/one" --port 0 --name ss2 2>&1)
check "a later address is not passed over in silence" grep -q 'keeps the address' <("$bin/understudy" setup --root "$folder/one" --address 127.0.0.2 --port 0 2>&1)
kill -STOP "$(pid_of nm1)" # Like a follower, it renews no token.
line_of "$folder/said.first" | cut -d' ' -f3 >"$cluster/nm1/join-token"
before=$(cat "$folder/one/etc/understudy/cluster.json")
check "a token of the old authority is not passed on" eval 'set_up 2>&1 | grep "say NAMENODES --lead nm1" && ! line_of "$folder/said"'
check "nor that authority to the clients" test "$(cat "$folder/one/etc/understudy/cluster.json")" = "$before"
kill -CONT "$(pid_of nm1)"
if grep -qs '^0\{31\}1 ' /proc/net/if_inet6; then
  read -ra six < <(line_of <("$bin/understudy" setup --root "$folder/six" --address '[::1]' --port 0 2>/dev/null))
  check "a machine joins by IPv6" "$bin/understudy" "${six[@]}" --root "$folder/seven" --port 0
  check "and listens there" bash -c ': </dev/tcp/::1/$0' "$(sed 's/.*://' "$folder/seven/var/lib/understudy/ss1_backup/address")"
else
  skip "IPv6: this machine has none"
fi
check "a token that is none is refused" refused 'join token' "$bin/understudy" join 127.0.0.1:1 nonsense --root "$folder/three"
check "and nothing was begun" test ! -e "$folder/three"
# A port that somebody has: one line, and no settings that the next try would meet. The port for metrics, ten above, may be somebody's too.
taken=$(cat "$cluster/nm1/address")
check "a port in use is named" refused "cannot listen on ${taken%:*}:" "$bin/understudy" setup --root "$folder/four" --address 127.0.0.1 --port "${taken##*:}"
check "and no settings stay" test ! -e "$folder/four/etc/understudy/nm.conf"
check "a backup's set-up asks for its partner" grep -q -e '--name ss2$' <("$bin/understudy" setup --root "$folder/four" --address 127.0.0.1 --port 0 --name ss2_backup 2>&1)
check "half a command is refused" refused 'use: understudy join' "$bin/understudy" join 127.0.0.1:1
# Five tries within ten seconds would be the last, and systemd waits one second between two.
tries_slowly() {
  local began
  began=$(now_ms)
  ! (SYSTEMD_EXEC_PID=$BASHPID exec "$bin/understudy-nm" --data "$folder/late" --listen "$taken") && [ $(($(now_ms) - began)) -gt 1500 ]
}
check "a service that cannot listen yet is not given up" tries_slowly
echo 1 >"$folder/late/pid"
"$bin/understudy-nm" --data "$folder/late" --listen "$taken" 2>/dev/null
check "nor taken for running by the pid of an earlier boot" test ! -e "$folder/late/pid"
if [ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null; then
  cluster=$folder/confined
  mkdir "$folder"/{systemd-private-1,tmp}
  check "a name node has a folder of its own, as by PrivateTmp" \
    unshare -m sh -c 'mount --bind "$0/systemd-private-1" "$0/tmp" && "$@"' "$folder" "$bin/understudy" up --data "$cluster"
  check "and makes no copy there" refused 'emptied when it stops' understudy BACKUP "$folder/tmp/copy"
  ln -s tmp "$folder/to-tmp"
  check "nor by way of a link" refused 'emptied when it stops' understudy BACKUP "$folder/to-tmp/copy"
  check "nor in shared memory" refused 'emptied when it stops' understudy BACKUP "/dev/shm/$(basename "$folder")"
  check "but beside it" understudy BACKUP "$folder/tmp-copy"
  end_by TERM ss1_backup
  chown -R nobody "$cluster/ss1_backup"
  chmod a+rx "$folder" "$cluster"
  if runuser -u nobody -- test -w "$cluster/ss1_backup"; then
    check "root makes an index anew" "$bin/understudy-ss" --rebuild-index --data "$cluster/ss1_backup"
    check "for the folder's owner" test -z "$(find "$cluster/ss1_backup" ! -user nobody)"
    chmod 711 "$cluster"
    setpriv --reuid=nobody --regid=nogroup --clear-groups "$bin/understudy-ss" --name ss1_backup --data "$cluster/ss1_backup" \
      --nm "$(cat "$cluster/nm1/address")" >/dev/null 2>&1 &
    disown
    check "who starts the server without reading the folder above" until_true 30 in_sync ss1_backup
    end_by TERM ss1_backup
    check "also where that one cannot get" "$bin/understudy-ss" --rebuild-index --data "$cluster/ss1_backup"
  fi
else
  skip "a private folder: it needs root"
fi
if command -v systemd-analyze >/dev/null; then
  check "the units are made" units
  check "systemd takes them" verified
else
  skip "systemd-analyze: it is not here"
fi
check "bash completes a command" offers HISTORY HIS
check "in small letters too" offers purge pur
check "and its options" offers '--version --range' READ --
check "and local files" offers README.md PUT READ
for shell in zsh fish; do
  if command -v $shell >/dev/null; then
    "$bin/understudy" completion $shell >"$folder/completion.$shell"
    check "$shell takes its completion" $shell -n "$folder/completion.$shell"
  else
    skip "$shell: it is not here"
  fi
done
finish
