# Opens the firewall of a cluster's hosts, if they have one: ufw, firewalld, or rules of iptables. Run it before `up`,
# and again when hosts are added. It only adds rules, and switches no firewall on.
#
#   mesoform play playbooks/firewall.yml -i hosts.ini -e '{"client_networks": ["192.0.2.0/24"]}'
- name: Open the firewall
  hosts: &cluster "~^((mesos[_-])?(masters?|primaries|agents?|slaves?)|mesos[_-]workers|quorum|zookeepers?|schedulers|marathon|balancers)$"
  become: true
  gather_facts: false
  vars:
    cluster_hosts: *cluster
    api_ports: ["{{ mesoform_master_port | default(5050) }}", "{{ mesoform_scheduler_port | default(8080) }}"]
    balancer_ports: ["{{ mesoform_balancer_http_port | default(80) }}", "{{ mesoform_balancer_https_port | default(443) }}"]
    bridges: [mesoform0, docker0, podman0]
    is_balancer: >-
      {{ 'balancers' in group_names if 'balancers' in groups
         else mesoform_domain is defined and group_names | select('search', 'master|primaries') | list | length > 0 }}

  tasks:
    - name: Find the firewall
      ansible.builtin.shell: |
        if LC_ALL=C ufw status | grep -qx 'Status: active'; then echo ufw
        elif systemctl is-active --quiet firewalld; then echo firewalld
        elif iptables -S INPUT | grep -qvx -e '-P INPUT ACCEPT'; then echo iptables
        else echo none
        fi
      register: firewall
      changed_when: false
      check_mode: false

    - name: Resolve the addresses of the cluster
      ansible.builtin.command:
        argv: [getent, ahosts, "{{ hostvars[item].mesoform_address | default(hostvars[item].ansible_host | default(item)) }}"]
      loop: "{{ query('inventory_hostnames', cluster_hosts) }}"
      register: resolved
      changed_when: false
      check_mode: false

    # The hosts reach each other at all ports, since tasks and the transfer of the binary choose their own.
    # `cluster_networks` count as hosts, for agents that join by themselves.
    # `client_networks` may use the APIs and the web UI; mesoform's command line needs only SSH.
    # Containers ask the DNS service of their host, which refuses everyone else. They also use its host ports, with
    # their own address as the source; with firewalld, their engine allows that.
    - name: List the rules
      ansible.builtin.set_fact:
        rules: "{{ rules_in_yaml | from_yaml }}"
      vars:
        rules_in_yaml: |
          {% for line in resolved.results | map(attribute='stdout_lines') | flatten if 'STREAM' in line %}
          - {source: "{{ line.split()[0] }}"}
          {% endfor %}
          {% for network in cluster_networks | default([]) %}
          - {source: "{{ network }}"}
          {% endfor %}
          {% for network in client_networks | default([]) %}
          {% for port in api_ports %}
          - {source: "{{ network }}", protocol: tcp, port: "{{ port }}"}
          {% endfor %}
          {% endfor %}
          {% for port in balancer_ports if is_balancer | bool %}
          - {protocol: tcp, port: "{{ port }}"}
          {% endfor %}
          - {destination: 169.254.53.53, protocol: udp, port: "53"}
          - {destination: 169.254.53.53, protocol: tcp, port: "53"}

    - name: Add the rules to ufw
      ansible.builtin.command: >-
        ufw allow from {{ item.source | default('any') }} to {{ item.destination | default('any') }}
        {% if item.port is defined %} port {{ item.port }} proto {{ item.protocol }} {% endif %} comment mesoform
      environment: {LC_ALL: C}
      loop: "{{ rules }}"
      when: firewall.stdout == 'ufw'
      register: added
      changed_when: "'Skipping' not in added.stdout"

    - name: Let containers pass ufw
      ansible.builtin.command: ufw {{ item[0] }} {{ item[1] }} comment mesoform
      environment: {LC_ALL: C}
      loop: "{{ ['allow in on', 'route allow in on'] | product(bridges) | list }}"
      when: firewall.stdout == 'ufw'
      register: added
      changed_when: "'Skipping' not in added.stdout"

    # Unlike Docker, Podman cannot open the host ports of its containers in ufw.
    - name: Let the cluster's hosts pass ufw to containers
      ansible.builtin.command: ufw route allow from {{ item.source }} comment mesoform
      environment: {LC_ALL: C}
      loop: "{{ rules | selectattr('source', 'defined') | rejectattr('port', 'defined') | list }}"
      when: firewall.stdout == 'ufw'
      register: added
      changed_when: "'Skipping' not in added.stdout"

    # Adding each rule to both configurations avoids a reload, which would drop the rules of container engines.
    - name: Add the rules to firewalld
      ansible.builtin.command: firewall-cmd {{ item[1] }} --add-rich-rule {{ rich_rule | quote }}
      vars:
        rule: "{{ item[0] }}"
        address: "{{ rule.source | default(rule.destination | default('')) }}"
        rich_rule: >-
          rule {% if address %} family={{ 'ipv6' if ':' in address else 'ipv4' }}
          {{ 'source' if rule.source is defined else 'destination' }} address={{ address }} {% endif %}
          {% if rule.port is defined %} port port={{ rule.port }} protocol={{ rule.protocol }} {% endif %} accept
      loop: "{{ rules | product(['', '--permanent']) | list }}"
      when: firewall.stdout == 'firewalld'
      register: added
      changed_when: "'ALREADY_ENABLED' not in added.stderr"

    - name: Add the rules to iptables
      ansible.builtin.iptables:
        chain: INPUT
        action: insert
        ip_version: "{{ 'ipv6' if ':' in item.source | default('') else 'ipv4' }}"
        source: "{{ item.source | default(omit) }}"
        destination: "{{ item.destination | default(omit) }}"
        protocol: "{{ item.protocol | default(omit) }}"
        destination_port: "{{ item.port | default(omit) }}"
        jump: ACCEPT
        comment: mesoform
      loop: "{{ rules }}"
      when: firewall.stdout == 'iptables'
      notify: Save the rules of iptables

    - name: Let containers pass iptables
      ansible.builtin.iptables:
        chain: INPUT
        action: insert
        in_interface: "{{ item }}"
        jump: ACCEPT
        comment: mesoform
      loop: "{{ bridges }}"
      when: firewall.stdout == 'iptables'
      notify: Save the rules of iptables

    - name: Name hosts without a known firewall
      ansible.builtin.debug:
        msg: No firewall was found. If this host has its own rules of nftables, open the ports of docs/reference/ports.md there.
      when: firewall.stdout == 'none'

  handlers:
    - name: Save the rules of iptables
      ansible.builtin.shell: |
        if command -v netfilter-persistent; then netfilter-persistent save
        elif [ -e /etc/sysconfig/iptables ]; then service iptables save
        else echo unsaved
        fi
      register: saved
      changed_when: saved.stdout != 'unsaved'

    - name: Name hosts that lose the rules at their next boot
      listen: Save the rules of iptables
      ansible.builtin.debug:
        msg: The rules last until the next boot. To keep them, install iptables-persistent or iptables-services, and save them.
      when: saved.stdout | default('') == 'unsaved'
