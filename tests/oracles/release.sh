#!/bin/sh
# release.sh COMMIT: builds the static binary of a released commit into `target`, and prints its path. If it is already
# built, this only prints the path. It needs the commit in the repository, and Rust's musl target.
set -eu

commit=${1:?which release? c2e32be, 6e12f08e, 90fa4a5d or b3d44e54}
# The version that the binary prints.
case $commit in
c2e32be | 6e12f08e) version=0.1.0 ;;
90fa4a5d) version=0.3.0 ;;
b3d44e54) version=0.4.0 ;;
*) echo "$commit is not a release: add it to $0" >&2; exit 1 ;;
esac
triple=$(uname -m)-unknown-linux-musl
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/release-$commit
# `up` prefers a binary of this name beside itself to one in the checkout's `dist/`, which is of another commit.
program=$home/mesoform-$version-$triple

if [ ! -x "$program" ]; then
    mkdir -p "$here/target/oracles"
    exec 9>"$here/target/oracles/release.lock"
    flock 9
    if [ ! -x "$program" ]; then
        rm -rf "$home"
        mkdir "$home"
        # The sources are outside the checkout, since cargo also reads `.cargo/config.toml` of all parent folders.
        sources=$(mktemp -d)
        trap 'rm -rf "$sources" "$home/build"' EXIT
        git -C "$here" archive --output "$sources/sources.tar" "$commit"
        tar -x -C "$sources" -f "$sources/sources.tar"
        (
            cd "$sources"
            unset RUSTC_WORKSPACE_WRAPPER
            export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
            cargo build --locked --package mesoform --target "$triple" --target-dir "$home/build" >&2
        )
        strip -o "$program.new" "$home/build/$triple/debug/mesoform"
        mv "$program.new" "$program"
    fi
fi
echo "$program"
