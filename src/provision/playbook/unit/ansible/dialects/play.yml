- hosts: included_play
  gather_facts: no
  tasks: [{name: see, debug: {msg: '{{ part }}'}}]
