//! What tasks do with the results of modules.

use super::harness::{Site, remote};
use crate::run::RunOptions;

/// A site with one play that gathers no facts. `tasks` are lines of YAML.
fn site(tasks: &str) -> Site {
    let play = format!("- hosts: all\n  gather_facts: no\n  tasks:\n{tasks}");
    Site::new(&[("site.yml", &play)])
}

#[test]
fn items_see_what_earlier_items_have_set() {
    let site = site(
        r#"  - {name: sum, set_fact: {sum: '{{ sum | default([]) + [item] }}'}, loop: [1, 2, 3]}
  - {name: first, command: 'test {{ item }} = 2', loop: [1, 2, 3], register: r, when: r is undefined or r is failed, ignore_errors: yes}
  - {name: see, debug: {msg: "{{ sum | join }} {{ r.results | selectattr('skipped', 'defined') | length }}"}}
"#,
    );
    let expected = "sum: a=ok\nfirst: a=ignored\nsee: a=123 1\n";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

#[test]
fn break_when_ends_a_loop() {
    let site = site(
        "  - {name: first, command: 'test {{ item }} = 2', loop: [1, 2, 3], register: r, ignore_errors: yes, loop_control: {break_when: r is succeeded}}
  - {name: see, debug: {msg: '{{ r.results | length }}'}}
",
    );
    assert_eq!(site.run("a\n").normalized().text(), "first: a=ignored\nsee: a=2\n");
}

#[test]
fn errors_of_some_items_can_be_ignored() {
    let run = |ignored: &str| {
        let task = format!(
            "  - {{name: loop, command: 'test {{{{ item }}}} = 1', loop: [1, 2, 3], ignore_errors: '{{{{ item {ignored} }}}}'}}\n"
        );
        site(&task).run("a\n").normalized().text()
    };
    assert_eq!(run("> 1"), "loop: a=ignored\n");
    assert_eq!(run("== 2"), "loop: a=failed(One or more items failed)\n");
}

#[test]
fn results_are_kept_if_their_conditions_are_invalid() {
    let site = site(
        "  - {name: bad, command: echo out, register: r, failed_when: r.absent == 1, ignore_errors: yes}
  - {name: see, debug: {msg: '{{ r.stdout }} {{ r.failed }}'}}
",
    );
    assert_eq!(site.run("a\n").normalized().text(), "bad: a=ignored\nsee: a=out True\n");
}

#[test]
fn conditions_see_attempts_and_new_facts() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: tried, command: echo x, register: r, until: r is succeeded, retries: 3, delay: 0, failed_when: r.attempts < 3}
  - {name: services, probe: {}, until: ansible_facts.services.x == 1, retries: 1, delay: 0}
  - {name: once, command: echo x, until: no, retries: 0}
  - {name: see, debug: {msg: '{{ r.attempts }}'}}
",
        ),
        (
            "library/probe",
            r#"#!/bin/sh
# WANT_JSON
echo '{"ansible_facts": {"services": {"x": 1}}}'
"#,
        ),
    ]);
    assert_eq!(
        site.run("a\n").normalized().text(),
        "tried: a=changed\nservices: a=ok\nonce: a=changed\nsee: a=3\n"
    );
}

#[test]
fn conditions_see_the_variables_that_their_task_sets() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {x: 1}
  tasks:
  - {name: set, set_fact: {x: 2}, changed_when: x == 2, failed_when: x != 2}
  - {name: tried, set_fact: {y: 3}, until: y == 3, retries: 1, delay: 0}
  - {name: included, include_vars: more.yml, changed_when: z == 'v2', failed_when: z != 'v2'}
",
        ),
        ("more.yml", "z: 'v{{ x }}'\n"),
    ]);
    let expected = "set: a=changed\ntried: a=ok\nincluded: a=changed\n";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

/// The host and the operator's machine must agree which items have changed. Otherwise the host
/// sends results for other module calls than expected, and counts as unreachable.
#[test]
fn random_conditions_are_the_same_on_both_machines() {
    let site = site(
        "  - {name: pick, command: 'echo {{ 1000 | random }}', loop: [1, 2, 3, 4, 5, 6, 7, 8], register: r, changed_when: 1000 | random < 500}
  - {name: use, command: 'echo {{ item.item }}', loop: '{{ r.results }}', when: item.changed}
",
    );
    assert_eq!(site.run_with("a\n", remote()).recap.0["a"].unreachable, 0);
}

#[test]
fn results_that_are_too_large_to_send_are_errors() {
    let site = site(
        r#"  - {name: big, slurp: {src: '{{ playbook_dir }}/big'}, register: r, ignore_errors: yes}
  - {name: more, command: echo x}
  - {name: see, debug: {msg: "{{ '15 MiB' in r.msg }}"}}
"#,
    );
    // In base64, these 12 MiB take 16 MiB.
    std::fs::write(site.path("big"), vec![0_u8; 12 << 20]).unwrap();
    let text = site.run_with("a\n", remote()).normalized().text();
    assert_eq!(text, "big: a=ignored\nmore: a=changed\nsee: a=True\n");
}

#[test]
fn equal_warnings_are_reported_once() {
    let site = site(
        "  - {name: one, find: {paths: '{{ playbook_dir }}/one'}, register: r}
  - {name: loop, find: {paths: '{{ playbook_dir }}/{{ item }}'}, loop: [one, two]}
  - {name: hidden, find: {paths: '{{ playbook_dir }}/three'}, no_log: yes}
  - {name: see, debug: {msg: '{{ r.warnings | length }}'}}
",
    );
    let log = site.run("a\nb\n").normalized();
    assert_eq!(log.text(), "one: a=ok b=ok\nloop: a=ok b=ok\nhidden: a=ok b=ok\nsee: a=1 b=1\n");
    assert_eq!(log.warnings.len(), 2, "{:?}", log.warnings);
    assert!(log.warnings[0].contains("/one'") && log.warnings[1].contains("/two'"));
}

/// In check mode, a task sees the files as earlier tasks would have left them.
#[test]
fn check_mode_tasks_see_real_files_unless_the_run_is_in_check_mode() {
    let copy = "copy: {content: a, dest: '{{ playbook_dir }}/made'}, check_mode: yes";
    let site = site(&format!("  - {{name: one, {copy}}}\n  - {{name: two, {copy}}}\n"));
    for (check, second) in [(true, "ok"), (false, "changed")] {
        let options = RunOptions { check, ..RunOptions::default() };
        let text = site.run_with("a\n", options).normalized().text();
        assert_eq!(text, format!("one: a=changed\ntwo: a={second}\n"), "check: {check}");
    }
}

#[test]
fn cacheable_variables_are_facts() {
    let site = site(
        "  - {name: set, set_fact: {ansible_x: 1, y: 2, cacheable: yes}}
  - {name: other, set_fact: y=3 cacheable=no}
  - {name: see, debug: {msg: '{{ ansible_facts }} {{ ansible_x }} {{ y }}'}}
  - {name: delegate, set_fact: {z: 4, cacheable: yes}, delegate_to: b, delegate_facts: yes}
  - {name: see, debug: {msg: '{{ hostvars.b.ansible_facts.z }} {{ hostvars.b.z }}'}}
",
    );
    let text = site.run("a\nb\n").normalized().text();
    let expected = "\
set: a=ok b=ok
other: a=ok b=ok
see: a={'x': 1, 'y': 2} 1 3 b={'x': 1, 'y': 2} 1 3
delegate: a=ok b=ok
see: a=4 4 b=4 4
";
    assert_eq!(text, expected);
}

#[test]
fn async_results_have_job_fields() {
    let site = site(
        "  - {name: wait, command: echo x, async: 10, poll: 1, register: r}
  - {name: see, debug: {msg: '{{ r.started }} {{ r.finished }} {{ r.ansible_job_id is defined }}'}}
",
    );
    assert_eq!(site.run("a\n").normalized().text(), "wait: a=changed\nsee: a=True True True\n");
}

/// In check mode, a task with `poll: 0` starts no job.
#[test]
fn async_jobs_count_as_finished_in_check_mode() {
    let site = site(
        "  - {name: start, command: echo x, async: 10, poll: 0, register: job}
  - {name: wait, async_status: {jid: '{{ job.ansible_job_id }}'}, register: r, until: r.finished, retries: 1, delay: 0}
  - {name: see, debug: {msg: '{{ r.finished }}'}}
",
    );
    let options = RunOptions { check: true, ..RunOptions::default() };
    let text = site.run_with("a\n", options).normalized().text();
    assert_eq!(text, "start: a=skipped\nwait: a=skipped\nsee: a=True\n");
}
