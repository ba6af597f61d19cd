# Updates the packages of a cluster's hosts and reboots them, one by one. Instances move to other hosts first; those with
# persistent volumes are down until their host is back. The next host follows when services and apps have recovered. The
# first failure stops the run. A host that fails in or after its reboot stays drained until `mesoform undrain HOST`.
#
#   mesoform play playbooks/reboot.yml -i hosts.ini
#
# The play calls `mesoform` on your machine with the same inventory. `-e mesoform=PATH` names another binary, and
# `-e update_packages=false` only reboots.
- name: Update and reboot the hosts
  hosts: "~^((mesos[_-])?(masters?|primaries|agents?|slaves?)|mesos[_-]workers|quorum|zookeepers?|schedulers|marathon|balancers)$"
  serial: 1
  max_fail_percentage: 0
  become: true
  gather_subset: [min]
  vars:
    program: "{{ mesoform | default('mesoform') | quote }}"
    inventory: "-i {{ ansible_inventory_sources | map('quote') | join(' -i ') }}"
    app_problems: '"apps_with_problems":([0-9]+)'

  tasks:
    - name: Find out whether the host runs instances
      ansible.builtin.stat: {path: /etc/mesoform/agent.yml}
      register: agent

    # With a voter that is down already, this reboot could stop the quorum.
    - name: Check that the cluster's services are healthy
      <<: &status
        ansible.builtin.command: "{{ program }} status --services {{ inventory }}"
        delegate_to: localhost
        vars: {ansible_become: false}
        register: status
        until: status.rc == 0
        delay: 2
        changed_when: false
        check_mode: false
      retries: 5

    - name: Count the apps that have problems already
      <<: *status
      ansible.builtin.command: &report "{{ program }} status --services --output json {{ inventory }}"
      register: before
      until: before.rc == 0
      retries: 5

    - name: Move the instances to other hosts
      ansible.builtin.command: "{{ program }} drain --yes {{ inventory_hostname | quote }} {{ inventory }}"
      delegate_to: localhost
      vars: {ansible_become: false}
      when: agent.stat.exists

    - name: Update the packages
      when: update_packages | default(true) | bool
      block:
        - name: Update the packages with apt
          ansible.builtin.apt: {update_cache: true, upgrade: safe}
          when: ansible_facts.pkg_mgr == 'apt'

        - name: Update the packages with another package manager
          ansible.builtin.package: {name: "*", state: latest}
          when: ansible_facts.pkg_mgr != 'apt'
      rescue:
        - name: Let instances run on the host, although its update has failed
          <<: &undrain
            ansible.builtin.command: "{{ program }} undrain {{ inventory_hostname | quote }} {{ inventory }}"
            delegate_to: localhost
            vars: {ansible_become: false}
            when: agent.stat.exists

        - name: Stop the run
          ansible.builtin.fail:
            msg: the packages could not be updated (see above), so the host was not rebooted

    - name: Reboot
      ansible.builtin.reboot:

    # Not the apps: an instance with a persistent volume waits for `undrain`.
    - name: Wait until the cluster's services are healthy
      <<: *status
      retries: 150

    - name: Let instances run on the host again
      <<: *undrain

    - name: Wait until no more apps have problems than before
      <<: *status
      ansible.builtin.command: *report
      until:
        - status.rc == 0
        - >-
          status.stdout | regex_findall(app_problems) | map('int') | sum
          <= before.stdout | regex_findall(app_problems) | map('int') | sum
      retries: 150
