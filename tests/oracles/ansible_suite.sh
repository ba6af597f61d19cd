#!/bin/sh
# Downloads the source package of ansible-core into `target`, and prepares the targets of its integration suite that
# `ansible_suite/targets` lists. Prints the folder for a test host, which has:
#
#   integration/   the targets, each with a script `run.sh` and a list `assertions` (see ansible_suite/prepare.py)
#   python/        ansible-core, for the modules and plugins in Python
set -eu

here=$(cd "$(dirname "$0")" && pwd)
bin=$("$here/ansible.sh")
version=${bin%/bin}
version=${version##*-}
store=$(dirname "$(dirname "$bin")")
package=$store/ansible-source/ansible_core-$version.tar.gz
recipe=$(cat "$0" "$here/ansible_suite/prepare.py" "$here/ansible_suite/targets" | sha256sum | cut -c1-16)
home=$store/ansible-suite-$version-$recipe

# Tests may run this script at the same time.
exec 9>"$store/ansible-suite.lock"
flock 9
if [ ! -e "$package" ]; then
    "$bin/pip" download --quiet --disable-pip-version-check --no-deps --no-binary ansible-core \
        --dest "$(dirname "$package")" "ansible-core==$version" >&2
fi
if [ ! -e "$home/.complete" ]; then
    rm -rf "$store"/ansible-suite-*
    mkdir -p "$home/python"
    tar -xf "$package" -C "$home" --strip-components 2 "ansible_core-$version/test/integration"
    "$bin/python" "$here/ansible_suite/prepare.py" "$here/ansible_suite/targets" "$home/integration" >&2
    # The host has Jinja2, PyYAML and cryptography.
    for part in ansible "ansible_core-$version.dist-info" packaging resolvelib; do
        cp -a "$bin"/../lib/python*/site-packages/"$part" "$home/python"
    done
    : >"$home/.complete"
fi
echo "$home"
