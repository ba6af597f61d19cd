#!/bin/sh
# Installs the public roles of DebOps, and the collections that they need, from PyPI into `target`, for tests that run them
# unmodified. Prints the folder for Ansible's `collections_path`. If they are already installed, this only prints the folder.
set -eu

packages="debops==3.3.2 ansible==12.1.0"
collections="debops/debops|community/crypto|community/general|ansible/posix|ansible/utils"
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/roles-$(echo "$packages $collections" | sha256sum | cut -c1-16)
python=$("$here/tests/oracles/ansible.sh")/python

if [ ! -e "$home/.complete" ]; then
    # Tests may run this script at the same time.
    exec 9>"$here/target/oracles/roles.lock"
    flock 9
    if [ ! -e "$home/.complete" ]; then
        rm -rf "$home"
        # $packages is split into words.
        # shellcheck disable=SC2086
        "$python" -m pip download --quiet --disable-pip-version-check --no-deps --dest "$home/wheels" $packages >&2
        # All collections of the package `ansible` would need 500 MB.
        "$python" - "$home" "$collections" "$home"/wheels/*.whl <<'PYTHON'
import re, sys, zipfile

for wheel in map(zipfile.ZipFile, sys.argv[3:]):
    for file in wheel.infolist():
        wanted = re.search(f"ansible_collections/({sys.argv[2]})/.*", file.filename)
        if wanted:
            file.filename = wanted.group()
            wheel.extract(file, sys.argv[1])
PYTHON
        rm -r "$home/wheels"
        : >"$home/.complete"
    fi
fi
echo "$home"
