#!/bin/sh
# Installs clients and libraries of other projects from PyPI into `target`, for tests that run them unmodified, and prints
# the path of the Python that has them. If they are already installed, this only prints the path.
set -eu

packages="marathon==0.13.0 chronos-python==1.2.1 cronsim==2.9 py-consul==1.8.0"
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/python-clients-$(echo "$packages" | sha256sum | cut -c1-16)

if [ ! -e "$home/.complete" ]; then
    mkdir -p "$here/target/oracles"
    # Tests may run this script at the same time.
    exec 9>"$here/target/oracles/python-clients.lock"
    flock 9
    if [ ! -e "$home/.complete" ]; then
        rm -rf "$home"
        python3 -m venv "$home" >&2
        # $packages is split into words.
        # shellcheck disable=SC2086
        "$home/bin/python" -m pip install --quiet --disable-pip-version-check $packages >&2
        "$home/bin/python" -c 'import chronos, consul, cronsim, marathon'
        : >"$home/.complete"
    fi
fi
echo "$home/bin/python"
