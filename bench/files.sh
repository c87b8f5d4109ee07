# Files to measure with, and the time that a command takes. Sourced.

# make_tree FOLDER FILES SIZE: 50 in a folder, ten folders in one.
make_tree() {
  local i to
  for ((i = 0; i * 50 < $2; i++)); do
    to=$1/d$((i / 10))/e$i
    mkdir -p "$to"
    head -c $((50 * $3)) /dev/urandom | split -a 2 -d -b "$3" - "$to/f"
  done
}
milliseconds() { # COMMAND…
  local began=${EPOCHREALTIME/[.,]/}
  "$@" >&2
  echo $(((${EPOCHREALTIME/[.,]/} - began) / 1000))
}
median() { sort -n | awk '{ all[NR] = $1 } END { print all[int((NR + 1) / 2)] }'; }
print_medians() { # OP STEP…: of the times in $folder/STEP.ours and .baseline
  local step
  for step in "${@:2}"; do
    awk -v op="$1" -v step="$step" -v ours="$(median <"$folder/$step.ours")" -v baseline="$(median <"$folder/$step.baseline")" 'BEGIN {
      printf "{\"op\":\"%s\",\"step\":\"%s\",\"ours_ms\":%d,\"baseline_ms\":%d,\"ratio\":%.2f}\n", op, step, ours, baseline, ours / (baseline ? baseline : 1) }'
  done
}
