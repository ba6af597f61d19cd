#!/bin/sh
# Downloads Debian's Prometheus, Alertmanager and age, and prints the folder with their programs. If it is already there,
# this only prints the folder.
set -eu

home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/monitoring
packages='prometheus prometheus-alertmanager age'
mkdir -p "$home"
exec 9>"$home.lock"
flock 9
if [ ! -x "$home/usr/bin/promtool" ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    # shellcheck disable=SC2086
    { apt-get download -qq $packages 2>/dev/null || { apt-get update -qq && apt-get download -qq $packages; }; } >&2
    # It is a package of its own since Debian 13.
    apt-get download -qq promtool >/dev/null 2>&1 || true
    for package in *.deb; do dpkg-deb -x "$package" "$home"; done
fi
echo "$home/usr/bin"
