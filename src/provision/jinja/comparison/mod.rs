//! Compares generated expressions with Ansible.
