# What only old versions accept, or read in this way. Ansible 1.9 and 2.7 agree on all of it.
- hosts: all
  gather_facts: no
  sudo: no
  vars:
    numbers: [1, 2]
    nothing: []
    word: x
    condition: word == 'x'
    text: "[{{ 1 }}, 2]"
  tasks:
    - set_fact: flag=yes
    - include: more.yml part=one
    - command: "false"
      register: result
      ignore_errors: yes
    - {debug: msg=x, when: result|failed, register: by_filter}
    - {debug: msg=x, when: condition, register: by_text}
    - {debug: msg=x, when: numbers, register: by_list}
    - {debug: msg=x, when: nothing, register: by_empty_list}
    - shell: echo x >>OUT/tries; false
      retries: 2
      delay: 1
      ignore_errors: yes
    - template: src=results.j2 dest=OUT/results
