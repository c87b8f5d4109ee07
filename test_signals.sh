#!/usr/bin/env bash
# The client under signals: it ends also when it hangs, leaves nothing behind, and the shell outlives ^C.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
cd "$folder" || exit 1
head -c 20M /dev/urandom >big
check 'a cluster starts' understudy up
check 'a big file' understudy PUT big /big

# ---- An upload that is interrupted, and whose pipe ends with it.
mkfifo input output
"$bin/understudy" --data "$cluster" PUT - /stopped <input &
client=$!
exec 9>input
cat big >&9
kill -TERM $client
exec 9>&-
wait $client
check 'an interrupted PUT says so by its status' [ "$?" = 143 ]
check 'and leaves no name' [ "$(understudy EXPLAIN /stopped 2>&1 | cut -d: -f2)" = ' NOT_FOUND' ]

# ---- Nobody reads what it prints.
yes HELP | head -n 200 >commands
"$bin/understudy" --data "$cluster" <commands >output &
client=$!
exec 9<output
check 'a client hangs in a full pipe' until_true 20 grep -q pipe_write "/proc/$client/wchan"
kill -TERM $client
check 'and a signal ends it all the same' until_true 20 ended $client
exec 9<&-
wait $client 2>/dev/null
check 'by that signal' [ "$?" = 143 ]

# ---- At the prompt.
if ! script -qfec true /dev/null >/dev/null 2>&1 </dev/null; then
  skip 'no terminal can be made here: the prompt is not tried'
  finish
fi
shown() { grep -qF -- "$1" screen; }
has_name() { understudy CREATEFOLDER "$1/below" 2>&1 | grep NOT_FOLDER; }
has_part() { compgen -G '.understudy-*.part'; }
has_no_part() { ! has_part; }
TERM=dumb XDG_STATE_HOME=$folder script -qfec "exec $bin/understudy --data $cluster" screen <input >/dev/null 2>&1 &
terminal=$!
exec 9>input
check 'a shell has its prompt' until_true 20 shown 'TAB completes'
client=$(pgrep -P $terminal)

# Neither half answers, so it takes a second or two until the name of an upload is given up.
kill -STOP "$(pid_of ss1)" "$(pid_of ss1_backup)"
printf 'PUT big /slow\n' >&9
check 'an upload has begun' until_true 20 has_name /slow
kill -INT "$client"
check '^C is answered' until_true 20 shown interrupted
kill -INT "$client"
printf 'CREATEFOLDER /alive\n' >&9
check 'the shell outlives a second ^C' until_true 20 shown 'created folder /alive'

printf 'GET /big copy\n' >&9
check 'a download has begun' until_true 20 has_part
kill -TERM "$client"
check 'SIGTERM ends the shell' until_true 20 ended "$client"
check 'and nothing of the download stays' has_no_part
exec 9>&-
wait $terminal
finish
