#!/bin/sh
# Installs npm's mesos-framework into `target`, unless it is there, and prints its folder.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/mesos-framework-0.5.3

mkdir -p "$here/target/oracles"
# Tests may run this script at the same time.
exec 9>"$home.lock"
flock 9
if [ ! -e "$home/.complete" ]; then
    rm -rf "$home"
    mkdir "$home"
    cd "$home"
    npm install --prefix . --ignore-scripts --no-audit --no-fund --loglevel=error mesos-framework@0.5.3
    : >.complete
fi >&2
echo "$home/node_modules/mesos-framework"
