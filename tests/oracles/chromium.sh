#!/bin/sh
# Installs Debian's Chromium and its WebDriver server, if they are missing, for the stories of the web UI.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$here/target/oracles"
# Tests may run this script at the same time.
exec 9>"$here/target/oracles/chromium.lock"
flock 9

is_installed() {
    command -v chromium >/dev/null && command -v chromedriver >/dev/null
}

is_installed && exit 0
install="apt-get install -qq -y --no-install-recommends chromium chromium-driver fonts-liberation"
DEBIAN_FRONTEND=noninteractive
export DEBIAN_FRONTEND
$install >&2 || { apt-get update -qq >&2 && $install >&2; }
is_installed
