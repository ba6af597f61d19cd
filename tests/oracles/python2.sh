#!/bin/sh
# Prints the path of a Python 2.7 with pip: that of the system, of pyenv, or else one that micromamba installs from
# conda-forge into `target`.
set -eu

oracles=$(cd "$(dirname "$0")/../.." && pwd)/target/oracles

# Prints the path of this Python if it has pip.
path_of() {
    "$@" -c 'import pip, sys; print(sys.executable)' 2>/dev/null
}

find_python() {
    path_of python2.7 && return
    # pyenv can have Python 2.7 without using it.
    if command -v pyenv >/dev/null; then
        path_of env PYENV_VERSION="$(pyenv versions --bare | grep '^2\.7\.' | tail -n 1)" python2.7 && return
    fi
    path_of "$oracles/python-2.7/bin/python2.7" && return
    if ! command -v micromamba >/dev/null; then
        echo "this test needs Python 2.7 with pip; install it, or micromamba" >&2
        return 1
    fi
    rm -rf "$oracles/python-2.7"
    micromamba create --quiet --yes --prefix "$oracles/python-2.7" --override-channels --channel conda-forge \
        python=2.7 pip >&2
    path_of "$oracles/python-2.7/bin/python2.7"
}

mkdir -p "$oracles"
exec 9>"$oracles/python-2.7.lock"
flock 9
find_python
