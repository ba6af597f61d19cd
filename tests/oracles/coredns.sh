#!/bin/sh
# Installs CoreDNS into `target` with micromamba, for `benches/run dns`, and prints the path of the program. If it is
# already installed, this only prints the path.
set -eu

home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/coredns
[ -x "$home/bin/coredns" ] || micromamba create --quiet --yes --prefix "$home" --channel conda-forge coredns >&2
echo "$home/bin/coredns"
