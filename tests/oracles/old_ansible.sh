#!/bin/sh
# Installs an old version of Ansible into `target`, and prints the path of its ansible-playbook. If it is already
# installed, it only prints the path. It needs Python 2.7 with pip: that of the system, of pyenv, or else one that
# micromamba installs from conda-forge.
#
#   tests/oracles/old_ansible.sh 2.7.18
set -eu

version=$1
here=$(cd "$(dirname "$0")/../.." && pwd)
oracles=$here/target/oracles
home=$oracles/ansible-$version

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
        echo "Ansible $version needs Python 2.7 with pip; install it, or micromamba" >&2
        return 1
    fi
    rm -rf "$oracles/python-2.7"
    micromamba create --quiet --yes --prefix "$oracles/python-2.7" --override-channels --channel conda-forge \
        python=2.7 pip >&2
    path_of "$oracles/python-2.7/bin/python2.7"
}

if [ ! -x "$home/ansible-playbook" ]; then
    mkdir -p "$oracles"
    # Tests may run this script at the same time, and all versions share one Python.
    exec 9>"$oracles/old-ansible.lock"
    flock 9
    if [ ! -x "$home/ansible-playbook" ]; then
        python=$(find_python)
        case $version in
        1.*) jinja=2.8 ;;
        *) jinja=2.11.3 ;;
        esac
        rm -rf "$home"
        # The other dependencies are for SSH and Ansible Vault.
        "$python" -m pip install --quiet --disable-pip-version-check --no-deps --no-compile --target "$home" \
            "ansible==$version" "jinja2==$jinja" markupsafe==1.1.1 pyyaml==5.4.1 >&2
        cat >"$home/ansible-playbook.new" <<END
#!/bin/sh
PYTHONPATH='$home' exec '$python' '$home/bin/ansible-playbook' -e 'ansible_python_interpreter=$python' "\$@"
END
        chmod +x "$home/ansible-playbook.new"
        mv "$home/ansible-playbook.new" "$home/ansible-playbook"
    fi
fi
echo "$home/ansible-playbook"
