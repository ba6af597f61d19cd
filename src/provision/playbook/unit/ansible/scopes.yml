# Plays about the variables that roles, handlers and delegated tasks see. Tasks append to `seen`, and `expected` is its value
# at the end of `tasks`. Each play runs on a host with the name of its case.

handler_has_the_last_item:
  tasks: [{include_role: {name: service}, loop: [one, two, one, three], loop_control: {loop_var: name_of}}]
  expected: restart three
handler_has_variables_with_the_item:
  tasks: [{include_role: {name: service}, vars: {name_of: '{{ item }}'}, loop: [one, two, one]}]
  expected: restart one
handler_has_the_item_of_an_outer_include:
  tasks: [{include_tasks: service.yml, loop: [one, two]}]
  expected: restart two
each_item_has_a_handler_with_its_name:
  tasks: [{include_role: {name: service}, vars: {name_of: '{{ item }}', topic: 'reload {{ item }}'}, loop: [one, two]}]
  expected: reload one, reload two
each_item_has_a_listener_with_its_name:
  tasks: [{include_role: {name: service}, vars: {name_of: '{{ item }}', topic: all}, loop: [one, two]}]
  expected: reload one, reload two
earlier_handler_waits_for_the_next_flush:
  tasks:
    - {debug: {msg: x}, changed_when: yes, notify: second}
    - meta: flush_handlers
    - set_fact: {seen: "{{ seen + ['task'] }}"}
  handlers:
    - {name: first, set_fact: {seen: "{{ seen + ['first'] }}"}}
    - {name: second, set_fact: {seen: "{{ seen + ['second'] }}"}, changed_when: yes, notify: first}
  expected: second, task, first

public_role_wins_over_its_dependency:
  roles: [base]
  tasks: [include_role: {name: other, public: yes}, import_tasks: note.yml]
  expected: base base base -, base base base meta, other other other -, play other other -
public_role_wins_over_a_later_import:
  tasks: [include_role: {name: other, public: yes}, import_role: {name: base}, import_tasks: note.yml]
  expected: base base base meta, other other other -, base base base -, play other other -
imports_win_over_listed_roles:
  pre_tasks: [{import_role: {name: base}, when: no}]
  roles: [{role: app, when: no}]
  tasks: [import_tasks: note.yml]
  expected: play base base -
imports_of_tasks_win_over_those_of_post_tasks:
  tasks: [{import_role: {name: app}, when: no}, import_tasks: note.yml]
  post_tasks: [import_role: {name: base}]
  expected: play app app -
dependency_wins_over_the_vars_of_an_entry:
  roles: [{role: app, vars: {v: given, p: given}}]
  expected: base base base given, app given app given
include_wins_over_the_parameters_of_a_dependency:
  tasks: [{include_role: {name: other}, vars: {p: given}}]
  expected: base base base given, other other other given
parameters_of_the_including_role_win:
  roles: [{role: outer, p: param}]
  expected: base base base param in outer, app app app param in outer
dependency_runs_once_in_a_loop:
  tasks: [{include_role: {name: app}, loop: [1, 2]}]
  expected: base base base -, app app app -, app app app -
role_without_duplicates_runs_for_each_item:
  tasks: [{include_role: {name: base, allow_duplicates: no}, loop: [1, 2]}]
  expected: base base base -, base base base -

failed_loop_sets_nothing:
  tasks:
    - set_fact: {old: kept}
    - {set_fact: {old: '{{ 1 / item }}', new: x, cacheable: yes}, loop: [1, 0, 2], ignore_errors: yes}
    - set_fact: {seen: ['{{ old }}', '{{ new is defined }}', '{{ ansible_facts.new is defined }}']}
  expected: kept, False, False

delegate_sets_the_connection_variables:
  remote_user: keyword
  tasks:
    - set_fact: {seen: "{{ seen + [ansible_host, ansible_ssh_user, ansible_port | default('-')] }}"}
      delegate_to: '{{ item }}'
      loop: [delegate, outside]
  expected: address, user, 23, outside, keyword, -
own_variables_win_over_those_of_the_delegate:
  tasks: [{set_fact: {seen: ['{{ ansible_host }}', '{{ ansible_user }}']}, delegate_to: delegate, vars: {ansible_host: own}}]
  expected: own, user
remote_user_sets_the_user:
  remote_user: play
  tasks:
    - set_fact: {seen: ['{{ ansible_user }}', '{{ ansible_ssh_user }}']}
    - {set_fact: {seen: '{{ seen + [ansible_user] }}'}, remote_user: task}
  expected: play, play, task
connection_variables_have_two_names:
  tasks: [{set_fact: {seen: ['{{ ansible_host }}', '{{ ansible_port }}']}, vars: {ansible_ssh_host: old, ansible_ssh_port: 24}}]
  expected: old, 24
