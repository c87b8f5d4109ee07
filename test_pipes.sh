#!/usr/bin/env bash
# The client's standard streams: pipes that another program has made non-blocking, and outputs that take no more.
. "$(dirname "${BASH_SOURCE[0]}")/scripts/drill.sh"
cluster=$folder/cluster
cd "$folder" || exit 1
head -c 20M /dev/urandom >big
yes HELP | head -n 50 >commands
check 'a cluster starts' understudy up

# dd leaves the flag on the pipe. With its small blocks it is slower than the client.
after_unblocking() { dd "$1=nonblock" count=0 status=none && understudy "${@:2}"; }
slowly() { dd bs=128 status=none; }
puts_all() { slowly <big | after_unblocking iflag PUT - /big; }
reads_all() { after_unblocking oflag READ /big | slowly | cmp - big; }
prints_all() { understudy -q <commands >whole && after_unblocking oflag -q <commands | dd bs=1 status=none | cmp - whole; }
check 'PUT waits for a non-blocking pipe' puts_all
check 'so does READ' reads_all
check 'and so do lines of results' prints_all

said=$(understudy STATUS 2>&1 >/dev/full)
check 'results that find no room are a failure' [ "$?" = 1 ]
check 'with its cause' [ "$said" = 'error: NO_SPACE: standard output takes no more: No space left on device' ]
printf '%s\n' 'INFO /big' 'DELETE /big' | understudy -q >/dev/full 2>said
check 'a script says so too' grep 'standard output takes no more' said
check 'and ends there' understudy INFO /big
understudy --version >/dev/full 2>&1
check 'also without a cluster' [ "$?" = 1 ]
check 'a reader that has had enough gets no complaint' [ -z "$({ understudy -q <commands | head -n 1 >/dev/null; } 2>&1)" ]
reads_a_part() { understudy READ /big 2>said | head -c 1 >/dev/null; [ "${PIPESTATUS[0]}" = 1 ] && [ ! -s said ]; }
check 'nor from READ, whose status says that it did not give all' reads_a_part
follows_no_more() { timeout 60 "$bin/understudy" --data "$cluster" EVENTS --follow | head -n 1; [ "${PIPESTATUS[0]}" = 0 ]; }
understudy WAIT 2>/dev/null
check 'and EVENTS --follow ends with it, also if nothing happens' follows_no_more

# long COMMAND…: more than is kept in memory, then that command, then the rest.
long() { for n in 1 2 3 4 5; do echo $n && cat big; done && "$@" >&2 && cat big; }
outlasts() { long end_by KILL ss1 | understudy PUT --spool spool - /long && understudy READ /long | cmp - <(long true); }
mkdir spool
if [ "$(df -B1G --output=avail . | tail -n 1)" -ge 3 ]; then
  check 'a long pipe outlasts its server' outlasts
  check 'and leaves nothing behind' rmdir spool
else
  skip 'a long pipe: no room for a spool'
fi
if [ "$(stat -f -c %T /dev/shm)" = tmpfs ]; then
  long true | TMPDIR=/dev/shm understudy PUT - /long 2>said
  check 'a pipe goes on without a spool' [ "$?" = 0 ]
  check 'which is not to fill the memory' grep 'is in memory' said
fi
check 'a spool that is named has to be there' grep 'NOT_FOUND: --spool: missing' <(echo | understudy APPEND /big - --spool missing 2>&1)
check 'also before the -' grep 'NOT_FOUND: --spool: missing' <(echo | understudy APPEND /big --spool missing - 2>&1)
check 'a pipe with a name is pointed to PUT -' grep 'use PUT -' <(understudy PUT <(echo) /named 2>&1)
echo between | understudy PUT - /line 2>/dev/null
{ echo before && understudy GET /line /dev/stdout && echo after; } >>log
check 'GET to /dev/stdout replaces no file' [ "$(xargs <log)" = 'before between after' ]
check 'a comment behind a command deletes nothing' grep 'a line of its own; nothing was changed' <(echo 'DELETE --skip-missing /x #not /line' | understudy -q 2>&1)

mkdir many
touch many/a-name-that-is-long-enough-to-fill-a-pipe-soon-{1..6000}
check 'six pages of names' understudy PUT -r many /many
understudy VIEWFOLDER /many | head -n 1 >/dev/null
understudy down >/dev/null 2>&1
pages=$(grep -c 'LIST_FOLDER .*/many' "$cluster/nm1/audit")
check 'are not all fetched for such a reader' [ "$pages" -ge 1 -a "$pages" -le 4 ]
finish
