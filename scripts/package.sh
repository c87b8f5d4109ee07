#!/usr/bin/env bash
# Debian packages of the programs in $BIN, into $1: `make package`. debhelper makes them; it is installed if it is missing.
#
# DEBFULLNAME, DEBEMAIL: who builds them; by default who made the last commit.
# CONTAINED: a file of each library that the client contains.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
target=$1
bin=${BIN:-bin}

command -v dh_builddeb >/dev/null || PACKAGES=debhelper scripts/deps.sh
work=$target/work
rm -rf "$target"
mkdir -p "$work"/{bin,man,prometheus,systemd,completion/{bash,zsh,fish}}

cp "$bin"/understudy{,-nm,-ss} "$work/bin/"
"$bin/understudy" manual >"$work/man/understudy.1"
for server in nm ss; do "$bin/understudy-$server" --manual >"$work/man/understudy-$server.8"; done
"$bin/understudy" completion bash >"$work/completion/bash/understudy"
"$bin/understudy" completion zsh >"$work/completion/zsh/_understudy"
"$bin/understudy" completion fish >"$work/completion/fish/understudy.fish"
cp packaging/prometheus/understudy.rules.yml "$work/prometheus/"
cp -r packaging/debian docs README.md CHANGELOG.md "$work/"

# A later commit is a newer package. Without git it is the release.
version=$("$bin/understudy" --version | cut -d' ' -f2)
seconds=$(git log -1 --format=%ct 2>/dev/null || date +%s)
git rev-parse -q --verify HEAD >/dev/null 2>&1 && version+=+$(date -u -d "@$seconds" +%Y%m%d.%H%M%S)
export SOURCE_DATE_EPOCH=$seconds
maintainer="${DEBFULLNAME:-$(git log -1 --format=%an 2>/dev/null || id -un)} <${DEBEMAIL:-$(git log -1 --format=%ae 2>/dev/null || echo "$(id -un)@$(uname -n)")}>"
sed -i "s|@MAINTAINER@|$maintainer|" "$work/debian/control"
# The libraries that the client contains, each with its terms.
contained=$(for file in ${CONTAINED:-}; do dpkg-query -S "$(realpath "$file")"; done | cut -d: -f1 | sort -u)
sources=$(for package in $contained; do dpkg-query -W -f '${source:Package} (= ${source:Version})\n' "$package"; done | sort -u)
sed -i "s|@CONTAINED@|${sources//$'\n'/, }|" "$work/debian/control"
{
  cat packaging/debian/copyright
  for package in $contained; do
    printf '\nFiles: %s\nCopyright: its authors\nLicense: %s\n The client contains parts of this library, under these terms.\n .\n' "$package" "$package"
    sed 's/^[[:space:]]*$/./; s/^/ /' "/usr/share/doc/$package/copyright"
  done
} >"$work/debian/understudy.copyright"
for unit in packaging/systemd/*.service; do
  sed -e '/^@COMMON@$/{r packaging/systemd/common' -e 'd}' "$unit" >"$work/systemd/${unit##*/}"
done
printf 'understudy (%s) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' \
  "$version" "$maintainer" "$(date -u -R -d "@$seconds")" >"$work/debian/changelog"

if ! said=$(cd "$work" && DEB_BUILD_OPTIONS='noautodbgsym nocheck' debian/rules binary 2>&1); then
  printf '%s\n' "$said" | tail -n 30 >&2
  exit 1
fi
rm -rf "$work"
ls "$target"/*.deb
