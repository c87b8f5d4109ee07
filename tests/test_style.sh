#!/usr/bin/env bash
# clang-format, and clang-tidy with the few checks of .clang-tidy, for source and test files that are new. Those of
# before stand in tests/style_exempt.txt; a file that is moved takes its line there with it. FIX=1 formats them, and
# does nothing else.
#
# clang-tidy reads what differs from the upstream branch; with TIDY=all (CI, `make lint`), or without one, it reads all.
# What it let pass is not looked at again until its text changes, in any clone: PASSED has a file for each.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
export OUT=${OUT:-build/release} PASSED=${PASSED:-${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/understudy/style}
passed=0 failed=0
check() {
  local what=$1 said
  shift
  if said=$("$@" 2>&1); then
    passed=$((passed + 1))
    echo "ok $what"
  else
    failed=$((failed + 1))
    echo "not ok $what"
    printf '%s\n' "$said" | head -n 60
  fi
}

mkdir -p "$OUT/style/tests" "$PASSED"
find "$PASSED" -type f -mtime +60 -delete
find bench client common nm ss tests -name '*.cc' -o -name '*.h' | LC_ALL=C sort >"$OUT/style/all"
LC_ALL=C sort tests/style_exempt.txt >"$OUT/style/exempt"
LC_ALL=C comm -23 "$OUT/style/all" "$OUT/style/exempt" >"$OUT/style/new"

if [ "${TIDY:-}" = all ] || ! { git diff --name-only '@{upstream}' && git ls-files --others --exclude-standard; } >"$OUT/style/changed" 2>/dev/null; then
  cp "$OUT/style/new" "$OUT/style/changed"
fi

no_exempt_is_gone() {
  ! LC_ALL=C comm -13 "$OUT/style/all" "$OUT/style/exempt" | grep .
}
formatted() { xargs -r -n 32 -P "$(nproc)" clang-format-19 "$@" <"$OUT/style/new"; }

# Most of clang-tidy's time goes into what a file includes, so several sources of a folder go together.
groups() {
  grep '\.cc$' "$OUT/style/new" | awk '
    { folder = $0; sub("/[^/]*$", "", folder) }
    folder != last { count = 0 }
    NR > 1 { printf "%s", count++ % (folder == "tests" ? 16 : 8) ? " " : "\n" }
    NR == 1 { count = 1 }
    { printf "%s", $0; last = folder }
    END { print "" }'
}
# Tests are programs of their own, and may use the same names: a copy of each has them in a namespace of its own.
set_apart() {
  [[ $1 == tests/test_* ]] || { echo "$1"; return; }
  sed "s/^namespace {/namespace $(basename "$1" .cc) {/" "$1" >"$OUT/style/$1"
  echo "$OUT/style/$1"
}
# With them their folder's headers. Those that do not compile together are looked at one by one. FLAGS: the compiler's.
tidy_group() {
  local headers names unit pch key said source
  headers=$(grep "^${1%/*}/[^/]*\.h$" "$OUT/style/new")
  grep -qFxf "$OUT/style/changed" <(printf '%s\n' "$@" $headers) || return 0
  key=$PASSED/$(sha256sum .clang-tidy "$@" $headers | sha256sum | cut -c1-32)
  [ ! -e "$key" ] || return 0
  unit=$OUT/style/${1//\//-}
  pch=$OUT/shared-${1%%/*}.pch
  [ -e "$pch" ] && [[ $1 != tests/*/* ]] || pch=$OUT/precompiled.pch
  for source; do printf '#include "%s"\n' "$(set_apart "$source")"; done >"$unit"
  names=$(printf ',{"name":"%s"}' "$@" $headers)
  if said=$(clang-tidy-19 --quiet --header-filter=. --line-filter="[${names#,}]" "$unit" -- -include-pch "$pch" $FLAGS 2>&1); then
    touch "$key"
  elif [ $# -gt 1 ] && [[ $said == *clang-diagnostic-error* ]]; then
    for source; do tidy_group "$source" || said=; done
    [ "$said" ] && touch "$key"
  else
    printf '%s\n' "$said" | grep -v 'warnings\? generated'
    return 1
  fi
}
export -f set_apart tidy_group
tidy() {
  FLAGS="-isystem /usr/share/include/llhttp $(sed -n 2p "$OUT/flags" | cut -d' ' -f2-)"
  export FLAGS
  groups | xargs -r -d '\n' -n 1 -P "$(nproc)" bash -c 'tidy_group $1' tidy
}

if [ -n "${FIX:-}" ]; then
  formatted -i
  exit
fi
check 'each file that is exempt is there' no_exempt_is_gone
check 'new files are formatted (FIX=1 tests/test_style.sh formats them)' formatted --dry-run --Werror --ferror-limit=1
check 'and pass the checks of .clang-tidy' tidy
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
