# Plays whose meaning depends on the version of Ansible. Each runs on a host with the name of its case, and tasks with the
# tag `skip` are skipped.
#
# `legacy`, `modern`: the results in this dialect, or `refused`. Tasks with the name `see` show their message.
# `except_versions`: the versions with other results than their dialect. mesoform follows the other old version, or the current one.

included_play:
  play: {include: play.yml part=one}
  legacy: [see: one]
  modern: refused
sudo:
  play:
    sudo: no
    tasks: [{name: run, debug: {msg: x}, sudo: no}]
  legacy: [run: ok]
  modern: refused
include_with_variables:
  tasks: [include: part.yml part=one]
  legacy: [see: one]
  modern: refused
include_with_tags:
  tasks: [include: part.yml part=one tags=skip, include: part.yml part=two]
  legacy: [see: two]
  modern: refused
  except_versions: [2.7]
include_with_loop:
  tasks: [{name: include, include: 'part.yml part={{ item }}', with_items: [one, two]}]
  legacy: [include: ok, see: one, see: two]
  modern: refused
  except_versions: [1.9]
include_with_condition:
  tasks: [{include: steps.yml, when: go | default(true)}]
  legacy: [first: ok, second: skipped]
  modern: refused
always_run:
  tasks: [{name: run, debug: {msg: x}, always_run: yes}]
  legacy: [run: ok]
  modern: refused
  except_versions: [2.7]
bare_variables:
  tasks:
    - {name: loop, debug: {msg: x}, with_items: numbers, register: bare}
    - {name: loop, debug: {msg: x}, with_items: unknown, register: word}
    - {name: loop, debug: {msg: x}, with_items: [numbers], register: inner}
    - {name: see, debug: {msg: '{{ bare.results[0].item }} {{ word.results[0].item }} {{ inner.results[0].item }}'}}
  legacy: [loop: ok, loop: ok, loop: ok, see: 1 unknown numbers]
  modern: [loop: ok, loop: ok, loop: ok, see: numbers unknown numbers]
  except_versions: [2.7]
undefined_list:
  tasks: [{name: loop, debug: {msg: x}, with_items: '{{ absent }}', when: absent is defined}]
  legacy: [loop: skipped]
  modern: [loop: skipped]
  except_versions: [1.9]
undefined_argument:
  tasks: [{name: run, debug: {msg: '{{ absent }}'}, ignore_errors: yes}]
  legacy: [run: ignored]
  modern: [run: ignored]
  except_versions: [1.9]
conditions_of_other_types:
  tasks:
    - {name: number, debug: {msg: x}, when: n, ignore_errors: yes}
    - {name: list, debug: {msg: x}, when: numbers, ignore_errors: yes}
    - {name: empty, debug: {msg: x}, when: nothing, ignore_errors: yes}
  legacy: [number: ok, list: ok, empty: skipped]
  modern: [number: ignored, list: ignored, empty: ignored]
condition_with_the_word_no:
  tasks: [{name: run, debug: {msg: x}, when: word_no, ignore_errors: yes}]
  legacy: [run: ignored]
  modern: [run: ignored]
  except_versions: [1.9]
condition_in_a_variable:
  tasks:
    - {name: holds, debug: {msg: x}, when: is_five, ignore_errors: yes}
    - {name: does not hold, debug: {msg: x}, when: is_six, ignore_errors: yes}
  legacy: [holds: ok, does not hold: skipped]
  modern: [holds: ignored, does not hold: ignored]
tests_as_filters:
  tasks:
    - {name: run, command: 'false', register: r, ignore_errors: yes}
    - {name: see, debug: {msg: '{{ r|failed }} {{ r|success }} {{ r|changed }} {{ r|skipped }}'}}
    - {name: newer, debug: {msg: x}, when: "'1.10'|version_compare('1.9', '>')"}
  legacy: [run: ignored, see: True False True False, newer: ok]
  modern: refused
tests_of_results:
  tasks:
    - {name: run, debug: {msg: x}, changed_when: yes, register: r}
    - {name: see, debug: {msg: '{{ r is changed }} {{ r is success }}'}}
  legacy: [run: changed, see: True True]
  modern: [run: changed, see: True True]
  except_versions: [1.9]
words_of_set_fact:
  tasks:
    - {name: set, set_fact: flag=yes number=3}
    - {name: see, debug: {msg: '{{ flag }} {{ number is string }}'}}
  legacy: [set: ok, see: True True]
  modern: [set: ok, see: yes True]
single_variable:
  tasks: [{name: see, debug: {msg: '{{ same_n is number }}'}}]
  legacy: [see: 'True']
  modern: [see: 'True']
  except_versions: [1.9]
single_expression:
  tasks: [{name: see, debug: {msg: '{{ next_n is number }}'}}]
  legacy: [see: 'True']
  modern: [see: 'True']
  except_versions: [1.9, 2.7]
text_of_a_list:
  tasks: [{name: see, debug: {msg: '{{ rendered_list is string }} {{ constant_list is string }}'}}]
  legacy: [see: False True]
  modern: [see: True True]
default_of_a_broken_variable:
  tasks: [{name: see, debug: {msg: "{{ broken | default('d') }} {{ broken is defined }}"}}]
  legacy: [see: d False]
  modern: [see: d False]
  except_versions: [1.9, 2.7]
omit_in_a_list:
  tasks:
    - {name: set, set_fact: {some: [1, '{{ omit }}']}}
    - {name: see, debug: {msg: '{{ some | length }}'}}
  legacy: [set: ok, see: 1]
  modern: [set: ok, see: 1]
  except_versions: [1.9, 2.7]
template_in_output:
  tasks:
    - {name: run, command: 'cat {{ playbook_dir }}/braces.txt', register: r}
    - {name: see, debug: {msg: '{{ r.stdout }}'}}
  legacy: [run: changed, see: '{{ n }}']
  modern: [run: changed, see: '{{ n }}']
  except_versions: [1.9]
value_with_blanks:
  tasks: [{name: see, debug: 'msg={{ words }}'}]
  legacy: [see: a b]
  modern: [see: a b]
  except_versions: [1.9]
word_without_a_key:
  tasks: [{name: run, lineinfile: path=/absent line=a b}]
  legacy: refused
  modern: refused
escapes_in_words:
  tasks: [{name: see, debug: msg="a\tb"}, {name: see, debug: msg=a\tb}]
  legacy: [see: "a\tb", see: "a\tb"]
  modern: [see: "a\tb", see: "a\tb"]
  except_versions: [1.9]
escapes_in_mappings:
  tasks: [{name: see, debug: {msg: a\tb}}]
  legacy: [see: a\tb]
  modern: [see: a\tb]
unknown_argument_of_an_action:
  tasks: [{name: run, debug: msg=x other=y}]
  legacy: [run: ok]
  modern: refused
  except_versions: [2.7]
unknown_argument_of_a_module:
  tasks: [{name: run, stat: path=/ other=y}]
  legacy: refused
  modern: refused
handler_of_an_ignored_failure:
  play:
    tasks: [{name: run, command: 'false', ignore_errors: yes, notify: handle}]
    handlers: [{name: handle, debug: {msg: x}}]
  legacy: [run: ignored]
  modern: [run: ignored]
  except_versions: [1.9]
same_role_twice:
  play: {roles: [once, once]}
  legacy: ['once : change': changed, 'once : change': changed, 'once : handle': ok]
  modern: ['once : change': changed, 'once : handle': ok]
  except_versions: [2.7]
handlers_of_the_same_name:
  play:
    roles: [once]
    handlers: [{name: handle, debug: {msg: x}}]
  legacy: ['once : change': changed, 'once : handle': ok]
  modern: ['once : change': changed, handle: ok]
tags_with_a_comma:
  tasks: [{name: first, debug: {msg: x}, tags: 'other,skip'}, {name: second, debug: {msg: x}}]
  legacy: [second: ok]
  modern: [second: ok]
  except_versions: [1.9]
tag_never:
  tasks: [{name: first, debug: {msg: x}, tags: never}, {name: second, debug: {msg: x}}]
  legacy: [second: ok]
  modern: [second: ok]
  except_versions: [1.9]
failed_command:
  tasks:
    - {name: run, command: 'false', register: r, ignore_errors: yes}
    - {name: see, debug: {msg: '{{ r.failed }} {{ r.rc }}'}}
  legacy: [run: ignored, see: True 1]
  modern: [run: ignored, see: True 1]
  except_versions: [1.9]
skipped_item:
  tasks:
    - {name: loop, debug: {msg: x}, with_items: [1, 2], when: item == 2, register: r}
    - {name: see, debug: {msg: '{{ r.results[0].skipped }} {{ r.results[0].item }} {{ r.failed is defined }}'}}
  legacy: [loop: ok, see: True 1 False]
  modern: [loop: ok, see: True 1 False]
  except_versions: [1.9]
result_of_a_loop:
  tasks:
    - {name: loop, debug: {msg: x}, with_items: [1], register: r}
    - {name: see, debug: {msg: "{{ r.skipped | default('undefined') }}"}}
  legacy: [loop: ok, see: 'False']
  modern: [loop: ok, see: 'False']
  except_versions: [1.9, 2.7]
managed_text:
  tasks:
    - {name: write, template: 'src=managed.j2 dest={{ playbook_dir }}/managed'}
    - {name: read, command: 'cat {{ playbook_dir }}/managed', register: r}
    - {name: see, debug: {msg: '{{ r.stdout }}'}}
  legacy: [write: changed, read: changed, see: Ansible managed]
  modern: [write: changed, read: changed, see: Ansible managed]
  except_versions: [1.9]
first_available_file:
  tasks:
    - {name: write, copy: 'dest={{ playbook_dir }}/first', first_available_file: [absent, braces.txt, part.yml]}
    - {name: read, command: 'cmp {{ playbook_dir }}/first {{ playbook_dir }}/braces.txt'}
  legacy: [write: changed, read: changed]
  modern: refused
  except_versions: [2.7]
handler_with_a_template:
  play:
    tasks: [{name: run, debug: {msg: x}, changed_when: yes, notify: handle 5}]
    handlers: [{name: 'handle {{ n }}', debug: {msg: x}}]
  legacy: [run: changed, handle 5: ok]
  modern: [run: changed, handle 5: ok]
  except_versions: [1.9]
handlers_of_items:
  play:
    tasks: [{name: loop, debug: {msg: x}, with_items: [1, 2], changed_when: yes, notify: 'handle {{ item }}'}]
    handlers: [{name: handle 1, debug: {msg: x}}, {name: handle 2, debug: {msg: x}}]
  legacy: [loop: changed, handle 1: ok, handle 2: ok]
  modern: [loop: changed, handle 1: ok, handle 2: ok]
  except_versions: [1.9]
retries_without_until:
  tasks:
    - {name: run, command: 'false', retries: 1, delay: 0, register: r, ignore_errors: yes}
    - {name: see, debug: {msg: '{{ r.attempts is defined }}'}}
  legacy: [run: ignored, see: 'False']
  modern: [run: ignored, see: 'True']
actions:
  tasks:
    - {name: see, action: debug msg=one}
    - {name: see, local_action: debug msg=two}
    - {name: see, action: {module: debug, msg: three}}
  legacy: [see: one, see: two, see: three]
  modern: [see: one, see: two, see: three]
