#!/bin/sh
# Installs an old version of Ansible into `target`, and prints the path of its ansible-playbook. If it is already
# installed, it only prints the path.
#
#   tests/oracles/old_ansible.sh 2.7.18
set -eu

version=$1
here=$(cd "$(dirname "$0")/../.." && pwd)
oracles=$here/target/oracles
home=$oracles/ansible-$version

if [ ! -x "$home/ansible-playbook" ]; then
    mkdir -p "$oracles"
    # Tests may run this script at the same time.
    exec 9>"$oracles/old-ansible.lock"
    flock 9
    if [ ! -x "$home/ansible-playbook" ]; then
        python=$("$here/tests/oracles/python2.sh")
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
