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

# ---- A single command says why it waits, but only to a terminal.
mkdir tree
for name in a b c; do head -c 2M big >"tree/$name"; done
script -qfec "$bin/understudy --data $cluster --timeout 4s PUT -r tree /tree" screen </dev/null >/dev/null 2>&1 &
terminal=$!
understudy --timeout 4s PUT -r tree /unwatched 2>errors
wait $terminal
check 'a terminal is told what a command waits for' shown 'waiting: '
check 'of each reason once' eval '[ -z "$(sed -n "s/.*waiting: //p" screen | sed "s,^/tree/.: ,," | sort | uniq -d)" ]'
check 'a log file is not told' eval 'grep -q UNAVAILABLE errors && ! grep waiting: errors'

# ---- ^C on a script's terminal.
cat >nightly <<END
"$bin/understudy" --data "$cluster" GET /big copy
touch went-on
END
rm screen
# This drill's background would hand down that SIGINT is ignored.
env --default-signal=INT script -qfec "exec bash nightly" screen <input >/dev/null 2>&1 &
terminal=$!
exec 9>input
check 'a script has begun a download' until_true 20 has_part
printf '\003' >&9
check '^C ends the script' until_true 20 ended $terminal
check 'before its next line' [ ! -e went-on ]
check 'with nothing left of the download' has_no_part
exec 9>&-
kill -CONT "$(pid_of ss1)" "$(pid_of ss1_backup)"

# ---- The terminal's modes. It outlives the shell, as in a login.
rm screen
TERM=dumb XDG_STATE_HOME=$folder script -qfec "tty >tty; $bin/understudy --data $cluster; exec cat" screen <input >/dev/null 2>&1 &
terminal=$!
exec 9>input
holds() { [ "$(understudy READ "$1")" = "$2" ]; }
has_mode() { stty -a -F "$(<tty)" | tr ' ' '\n' | grep -qx -- "$1"; }
check 'the prompt takes keys one by one' until_true 20 has_mode -icanon
login=$(pgrep -P $terminal)
client=$(pgrep -P "$login")
printf 'ADDUSER bob\n' >&9
check 'a password is asked for' until_true 20 shown assword
check 'and not shown' has_mode -echo
kill -INT "$client"
check '^C ends the question' until_true 20 shown interrupted
printf 'CREATE /pasted\nCREATEFOLDER /next\n' >&9
check 'and the next line arrives whole' until_true 20 shown 'created folder /next'
until_true 20 has_mode -icanon
printf 'APPEND /pasted "a\tb"\n' >&9
check 'a tab that is pasted stays' until_true 20 holds /pasted $'a\tb'
until_true 20 has_mode -icanon
printf 'LOGIN bob hunter2\n' >&9
check 'a password on the line is refused' until_true 20 shown 'fewer arguments'
until_true 20 has_mode -icanon
kill -TERM "$client"
until_true 20 ended "$client"
check 'the history outlasts a signal' grep -q pasted "$folder/understudy/history"
check 'without that password' eval '! grep hunter2 "$folder/understudy/history"'
check 'SIGTERM at the prompt leaves the echo on' has_mode echo
kill -TERM "$login"
exec 9>&-
wait $terminal

# ---- The first password is asked for before anything else has begun.
rm screen tty
env -u UNDERSTUDY_PASSWORD --default-signal=INT script -qfec "trap : INT; tty >tty; $bin/understudy --data $cluster --user carol VIEW; echo status \$?; exec cat" screen <input >/dev/null 2>&1 &
terminal=$!
exec 9>input
check 'the first password is not shown' eval 'until_true 20 shown "Password of carol" && has_mode -echo'
printf '\003' >&9
check '^C there ends the program' until_true 20 shown 'status 130'
check 'and leaves the echo on' has_mode echo
kill -TERM "$(pgrep -P $terminal)"
exec 9>&-
wait $terminal

# ---- A server that still waits to join, or whose disk is full, has written no pid.
unnoted=$(pid_of nm1)
mv "$cluster/nm1/pid" "$folder/pid"
check 'down stops a server without a pid file' eval 'understudy down && until_true 10 ended "$unnoted"'

# ---- Under an emulator a process is not its program. The loader stands in for one.
loader=$(ldd "$bin/understudy-nm" | awk '$1 ~ /^\/.*\/ld-/ { print $1 }')
"$loader" "$bin/understudy-nm" --data "$cluster/nm1" --listen 127.0.0.1:0 2>/dev/null &
emulated=$!
check 'a server starts by way of another program' until_true 20 grep -qsx $emulated "$cluster/nm1/pid"
check 'down stops it too' eval 'understudy down && until_true 10 ended $emulated'
finish
