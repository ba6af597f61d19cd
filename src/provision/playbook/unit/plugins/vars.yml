# Also passes with ansible-playbook -i hosts.ini -c local.
- hosts: a
  gather_facts: no
  tasks:
    - add_host: {name: added}
    - assert:
        that:
          - number == 1 and of_all == "file" and of_group == "file" and of_host == "file"
          - hostvars.b.of_host == "plugin" and hostvars.added.of_host == "plugin"
          - hostvars.localhost.of_all == "plugin"
