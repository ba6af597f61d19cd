//! Forms of tasks, loops and handlers, with the results of ansible-core 2.19.

use super::harness::Site;
use crate::run::RunOptions;
use crate::{LoadOptions, Tags};

#[test]
fn loops_have_the_items_that_they_have_in_ansible() {
    const LOOPS: [(&str, &str, &str); 12] = [
        ("with_file: [one, two]", "item", "1st 2nd"),
        ("with_lines: [echo a; echo b]", "item", "a b"),
        ("with_subelements: ['{{ users }}', keys]", "item.0.n ~ item.1", "u1 u2 v3"),
        ("with_together: [[a, b], [1]]", "item.0 ~ item.1 | default('-', true)", "a1 b-"),
        ("with_first_found: [{files: [gone, two], paths: [files]}]", "item | basename", "two"),
        ("with_items: '{{ deep }}'", "item", "1 2 [3]"),
        ("with_flattened: '{{ deep }}'", "item", "1 2 3"),
        ("with_indexed_items: [x, y]", "item.0 ~ item.1", "0x 1y"),
        ("with_inventory_hostnames: ['all:!a']", "item", "b"),
        ("with_fileglob: ['*e']", "item | basename", "one"),
        ("with_random_choice: [x, x]", "item", "x"),
        ("with_dict: {k: v}", "item.key ~ item.value", "kv"),
    ];
    let mut play = "\
- hosts: a
  gather_facts: no
  vars: {users: [{n: u, keys: [1, 2]}, {n: v, keys: [3]}], deep: [1, [2, [3]]]}
  tasks:
"
    .to_owned();
    let mut expected = String::new();
    for (loop_keyword, text, items) in LOOPS {
        let see = "{{ r.results | map(attribute='msg') | join(' ') }}";
        play.push_str(&format!(
            r#"  - name: loop
    debug: {{msg: "{{{{ {text} }}}}"}}
    register: r
    {loop_keyword}
  - {{name: see, debug: {{msg: "{see}"}}}}
"#
        ));
        expected.push_str(&format!("loop: a=ok\nsee: a={items}\n"));
    }
    let site = Site::new(&[("site.yml", &play), ("files/one", "1st\n"), ("files/two", "2nd\n")]);
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

#[test]
fn a_loop_without_a_value_runs_once() {
    let play =
        "- hosts: a\n  gather_facts: no\n  tasks:\n  - {name: see, debug: {msg: once}, loop: ~}\n";
    assert_eq!(Site::new(&[("site.yml", play)]).run("a\n").normalized().text(), "see: a=once\n");
}

#[test]
fn actions_and_environments_have_several_forms() {
    let play = r#"- hosts: a
  user: ann
  gather_facts: no
  environment: {A: play, B: play}
  tasks:
  - {name: line, action: command printenv A, register: r1}
  - {name: mapping, action: {module: shell, args: {cmd: 'echo $A$B'}}, environment: {B: task}, register: r2}
  - {name: keys, action: {module: command, cmd: echo x}, register: r3}
  - {name: here, local_action: command echo here, register: r4}
  - {name: debug, local_action: {module: debug, msg: '{{ inventory_hostname }}'}, register: r5}
  - {name: args, command: pwd, args: {chdir: /}, register: r6}
  - {name: free, shell: echo a=b chdir=/ && pwd, register: r7}
  - {name: collection, ansible.legacy.command: echo y, register: r8}
  - block: [{name: block, shell: 'echo $A$B$C', register: r9}]
    environment: [{B: block}, {C: '{{ 1 + 1 }}'}]
  - name: see
    debug: {msg: '{{ [r1, r2, r3, r4, r6, r7, r8, r9] | map(attribute="stdout_lines") | flatten | join(" ") }} {{ r5.msg }}'}
"#;
    let text = Site::new(&[("site.yml", play)]).run("a\n").normalized().text();
    assert!(text.ends_with("see: a=play playtask x here / a=b / y playblock2 a\n"), "{text}");
}

/// Facts must not name the module, since hosts control their facts, and the task may run on the
/// operator's machine.
#[test]
fn variables_can_name_the_module() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {shows: debug}
  roles: [r]
  tasks:
  - {name: of play, action: '{{ shows }} msg=x'}
  - {name: skipped, action: '{{ absent }} x=1', when: no}
  - {name: set, set_fact: {shows: command, fact: debug}}
  - {name: changed, action: '{{ shows }} touch {{ playbook_dir }}/proof', ignore_errors: yes}
  - {name: of fact, action: '{{ fact }} msg=x', ignore_errors: yes}
",
        ),
        ("roles/r/defaults/main.yml", "tool: fail\n"),
        (
            "roles/r/tasks/main.yml",
            "\
- {name: of host, action: '{{ tool }} echo a=b; echo c', register: r}
- {name: see, debug: {msg: '{{ r.stdout_lines | length }}'}}
",
        ),
    ]);
    let expected = "\
r : of host: a=changed b=changed
r : see: a=1 b=2
of play: a=x b=x
skipped: a=skipped b=skipped
set: a=ok b=ok
changed: a=ignored b=ignored
of fact: a=ignored b=ignored
";
    assert_eq!(site.run("a tool=command\nb tool=shell\n").normalized().text(), expected);
    assert!(!site.path("proof").exists());
}

/// The tags of an include select the include itself, but not the tasks in its file.
#[test]
fn tags_select_included_tasks_only_with_apply() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: plain, include_tasks: more.yml, tags: include}
  - {name: applied, include_tasks: {file: more.yml, apply: {tags: ap}}, tags: include}
  - {name: both, debug: {msg: x}, tags: 'one,two'}
  - {name: change, command: 'true', tags: include, notify: handle}
  handlers: [{name: handle, debug: {msg: x}, tags: other}]
",
        ),
        (
            "more.yml",
            "- {name: inner, debug: {msg: x}}\n- {name: tagged, debug: {msg: x}, tags: t}\n",
        ),
    ]);
    for (only, expected) in [
        ("include", "plain: a=ok\napplied: a=ok\nchange: a=changed\nhandle: a=x\n"),
        (
            "include ap",
            "\
plain: a=ok
applied: a=ok
inner: a=x
tagged: a=x
change: a=changed
handle: a=x
",
        ),
        ("t", ""),
        ("two", "both: a=x\n"),
    ] {
        let only = only.split(' ').map(str::to_owned).collect();
        let tags = Tags { only, ..Tags::default() };
        let load = LoadOptions { tags, ..LoadOptions::default() };
        let options = RunOptions { load, ..RunOptions::default() };
        assert_eq!(site.run_with("a\n", options).normalized().text(), expected);
    }
}

#[test]
fn handlers_can_have_templates_files_and_handlers_of_their_own() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {service: web}
  roles: [r]
  tasks:
  - {name: change, command: 'true', notify: [restart web, 'r : handle', more, first]}
  handlers:
  - {name: first, command: 'true', notify: [last, second]}
  - {name: second, debug: {msg: x}}
  - {name: 'restart {{ service }}', debug: {msg: x}}
  - {name: handle, debug: {msg: play}}
  - {name: more, include_tasks: more.yml}
  - {name: last, debug: {msg: x}}
",
        ),
        ("more.yml", "- {name: inner, debug: {msg: x}}\n"),
        ("roles/r/handlers/main.yml", "- {name: handle, debug: {msg: role}}\n"),
    ]);
    let expected = "\
change: a=changed
r : handle: a=role
first: a=changed
second: a=x
restart web: a=x
more: a=ok
inner: a=x
last: a=x
";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

/// A missing file fails the host, unless a block has a `rescue`.
/// `ignore_errors` applies only to errors in the template of the file name.
#[test]
fn errors_in_included_files_cannot_be_ignored() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: template, include_tasks: '{{ absent }}.yml', ignore_errors: yes}
  - block: [{name: rescued, include_tasks: gone.yml}]
    rescue: [{name: rescue, debug: {msg: x}}]
  - {name: role, include_role: {name: gone}, ignore_errors: yes, when: inventory_hostname == 'a'}
  - {name: loop, include_tasks: '{{ item }}.yml', loop: [gone], ignore_errors: yes}
  - {name: never, debug: {msg: x}}
",
    )]);
    let text = site.run("a\nb\n").normalized().text();
    let begin = "\
template: a=ignored b=ignored
rescued: a=rescued b=rescued
rescue: a=x b=x
role: a=failed(";
    assert!(text.starts_with(begin), "{text}");
    assert!(text.contains("loop: b=failed(") && !text.contains("never"), "{text}");
}

#[test]
fn batches_have_the_sizes_and_the_order_of_the_play() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: all
  gather_facts: no
  serial: ['1', '50%', 5]
  order: reverse_inventory
  tasks: [{name: see, debug: {msg: "{{ ansible_play_batch | join }}"}}]
"#,
    )]);
    let text = site.run("a\nb\nc\nd\ne\n").normalized().text();
    assert_eq!(text, "see: e=e\nsee: c=dc d=dc\nsee: a=ba b=ba\n");
}

#[test]
fn end_host_ends_only_the_current_play() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: end, meta: end_host, when: inventory_hostname == 'a'}
  - {name: after, command: 'true', notify: handle}
  handlers: [{name: handle, debug: {msg: x}}]
- {hosts: all, gather_facts: no, strategy: free, tasks: [{name: next, debug: {msg: x}}]}
",
    )]);
    let expected = "end: \nafter: b=changed\nhandle: b=x\nnext: a=x b=x\n";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

#[test]
fn argument_specs_can_have_templates() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  vars: {allowed: [a, b], kind: c}
  tasks: [{name: check, validate_argument_spec: {argument_spec: {kind: {choices: '{{ allowed }}'}}}}]
",
    )]);
    let cause = "Validation of arguments failed:\nvalue of kind must be one of: a, b, got: c";
    assert_eq!(site.run("a\n").normalized().text(), format!("check: a=failed({cause})\n"));
}

#[test]
fn the_verbosity_of_debug_can_be_text() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: quiet, debug: msg=x verbosity=2}
  - {name: template, debug: {msg: x, verbosity: '{{ 2 }}'}}
  - {name: omitted, debug: {msg: x, verbosity: '{{ absent | default(omit) }}'}}
  - {name: shown, debug: msg=x verbosity=1}
  - {name: wrong, debug: msg=x verbosity=high}
",
    )]);
    let options = RunOptions { verbosity: 1, ..RunOptions::default() };
    let expected = "\
quiet: a=skipped
template: a=skipped
omitted: a=x
shown: a=x
wrong: a=failed(verbosity must be a whole number, not \"high\")
";
    assert_eq!(site.run_with("a\n", options).normalized().text(), expected);
}

#[test]
fn the_list_of_a_loop_cannot_be_omitted() {
    let omitted = "'{{ absent | default(omit) }}'";
    let play = format!(
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {{name: some, debug: {{msg: x}}, with_items: [{omitted}, 1], register: r}}
  - {{name: see, debug: {{msg: '{{{{ r.results | length }}}}'}}}}
  - {{name: unused, debug: {{msg: x}}, with_items: {omitted}, when: absent is defined}}
  - {{name: loop, debug: {{msg: x}}, loop: {omitted}, ignore_errors: yes}}
  - {{name: items, debug: {{msg: x}}, with_items: {omitted}}}
"
    );
    let cause = "the list of the loop is omitted; use default([]) for a loop without items";
    let expected = format!(
        "\
some: a=ok
see: a=1
unused: a=skipped
loop: a=ignored
items: a=failed({cause})
"
    );
    assert_eq!(Site::new(&[("site.yml", &play)]).run("a\n").normalized().text(), expected);
}
