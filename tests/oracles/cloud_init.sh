#!/usr/bin/env bash
# Creates a layer with the cloud-init of Debian 13 on top of the base image of the test hosts, which has 22.4 in its own
# archive. If the layer exists, only its path is printed. Prints the lower directories for overlayfs (layer:base).
set -euo pipefail
# shellcheck source=tests/rig/layer.sh
. "$(dirname "${BASH_SOURCE[0]}")/../rig/layer.sh"

# Only cloud-init comes from the newer release: it is pure Python, and runs with the older libraries.
build() {
    mount_root "$work"
    chroot "$root" apt-get install -qq -y --no-install-recommends cloud-init locales gpg
    apt-config dump | grep '^Acquire::Check-' >>"$root/etc/apt/apt.conf.d/99rig" || true
    awk '$1 == "deb" { $(NF - 1) = "trixie"; print; exit }' "$root/etc/apt/sources.list" >"$root/etc/apt/sources.list.d/new.list"
    chroot "$root" apt-get update -qq
    printf 'Package: *\nPin: release n=trixie\nPin-Priority: 1\n' >"$root/etc/apt/preferences.d/new"
    chroot "$root" apt-get install -qq -y --no-install-recommends cloud-init/trixie
    rm "$root/etc/apt/sources.list.d/new.list" "$root/etc/apt/preferences.d/new"
    printf '%s\n' 'datasource_list: [NoCloud]' 'network: {config: disabled}' 'ssh_deletekeys: false' \
        'ssh_genkeytypes: []' 'locale: false' >"$root/etc/cloud/cloud.cfg.d/99-rig.cfg"
    clean_root
}

make_once current-cloud-init "${BASH_SOURCE[0]}"
printf '%s:%s\n' "$made" "$base"
