//! Which tasks and handlers run, and in which order.

use super::harness::{Site, remote};
use super::hosts::TestHosts;
use crate::run::RunOptions;

#[test]
fn notify_is_rendered_for_each_item() {
    let site = Site::with_handlers(
        "  - {name: loop, command: 'echo {{ item }}', loop: [a, b, c], when: item != 'c', notify: 'restart {{ item }}'}
  - block: [{name: inner, command: echo x}]
    notify: of block
",
        "  - {name: restart a, debug: {msg: a}}
  - {name: restart b, debug: {msg: b}}
  - {name: restart c, debug: {msg: c}}
  - {name: of block, debug: {msg: d}}
",
    );
    let expected = "\
loop: a=changed
inner: a=changed
restart a: a=a
restart b: a=b
of block: a=d
";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

#[test]
fn notify_can_have_items_and_lookups() {
    let site = Site::with_handlers(
        "  - {name: change, command: echo x, loop: [one, two], notify: \"{{ item }}{{ lookup('env', 'NO_SUCH_VARIABLE') }}\"}\n",
        "  - {name: one, debug: {msg: 1}}\n  - {name: two, debug: {msg: 2}}\n",
    );
    assert_eq!(site.run("a\n").normalized().text(), "change: a=changed\none: a=1\ntwo: a=2\n");
}

#[test]
fn first_host_decides_whether_the_play_ends() {
    let site = Site::with_handlers(
        "  - {name: end, meta: end_play, when: inventory_hostname == 'b'}
  - {name: more, debug: {msg: x}}
  - {name: really, meta: end_play, when: inventory_hostname == 'a'}
  - {name: never, debug: {msg: x}}
",
        "  - {name: unused, debug: {msg: x}}\n",
    );
    assert_eq!(site.run("a\nb\n").normalized().text(), "end: \nmore: a=x b=x\nreally: \n");
}

/// If `pause` ignored an invalid duration, it would prompt the operator instead, and would not wait
/// at all without a terminal.
#[test]
fn pause_refuses_invalid_durations() {
    let site = Site::with_handlers(
        "  - {name: soon, pause: {seconds: soon}, ignore_errors: yes}
  - {name: both, pause: {seconds: 0, minutes: 0}, ignore_errors: yes}
  - {name: short, pause: {seconds: 0}}
",
        "  - {name: unused, debug: {msg: x}}\n",
    );
    assert_eq!(
        site.run("a\n").normalized().text(),
        "soon: a=ignored\nboth: a=ignored\nshort: a=ok\n"
    );
}

#[test]
fn conditions_of_imported_playbooks_apply_to_gathering_facts() {
    let site = Site::new(&[
        ("site.yml", "- {import_playbook: other.yml, when: enabled | default(false)}\n"),
        ("other.yml", "- {hosts: all, tasks: [{name: task, debug: {msg: x}}]}\n"),
    ]);
    let text = site.run("a\n").normalized().text();
    assert_eq!(text, "Gathering Facts: a=skipped\ntask: a=skipped\n");
}

#[test]
fn old_playbooks_name_the_package_manager_by_a_variable() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: install, action: '{{ ansible_pkg_mgr }} name=x state=present', when: false}
",
    )]);
    assert_eq!(site.run("a\n").normalized().text(), "install: a=skipped\n");
}

#[test]
fn hosts_wait_for_included_tasks_of_other_hosts() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {made: '{{ playbook_dir }}/made'}
  tasks:
  - {name: include, include_tasks: create.yml, when: inventory_hostname == 'a'}
  - {name: join, command: 'rm {{ made }}', when: inventory_hostname == 'b'}
",
        ),
        (
            "create.yml",
            "- {name: wait, command: sleep 0.2}\n- {name: create, command: 'touch {{ made }}'}\n",
        ),
    ]);
    let expected = "\
include: a=ok b=skipped
wait: a=changed
create: a=changed
join: a=skipped b=changed
";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

#[test]
fn hosts_wait_after_each_task_with_the_linear_strategy() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  strategy: linear
  vars: {made: '{{ playbook_dir }}/made'}
  tasks:
  - {name: create, shell: 'sleep {{ delay }}; touch {{ made }}-{{ delay }}'}
  - {name: check, command: 'test -e {{ made }}-0.2'}
",
    )]);
    let expected = "create: a=changed b=changed\ncheck: a=changed b=changed\n";
    assert_eq!(site.run("a delay=0.2\nb delay=0\n").normalized().text(), expected);
}

#[test]
fn forks_limit_the_hosts_that_work_at_the_same_time() {
    let site = Site::with_handlers(
        "  - {name: alone, shell: 'mkdir lock && sleep 0.1 && rmdir lock', args: {chdir: '{{ playbook_dir }}'}}\n",
        "  - {name: unused, debug: {msg: x}}\n",
    );
    let options = RunOptions { forks: Some(1), ..RunOptions::default() };
    let text = site.run_with("a\nb\nc\n", options).normalized().text();
    assert_eq!(text, "alone: a=changed b=changed c=changed\n");
}

/// Only the first host runs the handlers that a `run_once` task notifies.
#[test]
fn run_once_tasks_run_on_the_first_host() {
    for strategy in ["", "  strategy: linear\n"] {
        let play = format!(
            "\
- hosts: all
  gather_facts: no
{strategy}  tasks:
  - {{name: before, debug: {{msg: x}}}}
  - {{name: one, command: echo x, run_once: yes, notify: handle}}
  - {{name: two, command: echo x, run_once: yes}}
  - {{name: after, debug: {{msg: x}}}}
  handlers: [{{name: handle, debug: {{msg: x}}}}]
"
        );
        let text = Site::new(&[("site.yml", &play)]).run("a\nb\n").normalized().text();
        let expected = "\
before: a=x b=x
one: a=changed
two: a=changed
after: a=x b=x
handle: a=x
";
        assert_eq!(text, expected, "{strategy}");
    }
}

/// The operator skips the second task and a handler.
#[test]
fn the_operator_confirms_each_task() {
    let site = Site::with_handlers(
        "  - {name: one, command: echo x, notify: [handle, other]}
  - {name: two, command: echo x}
  - {name: three, command: echo x, run_once: yes}
  - {name: end, meta: flush_handlers}
  - {name: four, debug: {msg: x}}
  - {name: five, debug: {msg: x}}
",
        "  - {name: handle, debug: {msg: x}}\n  - {name: other, debug: {msg: x}}\n",
    );
    let options = RunOptions { asks_before_tasks: true, ..RunOptions::default() };
    let log =
        site.run_with_answers("a\nb\n", options, &["y", "", "yes", "n", "Y", "c"]).normalized();
    let expected = "one: a=changed b=changed\nthree: a=changed\nend: \nother: a=x b=x\nfour: a=x b=x\nfive: a=x b=x\n";
    assert_eq!(log.text(), expected);
    let question = |task: &str| format!("Perform task: TASK: {task} (N)o/(y)es/(c)ontinue");
    let asked = ["one", "two", "three", "handle", "other", "four"].map(question);
    assert_eq!(log.questions, asked);
}

#[test]
fn end_play_ends_all_batches_and_end_batch_only_one() {
    for (end, expected) in [("end_play", "end: \n"), ("end_batch", "end: \nend: \n")] {
        let play = format!(
            "\
- hosts: all
  gather_facts: no
  serial: 1
  tasks:
  - {{name: end, meta: {end}}}
  - {{name: never, debug: {{msg: x}}}}
"
        );
        let text = Site::new(&[("site.yml", &play)]).run("a\nb\n").normalized().text();
        assert_eq!(text, expected, "{end}");
    }
}

/// Delegated tasks must run concurrently, for example to wait for several rebooting hosts.
#[test]
fn hosts_delegate_slow_tasks_at_the_same_time() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - name: meet
    delegate_to: localhost
    shell: {cmd: 'touch {{ inventory_hostname }}; for n in $(seq 100); do test -e a -a -e b && exit 0; sleep 0.1; done; exit 1', chdir: '{{ playbook_dir }}'}
",
    )]);
    assert_eq!(site.run("a\nb\n").normalized().text(), "meet: a=changed b=changed\n");
}

#[test]
fn all_hosts_have_the_results_of_a_run_once_task() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  pre_tasks: [{name: once, command: echo x, run_once: yes, register: r}]
  tasks: [{name: see, debug: {msg: '{{ r.stdout }}'}}]
",
    )]);
    assert_eq!(site.run("a\nb\n").normalized().text(), "once: a=changed\nsee: a=x b=x\n");
}

#[test]
fn keywords_with_omit_have_no_effect() {
    let site = Site::with_handlers(
        "  - {name: here, command: echo x, delegate_to: '{{ absent | default(omit) }}', run_once: '{{ absent | default(omit) }}'}\n",
        "  - {name: unused, debug: {msg: x}}\n",
    );
    let test_hosts = TestHosts::default();
    let log = site.run_on("a\nb\n", remote(), &test_hosts).normalized();
    assert_eq!(log.text(), "here: a=changed b=changed\n");
    assert!(test_hosts.calls.lock().unwrap().is_empty(), "the task runs on its own hosts");
}

/// The result of the lookup `pipe` must not be reused for the next loop item.
#[test]
fn keywords_can_have_lookups() {
    let site = Site::with_handlers(
        r#"  - {name: one, command: 'false', ignore_errors: "{{ lookup('pipe', 'echo yes') }}"}
  - {name: items, command: 'test {{ item }} = 1', loop: [1, 2, 1], ignore_errors: "{{ lookup('pipe', 'test ' ~ item ~ ' = 2 && echo yes || echo no') }}"}
  - {name: list, debug: {msg: x}, loop: '{{ absent }}', ignore_errors: "{{ lookup('pipe', 'echo yes') }}"}
  - {name: shown, debug: {msg: x}, no_log: "{{ lookup('env', 'NO_SUCH_VARIABLE') == 'x' }}"}
  - {name: fatal, command: 'test {{ inventory_hostname }} = a', any_errors_fatal: "{{ lookup('pipe', 'echo yes') }}"}
  - {name: never, debug: {msg: x}}
"#,
        "  - {name: unused, debug: {msg: x}}\n",
    );
    let log = site.run("a\nb\n").normalized().text();
    let expected = "\
one: a=ignored b=ignored
items: a=ignored b=ignored
list: a=ignored b=ignored
shown: a=x b=x
";
    assert!(log.starts_with(expected), "{log}");
    assert!(log.contains("fatal: a=changed b=failed(") && !log.contains("never"), "{log}");
}

#[test]
fn included_tasks_inherit_the_keywords_of_apply() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - name: include
    include_tasks:
      file: more.yml
      apply: {when: [x is defined, x == 1], module_defaults: {debug: {msg: usual}}}
    vars: {x: 1}
",
        ),
        ("more.yml", "- {name: see, debug: }\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "include: a=ok\nsee: a=usual\n");
}
