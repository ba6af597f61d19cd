# Gives the load balancers one more address, which moves to another balancer when its host or its balancer fails. It must
# be a free address in the network of these hosts. Most clouds do not let a host take an address by itself.
#
#   mesoform play playbooks/keepalived.yml -i hosts.ini -e shared_address=192.0.2.10
#
# Optional: `shared_interface`, by default the one that leads to the other balancers; `shared_router_id` from 1 to 255,
# which must differ from that of other VRRP groups in the network.
- name: Share an address between the load balancers
  hosts: "~^(balancers|(mesos[_-])?(masters?|primaries))$"
  become: true
  gather_facts: false
  vars:
    balancers: "{{ groups['balancers'] if 'balancers' in groups else query('inventory_hostnames', '~^(mesos[_-])?(masters?|primaries)$') }}"
    settings: /etc/keepalived/keepalived.conf
    marker: Written by playbooks/keepalived.yml of mesoform.

  tasks:
    - name: Leave out the masters without a balancer
      ansible.builtin.meta: end_host
      when: inventory_hostname not in balancers

    - name: Check the variables
      ansible.builtin.assert:
        that:
          - shared_address | default('') is match('[0-9a-fA-F]+[.:][0-9a-fA-F.:]+(/[0-9]+)?$')
          - shared_router_id | default(51) | int in range(1, 256)
          - balancers | length > 1
        fail_msg: Set shared_address to an IP address, and give the cluster at least two balancers.
        quiet: true

    - name: Find out whether keepalived already has another job
      ansible.builtin.shell: systemctl is-active --quiet keepalived && ! grep -qF {{ marker | quote }} {{ settings }}
      register: other_job
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Keep its settings
      ansible.builtin.fail:
        msg: keepalived runs with other settings in {{ settings }}. Stop it, or add templates/keepalived.conf.j2 to them by hand.
      when: other_job.rc == 0

    - name: Resolve the addresses of the other balancers
      ansible.builtin.command:
        argv: [getent, ahosts, "{{ hostvars[item].mesoform_address | default(hostvars[item].ansible_host | default(item)) }}"]
      loop: "{{ balancers | reject('==', inventory_hostname) | list }}"
      register: resolved
      changed_when: false
      check_mode: false

    - name: List them
      ansible.builtin.set_fact:
        peers: "{{ resolved.results | map(attribute='stdout') | map('split') | map('first') | list }}"

    - name: Find the interface and the address that lead to them
      ansible.builtin.command:
        argv: [ip, -o, route, get, "{{ peers[0] }}"]
      register: route
      changed_when: false
      check_mode: false

    - name: Check the shared address
      ansible.builtin.assert:
        that:
          - (':' in shared_address) == (':' in peers[0])
          - shared_address.split('/')[0] not in peers + [route.stdout.split(' src ')[1].split()[0]]
        fail_msg: shared_address must have the IP version of the balancers, and must not be the address of one of them.
        quiet: true

    - name: Let the kernel check the address and the interface, since keepalived would stop at a mistake
      ansible.builtin.shell: ip route show match {{ shared_address | quote }} && ip link show dev {{ shared_interface | default('lo') | quote }}
      changed_when: false
      check_mode: false

    - name: Find the programs that are missing
      ansible.builtin.shell: for name in keepalived curl; do command -v $name >/dev/null || echo $name; done
      register: missing
      changed_when: false
      check_mode: false

    - name: Refresh the package lists
      ansible.builtin.shell: "! command -v apt-get || apt-get update"
      when: missing.stdout != ''

    - name: Install them
      ansible.builtin.package:
        name: "{{ missing.stdout_lines }}"
      when: missing.stdout != ''

    - name: Write its settings
      ansible.builtin.template: {src: keepalived.conf.j2, dest: "{{ settings }}", mode: "0644", backup: true}
      notify: Reload keepalived

    - name: Start keepalived
      ansible.builtin.systemd: {name: keepalived, enabled: true, state: started}
      register: service
      when: not ansible_check_mode

    - name: Apply the new settings
      ansible.builtin.meta: flush_handlers

    - name: Wait until a balancer answers at the address
      ansible.builtin.shell: >-
        systemctl is-active keepalived && curl -fsS -m 2 -g --noproxy '*'
        http://{{ '[%s]' % address if ':' in address else address }}:{{ mesoform_balancer_http_port | default(80) }}/.well-known/mesoform-health
      vars:
        address: "{{ shared_address.split('/')[0] }}"
      register: answer
      until: answer.rc == 0
      retries: 20
      delay: 1
      changed_when: false
      when: not ansible_check_mode

  handlers:
    - name: Reload keepalived
      ansible.builtin.systemd: {name: keepalived, state: reloaded}
      when: not ansible_check_mode and service.status.ActiveState == 'active'
