#!/usr/bin/env bash
# Certificates with real processes: a cluster by hand, joining, names that belong to keys, plaintext where TLS is meant and
# the reverse, renewal and a new authority under running servers.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/by_hand.sh"

start nm1 "$nm" --data "$cluster/nm1" --listen 127.0.0.1:0 --certificate-lifetime 6s
until_true 30 test -s "$cluster/nm1/address"
at=$(cat "$cluster/nm1/address")
export UNDERSTUDY_PASSWORD=$(cut -d' ' -f2 "$cluster/nm1/admin-credentials")
check 'the authority is readable by its owner only' [ "$(stat -c %a "$cluster/nm1/authority.pem" "$cluster/nm1/join-token" | tr '\n' ' ')" = '600 600 ' ]
refused 'a server without certificate and token' 1 '^error: UNAUTHENTICATED: ss1 has no certificate yet; give --join-token' "$ss" --name ss1 --data "$folder/e1" --nm "$at"
echo nonsense >"$folder/nonsense"
refused 'a token that is none' 1 '^error: INVALID: .*not a join token' "$ss" --name ss1 --data "$folder/e2" --nm "$at" --join-token "$folder/nonsense"
sed 's/join:1:....../join:1:000000/' "$cluster/nm1/join-token" >"$folder/forged"
refused 'a forged token' 1 '^error: UNAUTHENTICATED: the join token' "$ss" --name ss1 --data "$folder/e3" --nm "$at" --join-token "$folder/forged"
start_ss ss1 --join-token "$cluster/nm1/join-token"
# No name server is asked for such a name.
refused 'a name node whose host nobody knows' 1 '^error: INVALID: cannot connect to no..host' "$ss" --name ss1_backup --data "$folder/e5" --nm no..host:1 --join-token "$cluster/nm1/join-token"
at=no..host:1,$at start_ss ss1_backup --join-token "$cluster/nm1/join-token"
check 'a pair joins by token, also past such a one' until_true 30 both_in_sync
understudy() { "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" "$@"; }
check "a server's key is readable by its owner only" [ "$(stat -c %a "$cluster/ss1/server.pem")" = 600 ]
refused 'a name that has a key' 1 '^error: UNAUTHENTICATED: ss1 has a key already' "$ss" --name ss1 --data "$folder/e4" --nm "$at" --join-token "$cluster/nm1/join-token"
start other "$nm" --data "$cluster/other" --listen 127.0.0.1:0
until_true 30 test -s "$cluster/other/join-token" -a -s "$cluster/other/address"
end_by TERM ss1_backup
cp "$cluster/ss1_backup/server.pem" "$folder/own.pem"
refused "another cluster's token" 1 '^error: INVALID: this is cluster' "$ss" --name ss1_backup --data "$cluster/ss1_backup" \
  --nm "$(cat "$cluster/other/address")" --join-token "$cluster/other/join-token"
check 'leaves a server its certificate' cmp "$cluster/ss1_backup/server.pem" "$folder/own.pem"
end_by TERM other
start_ss ss1_backup --join-token "$folder/nonsense"
check 'with which it returns, whatever its token has become' until_true 30 both_in_sync
check 'no secret in a log' [ -z "$(grep -rlF "$(cut -d: -f4 "$cluster/nm1/join-token")" "$cluster"/*/log "$folder"/output.*)" ]

# ---- Clients.
unset UNDERSTUDY_CA
check 'a client with the file' understudy STATUS
fingerprint=$(understudy AUTHORITY | grep -o 'sha256:[0-9a-f]*')
check 'a client with the fingerprint' "$cli" --nm "$at" --ca "$fingerprint" STATUS
refused 'a client with nothing' 1 '^error: UNAUTHENTICATED: nothing tells that .* give --ca' "$cli" --nm "$at" STATUS
refused 'a client with another fingerprint' 1 "^error: UNAUTHENTICATED: .*not this cluster's" "$cli" --nm "$at" --ca "sha256:$(printf '0%.0s' {1..64})" STATUS
refused 'a plaintext client' 1 '^error: INVALID: .*TLS' "$cli" --insecure --nm "$at" STATUS
check 'trust on first use, when it is asked for' "$cli" --nm "$at" --trust-first STATUS
check 'is remembered' "$cli" --nm "$at" STATUS
# Another machine's, that sleeps through what comes.
check 'on another machine too' env XDG_CONFIG_HOME="$folder/asleep" "$cli" --nm "$at" --trust-first STATUS

# ---- A user's credentials with --nm: a first run with the password, a second one with what was kept, and no third.
secret=the-password-of-ann
ann() { env -u UNDERSTUDY_PASSWORD "$cli" --nm "$at" "$@"; }
is_ann() { [ "$(ann WHOAMI)" = ann ]; }
kept=$XDG_CONFIG_HOME/understudy/credentials
check 'a user is added' env UNDERSTUDY_NEW_PASSWORD=$secret "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" ADDUSER ann
check 'logs in' env UNDERSTUDY_PASSWORD=$secret "$cli" --nm "$at" LOGIN ann
check 'and is known the next time' is_ann
check 'by a file that is their own' [ "$(stat -c %a "$kept")" = 600 ]
mkdir -p "$folder/blocked/understudy/credentials.lock"
refused 'a log-in that cannot be saved is no success' 1 '^error: INVALID: the log-in is not kept' \
  env XDG_CONFIG_HOME="$folder/blocked" UNDERSTUDY_PASSWORD=$secret "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" LOGIN ann
chmod 644 "$kept"
check 'whose mode is mended' eval 'is_ann && [ "$(stat -c %a "$kept")" = 600 ]'
cp "$kept" "$folder/stolen"
check 'a file of theirs' eval 'echo three | ann PUT - /three'
check 'leaves' ann LOGOUT
refused 'is known no more' 1 '^error: UNAUTHENTICATED: ' env -u UNDERSTUDY_PASSWORD "$cli" --nm "$at" WHOAMI
cp "$folder/stolen" "$kept"
refused 'nor is who copied the file before' 1 '^error: UNAUTHENTICATED: .*ended' env -u UNDERSTUDY_PASSWORD "$cli" --nm "$at" WHOAMI
refused 'who owns something is not just removed' 1 '^error: CONFLICT: ann owns /three' "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" --user admin DELUSER ann
check 'but with an heir' understudy --user admin DELUSER ann --give-to admin
refused 'and does not come back' 1 '^error: UNAUTHENTICATED: wrong user or password' env UNDERSTUDY_PASSWORD=$secret "$cli" --nm "$at" LOGIN ann
rm -f "$kept"

# ---- The audit trail has it all, and no secret is anywhere.
audited() { until_true 30 grep -q "$2" "$cluster/$1/audit"; }
check 'audited: who logged in, who was refused' eval "audited nm1 ' LOGIN user=ann: done ' && audited nm1 ' LOGIN user=ann: UNAUTHENTICATED '"
check 'audited: a log-out and a removal' eval "audited nm1 'user=ann LOGOUT' && audited nm1 'user=admin REMOVE_USER .*name=ann .*: CONFLICT'"
check 'audited: a write at the storage server' audited ss1 'user=ann PUT .*: done version='
check 'audited: servers among themselves' eval "audited nm1 'server=ss1 REGISTER' && audited ss1 'server=nm1 SERVE' && audited ss1_backup 'server=nm1 APPLY'"
check 'no password and no token in a log or an error' eval '! grep -rlaF -e "$secret" -e "$UNDERSTUDY_PASSWORD" -e "$(cut -d" " -f3 "$folder/stolen")" "$cluster"/*/log "$cluster"/*/audit "$folder"/output.*'
# From a file, for what looks is a process too.
printf '%s\n' "$UNDERSTUDY_PASSWORD" "$(cut -d: -f4 "$cluster/nm1/join-token")" >"$folder/secrets"
check 'nor in the list of processes' eval '! cat /proc/[0-9]*/cmdline 2>/dev/null | tr "\0" "\n" | grep -qxF -f "$folder/secrets"'
refused '--insecure beyond this machine' 1 '^error: INVALID: .*--insecure is for this machine' "$cli" --insecure --nm "0.0.0.0:$(cut -d: -f2 "$cluster/nm1/address")" STATUS
refused 'a name node that listens to all without TLS' 2 '^error: INVALID: .*--insecure is for this machine' "$nm" --data "$folder/e5" --listen 0.0.0.0:0 --insecure

# ---- An insecure cluster, and who meets it.
unset UNDERSTUDY_PASSWORD
check 'an insecure cluster starts by name' "$cli" up --data "$folder/open" --insecure
open=$(cat "$folder/open/nm1/address")
check 'its client' "$cli" --insecure --data "$folder/open" STATUS
check 'it warns in the log' grep -q 'warn.*--insecure' "$folder/open/nm1/log"
refused 'a TLS client at its port' 1 '^error: INVALID: .*--insecure' "$cli" --nm "$open" --ca "$fingerprint" STATUS
check 'it stops' "$cli" down --data "$folder/open"
export UNDERSTUDY_PASSWORD=$(cut -d' ' -f2 "$cluster/nm1/admin-credentials")

# ---- Renewal, and a new authority, while files go in.
first=$(sha256sum <"$cluster/ss1/server.pem")
renewed() { [ "$(sha256sum <"$cluster/ss1/server.pem")" != "$first" ]; }
check 'a file' eval 'echo one | understudy PUT - /one'
check 'a certificate renews itself' until_true 20 renewed
# NAME OPTION…: a client that is connected to the name node before the first step, and dials a storage server after the second.
long_lived() {
  { echo WHOAMI && until_true 120 eval '[ -e "$folder/finished" ] || ended $$' && ! ended $$ && echo READ /one; } |
    "$cli" --nm "$at" "${@:2}" >"$folder/$1.said" 2>&1 &
  until_true 30 test -s "$folder/$1.said"
}
cp "$cluster/nm1/ca.pem" "$folder/both.pem"
long_lived by-file --ca "$folder/both.pem"
long_lived by-memory
check 'a new authority' understudy ROTATEAUTHORITY
check 'is an event' grep -q 'keys.*the new authority is' <(understudy EVENTS)
cp "$cluster/nm1/ca.pem" "$folder/both.pem"
check 'who trusted at first sight hears of it' "$cli" --nm "$at" STATUS
check 'who knows only the old one goes on' "$cli" --nm "$at" --ca "$fingerprint" STATUS
refused 'one at a time' 1 '^error: CONFLICT: ' "$cli" --nm "$at" --ca "$folder/both.pem" ROTATEAUTHORITY
check 'the old one ends when all servers are over' until_true 20 "$cli" --nm "$at" --ca "$folder/both.pem" ROTATEAUTHORITY --finish
refused 'it is believed no more' 1 '^error: UNAUTHENTICATED: ' "$cli" --nm "$at" --ca "$fingerprint" STATUS
check 'who trusted at first sight has followed' "$cli" --nm "$at" STATUS
refused 'who slept through it has to be told' 1 '^error: UNAUTHENTICATED: ' env XDG_CONFIG_HOME="$folder/asleep" "$cli" --nm "$at" STATUS
refused 'a wrong word changes nothing of that' 1 '^error: UNAUTHENTICATED: ' env XDG_CONFIG_HOME="$folder/asleep" "$cli" --nm "$at" --trust-first --ca "sha256:$(printf '0%.0s' {1..64})" STATUS
check 'the right one counts for a command' env XDG_CONFIG_HOME="$folder/asleep" "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" STATUS
check 'neither is remembered' grep -qx "$fingerprint" "$folder"/asleep/understudy/authorities/*
check 'with --trust-first it is needed once' env XDG_CONFIG_HOME="$folder/asleep" "$cli" --nm "$at" --trust-first --ca "$cluster/nm1/ca.pem" STATUS
check 'and no more' env XDG_CONFIG_HOME="$folder/asleep" "$cli" --nm "$at" STATUS
check 'both halves are there' until_true 30 both_in_sync
check 'and show the new authority alone' until_true 30 eval '[ "$(cat "$cluster"/ss1{,_backup}/server.pem | grep -c "BEGIN CERTIFICATE")" = 4 ]'
: >"$folder/finished"
for who in by-file by-memory; do check "a running client learns it $who" until_true 20 grep -qx one "$folder/$who.said"; done
check 'the file is' [ "$(understudy READ /one)" = one ]
check 'and another goes in' eval 'echo two | understudy PUT - /two'
check 'to both halves' understudy WAIT 20

# ---- A server that was away until its certificate expired, with nothing but its key.
end_by KILL ss1_backup
certificate_expired() { "$cli" inspect "$cluster/ss1_backup/server.pem" | grep -q 'ss1_backup, .*, expired '; }
check 'its certificate expires' until_true 20 certificate_expired
start_ss ss1_backup
check 'it comes back by its key' until_true 30 both_in_sync

# ---- A server that cannot keep what it is given, as on a full disk: a folder stands where it writes.
failed_renewals() { grep -c 'renewing the certificate' "$cluster/ss1_backup/log"; }
more_renewals_fail() {
  local wanted=$(($(failed_renewals) + $1))
  until_true 30 eval '[ "$(failed_renewals)" -ge $wanted ]'
}
until_true 10 mkdir "$cluster/ss1_backup/server.pem.new"
for try in first second; do
  check "three renewals fail, a $try time" more_renewals_fail 3
  end_by KILL ss1_backup
  until_true 30 eval '! both_in_sync'
  start_ss ss1_backup
  check 'the key on its disk still counts' until_true 30 both_in_sync
done
check 'an authority that it cannot take' understudy ROTATEAUTHORITY
check 'although it asks' more_renewals_fail 3
check 'the other half has it' until_true 20 eval '[ "$(understudy --json STATUS | grep -o "\"old_authority\":true" | wc -l)" = 1 ]'
refused 'the old one cannot end' 1 '^error: CONFLICT: ss1_backup has no certificate by the new' "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" ROTATEAUTHORITY --finish
rmdir "$cluster/ss1_backup/server.pem.new"
check 'until it could write' until_true 20 understudy ROTATEAUTHORITY --finish

# ---- The name node's folder is set back behind a further authority, and a server with a newer key comes late.
check 'a copy' understudy BACKUP "$folder/copy"
check 'a further authority' understudy ROTATEAUTHORITY
check 'and the end of the one before' until_true 20 understudy ROTATEAUTHORITY --finish
end_by KILL nm1 ss1_backup
mv "$cluster/nm1" "$folder/newer" && cp -a "$folder/copy" "$cluster/nm1" && cp "$folder/newer/authority.pem" "$cluster/nm1"
start nm1 "$nm" --data "$cluster/nm1" --listen "$at"
check 'the copy is made whole' until_true 40 eval 'understudy EVENTS | grep -q restored'
check 'the newer authority stays' cmp "$folder/newer/authority.pem" "$cluster/nm1/authority.pem"
start_ss ss1_backup
check 'the late server is taken' until_true 40 both_in_sync
check 'the log has that authority too' understudy ROTATEAUTHORITY

# ---- The same copy, and the newer authority is lost.
end_by KILL nm1 ss1 ss1_backup
rm -r "$cluster/nm1" && cp -a "$folder/copy" "$cluster/nm1"
start nm1 "$nm" --data "$cluster/nm1" --listen "$at"
check 'a token comes when no server does' until_true 30 test -s "$cluster/nm1/join-token"
start_ss ss1 --join-token "$cluster/nm1/join-token"
start_ss ss1_backup --join-token "$cluster/nm1/join-token"
check 'they join anew' until_true 40 both_in_sync
check 'with their files' [ "$(understudy READ /two)" = two ]
finish
