# For scripts that measure under other conditions than this machine's. It needs $folder of scripts/drill.sh.
# SYNC_US: every sync takes so many microseconds (bench/syncs/slow_sync.cc), on a disk for each process, or with ONE_DISK=1 on one for all.
# BUSY: so many other processes compute all the time. They end with the script. Linux may share the processors out by
# session, so each has its own, as a service would.
if [ -n "${SYNC_US:-}" ]; then
  clang++-19 -std=c++23 -O2 -shared -fPIC -o "$folder/slow_sync.so" "$(dirname "${BASH_SOURCE[0]}")/syncs/slow_sync.cc"
  export LD_PRELOAD=$folder/slow_sync.so SYNC_DISK=${ONE_DISK:+$folder/disk}
fi
for ((busy = 0; busy < ${BUSY:-0}; busy++)); do
  setsid bash -c "while kill -0 $$; do :; done" >/dev/null 2>&1 &
  disown
done
