#!/bin/sh
# Installs Prism into `target`, for tests that compare the requests to cloud providers with the published definitions, and
# prints the path of the program. If it is already installed, this only prints the path.
set -eu

version=5.16.0
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/prism-$version
program=$home/node_modules/.bin/prism

if [ ! -e "$home/.complete" ]; then
    mkdir -p "$here/target/oracles"
    exec 9>"$here/target/oracles/prism.lock"
    flock 9
    if [ ! -e "$home/.complete" ]; then
        rm -rf "$home"
        mkdir "$home"
        npm install --prefix "$home" --no-audit --no-fund --loglevel=error "@stoplight/prism-cli@$version" >&2
        "$program" --version >/dev/null
        : >"$home/.complete"
    fi
fi
echo "$program"
