#!/bin/sh
# Installs Ansible's tools into `target`, for tests that compare their results with mesoform's, and prints the folder
# of the tools. If they are already installed, it only prints the folder.
#
#   tests/oracles/ansible.sh [oldest|newest]    # the oldest or newest supported version, instead of the usual one
set -eu

# `pythons` are the versions of Python that this version of ansible-core supports. `libraries` are needed by filters.
libraries=
case ${1:-} in
'') version=2.19.3 pythons='3.11 3.12 3.13 3' ;;
oldest) version=2.14.18 pythons='3.11 3.10 3.9' ;;
newest) version=2.22.0 pythons='3.13 3.14' libraries='jmespath==1.1.0 netaddr==1.3.0 passlib==1.9.6' ;;
*)
    echo "usage: $0 [oldest|newest]" >&2
    exit 2
    ;;
esac
here=$(cd "$(dirname "$0")/../.." && pwd)
home=$here/target/oracles/ansible-$version
bin=$home/bin

create_environment() {
    for python in $pythons; do
        "python$python" -m venv --clear "$home" >/dev/null 2>&1 && return
    done
    if ! command -v micromamba >/dev/null; then
        echo "ansible-core $version needs Python ${pythons%% *} with venv; install it, or micromamba" >&2
        return 1
    fi
    rm -rf "$home"
    micromamba create --quiet --yes --prefix "$home" --override-channels --channel conda-forge \
        "python=${pythons%% *}" pip >&2
}

if [ ! -e "$bin/.complete" ]; then
    mkdir -p "$here/target/oracles"
    # Tests may run this script at the same time.
    exec 9>"$home.lock"
    flock 9
    if [ ! -e "$bin/.complete" ]; then
        create_environment
        # $libraries is split into words.
        # shellcheck disable=SC2086
        "$bin/pip" install --quiet --disable-pip-version-check "ansible-core==$version" $libraries >&2
        "$bin/ansible-inventory" --version >/dev/null
        : >"$bin/.complete"
    fi
fi
echo "$bin"
