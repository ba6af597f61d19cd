#!/bin/sh
# Installs what the comparison in `file_modules/` needs, as root, and prints the path of the Python that runs it.
set -eu

packages="ansible-core==2.19.3 passlib==1.7.4 python-debian==1.0.1"
here=$(cd "$(dirname "$0")/../.." && pwd)
collections=$("$here/tests/oracles/roles.sh")
home=$here/target/oracles/file-modules-$(echo "$packages $collections" | sha256sum | cut -c1-16)

"$here/tests/packages" install modules >&2
# Tests may run this script at the same time.
exec 9>"$here/target/oracles/file-modules.lock"
flock 9
if [ ! -e "$home/.complete" ]; then
    # Only Debian's Python has the library of apt.
    /usr/bin/python3 -m venv --clear --system-site-packages --without-pip "$home" >&2
    # $packages is split into words.
    # shellcheck disable=SC2086
    "$("$here/tests/oracles/ansible.sh")/pip" --python "$home/bin/python" install --quiet --disable-pip-version-check \
        --ignore-installed $packages >&2
    ln -s "$collections" "$home/collections"
    : >"$home/.complete"
fi
echo "$home/bin/python"
