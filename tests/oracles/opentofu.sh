#!/bin/sh
# Installs OpenTofu into `target` with micromamba, and prints the path of the program. If it is already installed, this only
# prints the path.
set -eu

home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/opentofu
[ -x "$home/bin/tofu" ] || micromamba create --quiet --yes --prefix "$home" --channel conda-forge opentofu >&2
echo "$home/bin/tofu"
