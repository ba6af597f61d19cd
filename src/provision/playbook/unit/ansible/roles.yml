# Roles: the order of their tasks, the precedence of their variables, and the check of their arguments.
- hosts: HOST
  gather_facts: no
  vars: {of_play: play, number: 1, strong: play}
  roles:
    - {role: web, number: 80, tags: [t]}
    # Runs again, since its tags differ.
    - {role: web, number: 80}
    - {role: web, number: 81, when: number == 81}
  tasks:
    - {name: after roles, debug: {msg: "{{ number }}{{ weak }}{{ strong }}"}, register: after}
    - {name: throttled, debug: {msg: x}, throttle: 1}
    - block:
        - {name: wrong arguments, include_role: {name: web}, vars: {number: x, kind: c, more: {y: 1}}}
      rescue:
        - {name: rescued, set_fact: {errors: "{{ ansible_failed_result.argument_errors | length }}", task: "{{ ansible_failed_task.name }}"}}
    - {name: unchecked, include_role: {name: web, rolespec_validate: no}, vars: {number: 5}}
    - {name: other tasks, include_role: {name: web, tasks_from: other}}
    - {name: imported, import_role: {name: base}, vars: {of_import: i}}
    - {name: sequence, debug: {msg: "{{ item }}"}, with_sequence: start=4 end=16 stride=4 format=h%02x, register: sequence}
    - {name: collections, debug: {msg: "{{ [1, 2] | ansible.builtin.zip([3, 4]) | ansible.builtin.flatten }}"}, register: zipped}
    - name: registered
      copy:
        dest: OUT/roles.json
        content: "{{ values | to_nice_json }}"
      vars:
        values:
          after: "{{ after.msg }}"
          seen: "{{ seen }}"
          errors: "{{ [errors, task] }}"
          other: "{{ other }}"
          sequence: "{{ sequence.results | map(attribute='item') | list }}"
          collections: "{{ zipped.msg }}"
  handlers:
    - {name: reload, debug: {msg: of the play}}
