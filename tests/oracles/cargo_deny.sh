#!/bin/sh
# Prints the path of cargo-deny. If it is missing, this installs it into `target`: with micromamba, or else from source.
set -eu

command -v cargo-deny && exit
home=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles/cargo-deny
mkdir -p "$(dirname "$home")"
exec 9>"$home.lock"
flock 9
[ -x "$home/bin/cargo-deny" ] ||
    micromamba create --quiet --yes --prefix "$home" --channel conda-forge cargo-deny=0.19 >&2 ||
    env -u RUSTC_WORKSPACE_WRAPPER cargo install --locked --debug --root "$home" cargo-deny@^0.19 >&2
echo "$home/bin/cargo-deny"
