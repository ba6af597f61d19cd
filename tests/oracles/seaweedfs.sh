#!/bin/sh
# Installs SeaweedFS, a server for S3, into `target` with micromamba, and prints the path of the program. If it is already
# installed, this only prints the path.
set -eu

home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/seaweedfs
[ -x "$home/bin/weed" ] || micromamba create --quiet --yes --prefix "$home" --channel conda-forge seaweedfs >&2
echo "$home/bin/weed"
