#!/bin/sh
# Installs Spark into `target`, unless it is there, and prints its folder. Its jars include a ZooKeeper server.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/spark-3.5.3

mkdir -p "$here/target/oracles"
# Tests may run this script at the same time.
exec 9>"$home.lock"
flock 9
if [ ! -e "$home/.complete" ]; then
    rm -rf "$home"
    mkdir "$home"
    cd "$home"
    "$here/tests/packages" install java
    python3 -m pip install --quiet --disable-pip-version-check --no-deps --no-compile --target . pyspark==3.5.3
    : >.complete
fi >&2
echo "$home/pyspark"
