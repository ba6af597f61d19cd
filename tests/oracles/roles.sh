#!/bin/sh
# Installs the public roles of DebOps from PyPI into `target`, for tests that run them unmodified, and prints the folder
# for Ansible's `collections_path`. If they are already installed, this only prints the folder.
set -eu

version=3.3.2
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/debops-$version
python=$("$here/tests/oracles/ansible.sh")/python

if [ ! -e "$home/.complete" ]; then
    # Tests may run this script at the same time.
    exec 9>"$here/target/oracles/roles.lock"
    flock 9
    if [ ! -e "$home/.complete" ]; then
        rm -rf "$home"
        "$python" -m pip install --quiet --disable-pip-version-check --no-compile --no-deps --target "$home" \
            "debops==$version" >&2
        : >"$home/.complete"
    fi
fi
echo "$home/debops/_data/ansible/collections"
