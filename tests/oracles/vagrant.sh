#!/bin/sh
# Installs Debian's Vagrant with its libvirt provider and qemu-img, if they are missing, for the tests that validate the
# Vagrantfile and make boxes.
# No virtual machines are started, so no hypervisor is needed.
exec "$(dirname "$0")/../packages" install vagrant
