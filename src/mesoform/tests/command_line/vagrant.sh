#!/bin/sh
# Replaces Vagrant in tests, with three machines. For each one that exists, the file .state-NODE has its state.
# The tests create ../invalid for an error in the configuration, and ../slow for an `up` that runs until Ctrl-C.
printf '%s\n' "$*" >>../calls
# Prints the arguments once for each machine, as lines with a timestamp. Replaces NODE by the name of the machine.
for_each_machine() {
    for node in node1 node2 node3; do
        printf '%s\n' "$@" | sed "s/NODE/$node/g; s/^/1797738983,/"
    done
}
# The Vagrantfile writes the addresses whenever Vagrant reads it.
printf '{"node1":"192.168.61.11","node2":"192.168.61.12","node3":"192.168.61.13"}' >"$MESOFORM_ADDRESSES"
# Only the tests that serve a cloud image create ../box.json, so the others download nothing.
[ ! -e ../box.json ] || cp ../box.json "$MESOFORM_BOX"
case $1 in
box)
    # `box add --force --name NAME FILE` keeps the box as ../added.box.
    [ "$2" != add ] || { cp "$6" ../added.box && printf '1797738983,,box-name,%s\n' "$5" >>../boxes; }
    [ "$2" != list ] || [ ! -e ../boxes ] || cat ../boxes
    ;;
validate)
    if [ -e ../invalid ]; then
        printf '%s\n' '1797738983,,error-exit,Vagrant::Errors::ConfigInvalid,There are errors in the configuration of '\
'this machine. Please fix\nthe following errors and try again:\n\nvm:\n* A box must be specified.'
        exit 1
    fi
    ;;
status)
    for_each_machine "NODE,provider-name,$(cat ../provider 2>/dev/null || echo libvirt)"
    for node in node1 node2 node3; do
        printf '1797738983,%s,state,%s\n' "$node" "$(cat ".state-$node" 2>/dev/null || echo not_created)"
    done
    ;;
up)
    if [ -e ../slow ]; then
        trap 'echo "cleaned up" >>../calls; exit 1' INT
        echo waiting >>../calls
        while :; do sleep 0.05; done
    fi
    for_each_machine 'NODE,action,up,start' 'NODE,ui,output,==> NODE: Waiting for machine to boot. This may take a few minutes...'
    for node in node1 node2 node3; do echo running >".state-$node"; done
    ;;
halt) for state in .state-*; do echo shutoff >"$state"; done ;;
ssh-config)
    for_each_machine "NODE,ssh-config,Host NODE\\n  HostName 127.0.0.1\\n  User vagrant\\n  Port $SSH_PORT\\n  UserKnownHostsFile \
/dev/null\\n  StrictHostKeyChecking no\\n  PasswordAuthentication no\\n  IdentityFile \"$PWD/NODE key\"\\n  \
IdentitiesOnly yes\\n  LogLevel FATAL\\n"
    ;;
destroy) rm -f .state-* ;;
esac
