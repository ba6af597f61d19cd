#!/bin/sh
# Installs Docker Compose into `target` with micromamba, and prints the path of the program. If it is already
# installed, this only prints the path.
set -eu

home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/compose
[ -x "$home/bin/docker-compose" ] || micromamba create --quiet --yes --prefix "$home" --channel conda-forge docker-compose >&2
echo "$home/bin/docker-compose"
