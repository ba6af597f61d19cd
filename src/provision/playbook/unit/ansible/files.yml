# Modules that change files: their results, and the files afterwards.
- hosts: HOST
  gather_facts: no
  vars: {d: OUT/tree}
  tasks:
    - {name: folder, file: {path: "{{ d }}/a/b", state: directory, mode: "0750"}}
    - {name: text, copy: {dest: "{{ d }}/f", content: "one\ntwo\nthree", mode: "u=rw,g=r,o="}, register: copied}
    - {name: replaced, lineinfile: {path: "{{ d }}/f", regexp: ^two, line: TWO}, register: line}
    - {name: after, lineinfile: {path: "{{ d }}/f", insertafter: ^one, line: between}}
    - {name: first, lineinfile: {path: "{{ d }}/f", insertbefore: BOF, line: zero}}
    - {name: last, lineinfile: {path: "{{ d }}/f", line: last}}
    - {name: backrefs, lineinfile: {path: "{{ d }}/f", regexp: "^(t)hree$", line: '\1-3', backrefs: yes}}
    - {name: gone, lineinfile: {path: "{{ d }}/f", regexp: ^between, state: absent}, register: gone}
    - {name: block, blockinfile: {path: "{{ d }}/f", block: "x\ny", insertafter: ^TWO}, register: block}
    - {name: pattern, replace: {path: "{{ d }}/f", regexp: "^([xy])$", replace: '<\1>'}, register: pattern}
    - {name: link, file: {path: "{{ d }}/l", src: f, state: link}}
    - {name: touched, file: {path: "{{ d }}/t", state: touch, mode: "0600"}}
    - {name: seen, stat: {path: "{{ d }}/f"}, register: seen}
    - {name: missing, lineinfile: {path: "{{ d }}/absent", line: x}, ignore_errors: yes, register: missing}
    - {name: shell, shell: "printf 'a\\n\\nb\\n\\n'; echo e >&2; exit 3", register: shell, failed_when: no}
    - name: results
      copy:
        dest: OUT/files.json
        content: "{{ values | to_nice_json }}"
      vars:
        values:
          copied: "{{ [copied.checksum, copied.mode, copied.size, copied.state, copied.changed] }}"
          line: "{{ [line.msg, line.backup, line.changed] }}"
          gone: "{{ [gone.msg, gone.found] }}"
          block: "{{ block.msg }}"
          pattern: "{{ [pattern.msg, pattern.rc | default('')] }}"
          stat: "{{ [seen.stat.exists, seen.stat.mode, seen.stat.size, seen.stat.checksum, seen.stat.isreg, seen.stat.islnk] }}"
          missing: "{{ [missing.rc, missing.msg | regex_replace('/.*/', ''), missing.failed] }}"
          shell: "{{ [shell.rc, shell.stdout, shell.stdout_lines, shell.stderr, shell.failed, shell.changed, shell.msg] }}"
