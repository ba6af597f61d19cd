# Also passes with ansible-playbook -i hosts.ini -c local.
- hosts: all
  gather_facts: no
  vars: {greeting: "hello {{ number }}", broken: "{{ undefined }}", module: ping}
  tasks:
    - {probe: {do: variables, name: greeting}, register: result}
    - assert: {that: [ansible_facts.seen == greeting, "result.others == [1, 2]"]}
    - {probe: {do: transfer, text: "{{ item }}"}, loop: [x, yz], register: result, delegate_to: localhost}
    - assert: {that: [item.stdout == item.item ~ "!", item.size == item.item | length, item.path is not exists]}
      loop: "{{ result.results }}"
    - {ping: , register: own}
    - {action: "{{ module }}", register: named}
    - {ansible.builtin.ping: , register: original}
    - {probe: {do: fail}, register: result, ignore_errors: yes}
    - assert: {that: [own.ping == "own", named.ping == "own", original.ping == "pong", "'refused' in result.msg"]}
    - when: number == 1
      block:
        - probe: {do: template, src: page.j2, dest: "{{ playbook_dir }}/page"}
          check_mode: "{{ item }}"
          loop: [yes, no, no]
          register: result
        - assert:
            that:
              - result.results | map(attribute="changed") | list == [true, true, false]
              - lookup("file", "page") == "hello 1"
