#!/usr/bin/env bash
# `understudy up` on a cluster that is not as it left it, and what BACKUP and `inspect` make of such a folder.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
export XDG_CONFIG_HOME=$folder/config

says() { [[ $("${@:2}" 2>&1 | tee /dev/stderr) == *$1* ]]; } # PATTERN COMMAND…
fails_with() { ! "${@:2}" >"$folder/said" 2>&1 && says "$1" cat "$folder/said"; }
hides() { "$bin/understudy" inspect "$2" >"$folder/said" 2>&1 && ! grep -F -- "$1" "$folder/said"; } # SECRET FILE
voting() { [ "$(understudy --json NAMENODES | grep -c '"votes":true')" = "$1" ]; }

cluster=$folder/one
check 'a cluster starts under a lock' flock "$folder/lock" "$bin/understudy" up --data "$cluster"
check 'which no server keeps' flock -n "$folder/lock" true
check 'a file is on both halves' eval 'understudy PUT README.md /file && understudy WAIT 30'

check "inspect hides admin's password" hides "$(cut -d' ' -f2 "$cluster/nm1/admin-credentials")" "$cluster/nm1/admin-credentials"
check "a session's token" hides "$(cut -d' ' -f3 "$cluster/credentials")" "$cluster/credentials"
{ printf '\xef\xbb\xbf\r\n'; cat "$cluster/nm1/authority.pem"; } >"$folder/saved"
check 'and a key that an editor has saved' hides "$(sed -n 2p "$cluster/nm1/authority.pem")" "$folder/saved"

mv "$cluster/nm1/authority.pem" "$folder/authority"
check 'a BACKUP is made without the file of the authority' understudy BACKUP "$folder/copy"
check 'and has the authority' cmp "$folder/authority" "$folder/copy/authority.pem"
mv "$folder/authority" "$cluster/nm1/authority.pem"
ln -s copy "$folder/next.nm1.part"
check 'a link in the place of an unfinished copy is named' fails_with 'is in the way' understudy BACKUP "$folder/next"
check 'and not followed' test -s "$folder/copy/catalogue.db"

understudy -q down
mv "$cluster/ss1/server.pem" "$folder/certificate"
echo junk >"$cluster/ss1/server.pem"
check 'a half that cannot start is named' fails_with 'ss1 ended at once*started nm1, ss1_backup' understudy up
check 'and the other one takes over' until_true 30 understudy --timeout 1s PUT README.md /file
mv "$folder/certificate" "$cluster/ss1/server.pem"

check 'options for new name nodes are told to count there only' says 'nm1 runs already' understudy up --name-nodes 3 --retain-deleted 2d
check 'and are kept' grep -x retain-deleted=2d "$cluster/name-node-options"
check 'three vote' until_true 30 voting 3
end_by KILL nm1
check 'the same if the first one is started' says 'nm2, nm3 run already' understudy up --retain-deleted 3d

listen=(--listen "$(cat "$cluster/nm1/address")") # Its own address is no new option.
for broken in nm1 nm2; do
  understudy -q down
  mv "$cluster/$broken/authority.pem" "$folder/authority"
  echo junk >"$cluster/$broken/authority.pem"
  check "$broken cannot start" fails_with "$broken ended at once*nm3, ss1, ss1_backup" understudy up "${listen[@]}"
  listen=()
  check 'and the others serve' until_true 30 understudy --timeout 1s PUT README.md /file
  mv "$folder/authority" "$cluster/$broken/authority.pem"
done
understudy -q down

check 'an option with which nm1 does not start' fails_with 'nm1 ended at once' understudy up --listen 127.0.0.1:99999 --retain-deleted 4d
check 'starts nothing else' test ! -e "$cluster/nm2/pid"
check 'and is not kept' grep -x retain-deleted=3d "$cluster/name-node-options"

mv "$cluster/nm1" "$folder/other-disk" && ln -s ../other-disk "$cluster/nm1"
check 'all start' understudy up
check 'nm1 makes a copy in its own folder' until_true 30 eval 'understudy NAMENODES --lead nm1 && understudy BACKUP && ls "$cluster"/nm1/backups/*/catalogue.db'
pid=$(pid_of nm1)
echo earlier >"$cluster/nm1/audit.1"
check 'it is taken out' until_true 30 eval 'understudy NAMENODES --lead nm2 && understudy NAMENODES --remove nm1'
check 'and ends' until_true 30 ended "$pid"
touch "$cluster/nm1/notes"
check "no new one begins beside somebody's files" fails_with 'notes is no name node' understudy up
check 'and nothing is removed' ls "$cluster"/nm1/{notes,catalogue.db}
rm "$cluster/nm1/notes"
check 'a new one takes its place' eval 'understudy up && until_true 30 voting 3'
check 'on the same disk' test -L "$cluster/nm1"
check 'beside its copies and its audit trail' ls "$cluster"/nm1/backups/*/catalogue.db "$cluster/nm1/audit.1"

check 'nm2 leads' until_true 30 understudy NAMENODES --lead nm2
# No name server is asked for such a name.
"$bin/understudy-nm" --data "$folder/fourth" --listen 127.0.0.1:0 --join "no..host:1,$(cat "$cluster/nm2/address")" \
  --join-token "$cluster/nm2/name-node-token" >/dev/null 2>&1 &
disown
check 'a name node joins past one whose host nobody knows' until_true 30 voting 4
finish
