# Passes under ansible-core 2.19. It changes only files in its own folder.
- hosts: all
  gather_facts: false
  vars:
    dir: '{{ playbook_dir }}'
    ports: {80: http, 443: '{{ "https" }}'}
    names: {7: wheezy}
    first: "{{ lookup('password', '/dev/null') }}"
    keys: {second: "{{ lookup('password', '/dev/null') }}"}
  tasks:
    - name: each call of a lookup gives a new password, and a variable keeps its own
      command: "echo {{ first }} {{ keys.second }} {{ lookup('password', '/dev/null') }} {{ first }} {{ keys.second }}"
      register: result
      failed_when: result.stdout.split() | unique | length != 3
    - name: failed_when decides after the last attempt
      ping:
      until: false
      retries: 1
      delay: 0
      failed_when: false
      loop: [1]
    - name: empty lists are no conditions
      ping:
      changed_when: []
      failed_when: []
      register: empty
    - name: break_when can use a lookup
      ping:
      loop: [1, 2, 3]
      loop_control: {break_when: "item == lookup('pipe', 'echo 2') | int"}
      register: stopped
    - {set_fact: {unwanted: 1}, failed_when: true, ignore_errors: true}
    - {command: sleep 60, timeout: '{{ 2 / 2 }}', ignore_errors: true, register: slow}
    - {copy: {src: '', dest: '{{ dir }}/everything'}, ignore_errors: true, register: without_source}
    - assert:
        that:
          - empty is not changed and stopped.results | length == 2 and unwanted is undefined
          - slow is timedout and without_source is failed
          - ports[443] == 'https' and names[7] == 'wheezy' and 7 in names
          - missing.split(',') | default(1) == names.get(8, missing) | default(1)
          - query('nested', [[1, 2]], [3]) == query('together', [[1, 2]], [3]) == [[1, 2, 3]]
          - "[1] | product([2]) | list | string == '[(1, 2)]'"
          - "[1, 2] | sort(true) == [2, 1]"
          - "['a'] | md5 == ['a'] | string | md5"
          - "'a/<' | e == 'a/&lt;'"
          - none is not iterable
          - "query('nested', ['a'], {1: 0, 'k': 0}) == [['a', 1], ['a', 'k']]"
          - "query('together', ['a'], {'k': 0}) == [['a', 'k']]"
          - query('nested', [1], [[2, [3]]]) == [[1, 2, 3]]
          - "'%02d' % '1' | int == '01'"
          - "grouped == {'a': [1, 2]} and with_header == 'wheezy'"
      vars:
        grouped: "{% set all = {} %}{% for n in [1, 2] %}{% set _ = all.setdefault('a', []).append(n) %}{% endfor %}{{ all }}"
        with_header: "#jinja2:variable_start_string:'<<', variable_end_string:'>>'\n<< names[7] >>"
    - shell: mkdir -p in/top out && chmod g+s out && touch in/top/file && tar -C in -cf a.tar ./top/file
      args: {chdir: '{{ dir }}'}
    - name: a leading dot counts as a folder
      unarchive: {src: "{{ lookup('first_found', '{{ dir }}/a.tar') }}", dest: '{{ dir }}/out', extra_opts: [--strip-components=1]}
    - name: a folder inherits the set-group-ID bit
      file: {path: '{{ dir }}/out/new', state: directory}
    - copy: {dest: '{{ dir }}/script', content: 'echo "$1 $NUMBER $LIST"'}
    - name: a shell reads the arguments of a script
      script: '{{ dir }}/script $((1 + 1))'
      environment: {NUMBER: 0.00001, LIST: [a]}
      register: result
      failed_when: result.stdout | trim != "2 1e-05 ['a']"
    - command: test -e {{ dir }}/out/top/file -a -g {{ dir }}/out/new
