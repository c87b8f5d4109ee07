#!/usr/bin/env bash
# A storage server with its own data is not locked out, with real processes: not by a token that has become old, not by a copy of
# the name node's folder that lacks its key, and not for good by a copy of its own folder that has an older one.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/by_hand.sh"
halves=(ss1 ss1_backup)
understudy() { "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" "$@"; }
start_nm() { start nm1 "$nm" --data "$cluster/nm1" --listen "$at" --certificate-lifetime 3s; }
start_halves() { for half in "${halves[@]}"; do start_ss "$half" "$@"; done; }
renewals() { grep -c 'has a certificate' "$cluster/$1/log"; }
renews() { # SERVER TIMES
  local server=$1 wanted=$(($(renewals "$1") + $2))
  until_true 30 eval '[ "$(renewals "$server")" -ge $wanted ]'
}
put_back() { rm -r "${cluster:?}/$1" && cp -a "$folder/$2" "$cluster/$1"; }
rotate() { understudy ROTATEAUTHORITY && until_true 20 understudy ROTATEAUTHORITY --finish; }

at=127.0.0.1:0
start_nm
start other "$nm" --data "$cluster/other" --listen 127.0.0.1:0
until_true 30 test -s "$cluster/nm1/address" -a -s "$cluster/nm1/join-token" -a -s "$cluster/other/address"
at=$(cat "$cluster/nm1/address")
export UNDERSTUDY_PASSWORD=$(cut -d' ' -f2 "$cluster/nm1/admin-credentials")
cp "$cluster/nm1/join-token" "$folder/first-token"
at=$(cat "$cluster/other/address"),$at start_halves --join-token "$folder/first-token"
check 'a pair joins, although the first name node has another authority' until_true 30 both_in_sync
end_by TERM other
check 'a file' eval 'echo one | understudy PUT - /one && understudy WAIT'

# ---- A service is started with its first token for ever.
check 'a new authority' rotate
check 'and the old one is forgotten' eval 'renews ss1 2 && renews ss1_backup 1'
end_by KILL ss1_backup
until_true 30 eval '! both_in_sync'
start_ss ss1_backup --join-token "$folder/first-token"
check 'a server starts with the token of the old one' until_true 30 both_in_sync
end_by KILL nm1 "${halves[@]}"
rm "$cluster/ss1/address"
start_halves --join-token "$folder/first-token"
check 'also before the name node' until_true 30 test -s "$cluster/ss1/address"
start_nm
check 'which then takes it' until_true 30 both_in_sync

# ---- A renewal that the disk did not take, and an authority that ends without that server.
until_true 10 mkdir "$cluster/ss1_backup/server.pem.new"
check 'a further authority' understudy ROTATEAUTHORITY
check 'is not saved' until_true 20 grep -q 'renewing the certificate.*server.pem.new' "$cluster/ss1_backup/log"
check 'and counts all the same' eval 'renews ss1 2 && understudy ROTATEAUTHORITY --finish --force'
end_by KILL ss1_backup
until_true 30 eval '! both_in_sync'
rmdir "$cluster/ss1_backup/server.pem.new"
start_ss ss1_backup --join-token "$cluster/nm1/join-token"
check 'the server joins anew with the key on its disk' until_true 30 both_in_sync

# ---- Copies of the name node's folder from just before a renewal. Of the last second the servers may not have been told.
for half in "${halves[@]}"; do cp "$cluster/$half/name-node-log" "$folder/mark-$half"; done
check 'a BACKUP' understudy BACKUP "$folder/backup"
check 'and a renewal' renews ss1 1
end_by KILL nm1 "${halves[@]}"
for half in "${halves[@]}"; do cp "$folder/mark-$half" "$cluster/$half/name-node-log"; done
put_back nm1 backup
start_nm
start_halves
check 'the newer key counts' until_true 30 both_in_sync

check 'the log has both keys' eval 'renews ss1 1 && renews ss1_backup 1'
end_by TERM nm1
cp -a "$cluster/nm1" "$folder/plain"
until_true 20 eval '"$cli" inspect "$cluster/ss1/server.pem" | grep -q "ss1, .*, expired "'
start_nm
check 'a renewal right after a start' renews ss1 1
end_by KILL nm1
put_back nm1 plain
start_nm
check 'it counts with a plain copy too' eval 'renews ss1 1 && until_true 30 both_in_sync'

# ---- Both halves go back to copies from more than two keys ago.
end_by TERM "${halves[@]}"
for half in "${halves[@]}"; do cp -a "$cluster/$half" "$folder/old-$half"; done
start_halves
check 'newer keys' eval 'renews ss1 2 && renews ss1_backup 2'
end_by KILL "${halves[@]}"
for half in "${halves[@]}"; do put_back "$half" "old-$half"; done
ss1=("$ss" --name ss1 --data "$cluster/ss1" --nm "$at")
refused 'an older copy is told the way' 1 '^error: DENIED: ss1: .*older copy.*JOINTOKEN --for ss1' "${ss1[@]}"
refused 'a token for nobody' 1 '^error: NOT_FOUND: ss9: no such server' "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" JOINTOKEN --for ss9
for half in "${halves[@]}"; do
  rm "$cluster/$half/server.pem"
  understudy JOINTOKEN --for "$half" >"$folder/for-$half"
done
refused 'an ordinary token is of no use' 1 '^error: UNAUTHENTICATED: ss1 has a key already' "${ss1[@]}" --join-token "$cluster/nm1/join-token"
refused "nor is another server's" 1 '^error: UNAUTHENTICATED: ss1 has a key already' "${ss1[@]}" --join-token "$folder/for-ss1_backup"
for half in "${halves[@]}"; do start_ss "$half" --join-token "$folder/for-$half"; done
check 'with their own both come' until_true 30 eval 'both_in_sync || { understudy PROMOTE ss1 --force; false; }'
check 'with the file' [ "$(understudy READ /one)" = one ]
refused 'such a token serves once' 1 '^error: UNAUTHENTICATED: ss1 has a key already' "$ss" --name ss1 --data "$folder/e1" --nm "$at" --join-token "$folder/for-ss1"
token=$(understudy JOINTOKEN --for ss1)
IFS=: read -r _ _ id secret _ <<<"$token"
refused 'a secret is no id' 1 '^error: NOT_FOUND: no such join token' "$cli" --nm "$at" --ca "$cluster/nm1/ca.pem" REVOKETOKEN "$secret"
check 'a token can be revoked by its text' understudy REVOKETOKEN "$token"
check 'the audit trail has its id' until_true 10 grep -q "REVOKE_TOKEN .*token_id=$id: done" "$cluster/nm1/audit"
check 'and no part of the secret' eval 'grep -qF -e "${secret:0:12}" -e "${secret: -12}" "$cluster/nm1/audit" "$cluster/nm1/log"; [ $? = 1 ]'
finish
