#!/bin/sh
# Downloads Debian's pebble, the ACME server for tests, and prints the folder with its programs. If it is already there,
# this only prints the folder.
set -eu

home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/pebble

if [ ! -x "$home/usr/bin/pebble" ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    # If the package lists are missing or outdated, they are downloaded first.
    (cd "$work" && { apt-get download -qq pebble 2>/dev/null || { apt-get update -qq && apt-get download -qq pebble; }; }) >&2
    mkdir -p "$home"
    dpkg-deb -x "$work"/pebble_*.deb "$home"
fi
echo "$home/usr/bin"
