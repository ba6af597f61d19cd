#!/bin/sh
# release.sh COMMIT: builds the static binary of a released commit into cargo's target folder, and prints its path. If it
# is already built, this only prints the path. It needs the commit in the repository, and Rust's musl target.
set -eu

commit=${1:?which release? c2e32be, 6e12f08e, 90fa4a5d, b3d44e54 or 456984a7}
# The version that the binary prints.
case $commit in
c2e32be | 6e12f08e) version=0.1.0 ;;
90fa4a5d) version=0.3.0 ;;
b3d44e54) version=0.4.0 ;;
456984a7) version=0.5.0 ;;
*) echo "$commit is not a release: add it to $0" >&2; exit 1 ;;
esac
triple=$(uname -m)-unknown-linux-musl
here=$(cd "$(dirname "$0")/../.." && pwd)
target=$(cd "$here" && realpath -m "${CARGO_TARGET_DIR:-target}")
home=$target/oracles/release-$commit
# `up` prefers a binary of this name beside itself to one in the checkout's `dist/`, which is of another commit.
program=$home/mesoform-$version-$triple

build() {
    unset RUSTC_WORKSPACE_WRAPPER
    export CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false
    cargo build --locked --target "$triple" --target-dir "$home/build" --package mesoform
}

if [ ! -x "$program" ]; then
    mkdir -p "$target/oracles"
    exec 9>"$target/oracles/release.lock"
    flock 9
    if [ ! -x "$program" ]; then
        rm -rf "$home"
        mkdir "$home"
        # The sources are outside the checkout, since cargo also reads `.cargo/config.toml` of all parent folders.
        sources=$(mktemp -d)
        trap 'rm -rf "$sources" "$home/build"' EXIT
        git -C "$here" archive --output "$sources/sources.tar" "$commit"
        tar -x -C "$sources" -f "$sources/sources.tar"
        (cd "$sources" && build >&2)
        strip -o "$program.new" "$home/build/$triple"/*/mesoform
        mv "$program.new" "$program"
    fi
fi
echo "$program"
