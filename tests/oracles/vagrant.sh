#!/bin/sh
# Installs Debian's Vagrant with its libvirt provider and qemu-img, if they are missing, for the tests that validate the
# Vagrantfile and make boxes.
# No virtual machines are started, so no hypervisor is needed.
set -eu

here=$(cd "$(dirname "$0")/../.." && pwd)
mkdir -p "$here/target/oracles"
# Tests may run this script at the same time.
exec 9>"$here/target/oracles/vagrant.lock"
flock 9

is_installed() {
    command -v vagrant >/dev/null && command -v qemu-img >/dev/null &&
        [ -n "$(find /usr/share/rubygems-integration -maxdepth 3 -name 'vagrant-libvirt-*')" ]
}

is_installed && exit 0
install="apt-get install -qq -y --no-install-recommends vagrant vagrant-libvirt qemu-utils"
DEBIAN_FRONTEND=noninteractive
export DEBIAN_FRONTEND
$install >&2 || { apt-get update -qq >&2 && $install >&2; }
is_installed
