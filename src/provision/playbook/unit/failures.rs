//! How failed tasks and hosts affect the rest of the run.

use super::harness::Site;
use crate::run::RunOptions;

#[test]
fn failed_hosts_rejoin_the_next_play_after_clear_host_errors() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: one, fail: {msg: x}, when: inventory_hostname == 'a'}
  - {name: clear, meta: clear_host_errors}
  - {name: two, fail: {msg: y}, when: inventory_hostname == 'b'}
- {hosts: all, gather_facts: no, tasks: [{name: next, debug: {msg: z}}]}
",
    )]);
    let expected = "one: a=failed(x) b=skipped c=skipped\nclear: \ntwo: b=failed(y) c=skipped\nnext: a=z c=z\n";
    assert_eq!(site.run("a\nb\nc\n").normalized().text(), expected);
}

#[test]
fn errors_are_cleared_for_the_hosts_that_the_play_has_selected() {
    let site = Site::new(&[("chosen", "a\nb\n")]);
    let chosen = site.path("chosen").display().to_string();
    let plays = format!(
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {{name: one, fail: {{msg: x}}, when: inventory_hostname == 'a'}}
- hosts: '@{chosen}'
  gather_facts: no
  tasks:
  - {{name: remove, command: 'rm {chosen}'}}
  - {{name: clear, meta: clear_host_errors}}
- {{hosts: all, gather_facts: no, tasks: [{{name: next, debug: {{msg: z}}}}]}}
"
    );
    std::fs::write(site.path("site.yml"), plays).unwrap();
    let expected = "one: a=failed(x) b=skipped\nremove: b=changed\nclear: \nnext: a=z b=z\n";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

/// The handler uses `lookup('file')`: a failed host must still get files from the operator's machine.
#[test]
fn failed_hosts_run_their_handlers_if_forced() {
    let site = Site::with_handlers(
        "  - {name: change, command: echo x, notify: handle}\n  - {name: bad, fail: {msg: x}}\n",
        "  - {name: handle, debug: {msg: \"{{ lookup('file', 'site.yml') | length > 0 }}\"}}\n",
    );
    let options = RunOptions { force_handlers: true, ..RunOptions::default() };
    let text = site.run_with("a\n", options).normalized().text();
    assert_eq!(text, "change: a=changed\nbad: a=failed(x)\nhandle: a=True\n");
    assert_eq!(site.run("a\n").normalized().text(), "change: a=changed\nbad: a=failed(x)\n");
    let play = std::fs::read_to_string(site.path("site.yml")).unwrap();
    let play =
        play.replace("gather_facts: no", "gather_facts: no\n  force_handlers: '{{ 1 == 1 }}'");
    std::fs::write(site.path("site.yml"), play).unwrap();
    assert_eq!(site.run("a\n").normalized().text(), text);
}

/// The hosts that did not run the task must not continue as if it had succeeded.
#[test]
fn all_hosts_continue_with_rescue_if_a_run_once_task_fails() {
    let tasks = "  - block:
    - {name: once, fail: {msg: bad}, run_once: yes}
    - {name: next, debug: {msg: x}}
RESCUE
    always: [{name: always, debug: {msg: x}}]
  - {name: after, debug: {msg: x}}
";
    let run = |rescue: &str| {
        Site::with_handlers(&tasks.replace("RESCUE\n", rescue), "").run("a\nb\n").normalized()
    };
    assert_eq!(
        run("    rescue: [{name: rescue, debug: {msg: x}}]\n").text(),
        "once: a=rescued\nrescue: a=x b=x\nalways: a=x b=x\nafter: a=x b=x\n"
    );
    assert_eq!(run("").text(), "once: a=failed(bad)\nalways: a=x b=x\n");
}

/// As in Ansible, a task with `any_errors_fatal` fails on all hosts if it fails on any host.
#[test]
fn fatal_errors_lead_all_hosts_to_rescue_and_always() {
    let play = "\
- hosts: all
  gather_facts: no
  any_errors_fatal: yes
  tasks:
  - block:
    - {name: bad, fail: {msg: bad}, when: inventory_hostname == 'a'}
";
    let (never, after) = ("{name: never, debug: {msg: x}}", "  - {name: after, debug: {msg: x}}\n");
    let rescue = "    rescue: [{name: rescue, debug: {msg: x}}]\n";
    let always = "    always: [{name: always, debug: {msg: x}}]\n";
    let next = "- {hosts: all, gather_facts: no, tasks: [{name: next, debug: {msg: x}}]}\n";
    for (rest, expected) in [
        (
            format!("    - {never}\n{rescue}{always}{after}{next}"),
            "\
bad: a=rescued b=skipped
rescue: a=x b=x
always: a=x b=x
after: a=x b=x
next: a=x b=x
",
        ),
        (rescue.to_owned(), "bad: a=rescued b=skipped\nrescue: a=x b=x\n"),
        (
            format!("    - {never}\n{always}{after}{next}"),
            "bad: a=failed(bad) b=skipped\nalways: a=x b=x\nNO MORE HOSTS LEFT: \n",
        ),
    ] {
        let site = Site::new(&[("site.yml", &format!("{play}{rest}"))]);
        assert_eq!(site.run("a\nb\n").normalized().text(), expected, "{rest}");
    }
}

#[test]
fn hosts_outside_of_a_rescued_block_continue() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  any_errors_fatal: yes
  tasks:
  - {name: include, include_tasks: block.yml, when: inventory_hostname == 'a'}
  - {name: after, debug: {msg: x}}
",
        ),
        (
            "block.yml",
            "\
- block: [{name: bad, fail: {msg: bad}}]
  any_errors_fatal: yes
  rescue: [{name: rescue, debug: {msg: x}}]
",
        ),
    ]);
    let expected = "include: a=ok b=skipped\nbad: a=rescued\nrescue: a=x\nafter: a=x b=x\n";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

/// Host `b` has already left the block when the handler fails on `a`, so the block's `rescue` must
/// not run on `b`.
#[test]
fn fatal_errors_of_handlers_are_not_rescued() {
    for (condition, status) in [("yes", "changed"), ("inventory_hostname == 'a'", "ok")] {
        let site = Site::with_handlers(
            &format!(
                "  - block:
    - name: change
      command: echo x
      changed_when: {condition}
      notify: handle {{{{ inventory_hostname }}}}
    rescue: [{{name: rescue, debug: {{msg: x}}}}]
    always: [{{name: always, debug: {{msg: x}}}}]
  any_errors_fatal: yes
  post_tasks: [{{name: never, debug: {{msg: x}}}}]
"
            ),
            "  - {name: handle a, fail: {msg: bad}}\n  - {name: handle b, debug: {msg: x}}\n",
        );
        let expected = format!(
            "change: a=changed b={status}\nalways: a=x b=x\nhandle a: a=failed(bad)\nNO MORE HOSTS LEFT: \n"
        );
        assert_eq!(site.run("a\nb\n").normalized().text(), expected, "{condition}");
    }
}

#[test]
fn only_failed_tasks_with_any_errors_fatal_stop_other_hosts() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: one, fail: {msg: x}, when: inventory_hostname == 'a'}
  - {name: two, fail: {msg: y}, when: inventory_hostname == 'b', any_errors_fatal: yes}
  - {name: three, debug: {msg: z}}
",
    )]);
    let expected =
        "one: a=failed(x) b=skipped c=skipped\ntwo: b=failed(y) c=skipped\nNO MORE HOSTS LEFT: \n";
    assert_eq!(site.run("a\nb\nc\n").normalized().text(), expected);
}

#[test]
fn no_playbook_runs_after_one_that_has_failed() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: one, fail: {msg: x}, when: inventory_hostname == 'a'}
- {hosts: all, gather_facts: no, tasks: [{name: two, debug: {msg: x}}]}
",
        ),
        ("next.yml", "- {hosts: b, gather_facts: no, tasks: [{name: next, debug: {msg: x}}]}\n"),
    ]);
    let failed = "one: a=failed(x) b=skipped\ntwo: b=x\n";
    let run = |names: &[&str]| site.run_playbooks(names, "a\nb\n").normalized().text();
    assert_eq!(run(&["site.yml", "next.yml"]), failed);
    assert_eq!(run(&["next.yml", "site.yml"]), format!("next: b=x\n{failed}"));
}

#[test]
fn a_failed_run_once_task_ends_the_run() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: migrate, fail: {msg: bad}, run_once: yes}
- hosts: all
  gather_facts: no
  tasks: [{name: never, debug: {msg: x}}]
",
    )]);
    let log = site.run("a\nb\n").normalized();
    assert_eq!(log.text(), "migrate: a=failed(bad)\nNO MORE HOSTS LEFT: \n");
}

#[test]
fn a_batch_that_fails_ends_the_run() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  serial: 1
  tasks: [{name: t, fail: {msg: bad}, when: inventory_hostname == 'b'}]
- hosts: all
  gather_facts: no
  tasks: [{name: never, debug: {msg: x}}]
",
    )]);
    let log = site.run("a\nb\nc\n").normalized();
    assert_eq!(log.text(), "t: a=skipped\nt: b=failed(bad)\n");
}

#[test]
fn too_many_failures_stop_all_hosts() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  max_fail_percentage: 30
  tasks:
  - {name: t, fail: {msg: bad}, when: inventory_hostname == 'a'}
  - {name: u, debug: {msg: x}}
",
    )]);
    let log = site.run("a\nb\nc\n").normalized();
    assert_eq!(log.text(), "t: a=failed(bad) b=skipped c=skipped\nNO MORE HOSTS LEFT: \n");
}

#[test]
fn folders_in_place_of_files_are_errors() {
    for (task, cause) in [
        ("template: {src: d, dest: '{{ playbook_dir }}/out'}", "/templates/d is a directory"),
        ("template: {src: t.j2, dest: '{{ playbook_dir }}/out'}", "/templates/d is a directory"),
        ("debug: {msg: \"{{ lookup('template', 'd') }}\"}", "/templates/d is a directory"),
        ("debug: {msg: \"{{ lookup('file', 'd') }}\"}", "/files/d cannot be read"),
        ("script: d", "/files/d is a directory"),
        ("unarchive: {src: d, dest: '{{ playbook_dir }}'}", "/files/d is a directory"),
    ] {
        let play = format!("- {{hosts: all, gather_facts: no, tasks: [{{name: t, {task}}}]}}\n");
        let site = Site::new(&[
            ("site.yml", &play),
            ("files/d/a", "#!/bin/sh\n"),
            ("templates/d/a", "a\n"),
            ("templates/t.j2", "{% include 'd' %}\n"),
        ]);
        let text = site.run("a\n").normalized().text();
        assert!(text.starts_with("t: a=failed(") && text.contains(cause), "{task}: {text}");
    }
}
