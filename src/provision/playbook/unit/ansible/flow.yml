# Which tasks run with conditions, loops, blocks and handlers, in which order, and with which results.
- hosts: HOST
  gather_facts: no
  vars: {l: [1, 2, 3]}
  handlers:
    - {name: h1, debug: {msg: h1}}
    - {name: h2, debug: {msg: h2}, listen: topic}
    - {name: h3, debug: {msg: h3}}
  tasks:
    - {name: when list, debug: {msg: x}, when: [l is defined, 4 in l]}
    - {name: looped, set_fact: {last: "{{ item }}"}, loop: "{{ l }}", register: set, when: item != 2}
    - {name: undefined loop, debug: {msg: x}, loop: "{{ absent }}", when: absent is defined}
    - {name: index, debug: {msg: "{{ i }}{{ ansible_loop.last }}"}, loop: [a, b], loop_control: {index_var: i, extended: yes}, register: index}
    - {name: nested, debug: {msg: "{{ item.0 }}{{ item.1 }}"}, with_nested: [[1, 2], [a]], register: nested}
    - {name: grown, set_fact: {grown: "{{ grown | default([]) + [item] }}"}, loop: "{{ l }}"}
    - {name: dict, debug: {msg: "{{ item.key }}{{ item.value }}"}, with_dict: {a: 1, b: 2}, register: dict}
    - {name: ignored, fail: {msg: no}, ignore_errors: yes, register: failed}
    - {name: changes, command: "true", changed_when: yes, notify: [h3, topic]}
    - {name: judged, command: "false", register: command, failed_when: command.rc > 1, changed_when: no}
    - {name: tried, command: "false", register: tried, until: tried.rc == 0, retries: 2, delay: 0, ignore_errors: yes}
    - block:
        - {name: before, debug: {msg: x}}
        - {name: breaks, fail: {msg: broken}}
        - {name: never, debug: {msg: x}}
      rescue:
        - {name: rescue, set_fact: {why: "{{ ansible_failed_result.msg }}"}}
      always:
        - {name: always, debug: {msg: x}}
    - {name: flush, meta: flush_handlers}
    - {name: asserted, assert: {that: [l | length == 3, "'h' in 'hello'"]}}
    - name: registered
      copy:
        dest: OUT/flow.json
        content: "{{ values | to_nice_json }}"
      vars:
        values:
          last: "{{ last }}"
          why: "{{ why }}"
          set: "{{ set.results | map(attribute='skipped', default=false) | list }}"
          loop: "{{ [set.changed, set.msg, set.results | length, set.results[0].item, set.results[0].ansible_loop_var] }}"
          index: "{{ index.results | map(attribute='msg') | list }}"
          nested: "{{ nested.results | map(attribute='msg') | list }}"
          grown: "{{ grown }}"
          dict: "{{ dict.results | map(attribute='msg') | list }}"
          failed: "{{ [failed.failed, failed.msg, failed is failed] }}"
          command: "{{ [command.rc, command.failed, command.changed, command.cmd, command.failed_when_result] }}"
          tried: "{{ [tried.attempts, tried.failed] }}"
