#!/bin/sh
# Installs the programs that check the web UI into `target`, and prints the folder of their packages: TypeScript for the
# types, Biome for rules and format, axe-core for accessibility. If they are already installed, this only prints the folder.
set -eu

typescript=7.1.2
biome=2.6.13
axe=4.14.2
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/web-$typescript-$biome-$axe

if [ ! -e "$home/.complete" ]; then
    mkdir -p "$here/target/oracles"
    exec 9>"$here/target/oracles/web.lock"
    flock 9
    if [ ! -e "$home/.complete" ]; then
        rm -rf "$home"
        mkdir "$home"
        npm install --prefix "$home" --ignore-scripts --no-audit --no-fund --loglevel=error \
            "typescript@$typescript" "@biomejs/biome@$biome" "axe-core@$axe" >&2
        "$home/node_modules/.bin/tsc" --version >/dev/null
        "$home/node_modules/.bin/biome" --version >/dev/null
        : >"$home/.complete"
    fi
fi
echo "$home/node_modules"
