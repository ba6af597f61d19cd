//! Variables of hosts and groups that tasks add.

use super::harness::Site;
use crate::run::RunOptions;

/// A play that gathers no facts.
fn play(hosts: &str, tasks: &str) -> String {
    format!("- hosts: '{hosts}'\n  gather_facts: no\n  tasks:\n{tasks}")
}

/// A `debug` task that prints `text`.
fn debug_task(name: &str, text: &str) -> String {
    format!("  - {{name: {name}, debug: {{msg: \"{text}\"}}}}\n")
}

#[test]
fn hosts_have_the_variables_of_their_new_groups() {
    let tasks = [
        "  - {name: group, group_by: {key: 'os_{{ os }}'}}\n".to_owned(),
        debug_task("own", "{{ tool }}"),
        debug_task("other", "{{ hostvars.b.tool }} {{ hostvars.b.group_names | join }}"),
        "  - {name: some, debug: {msg: x}, when: package == 'apt'}\n".to_owned(),
    ];
    let plays = [
        play("all", &tasks.concat()),
        play("os_Debian", &debug_task("next", "{{ package }}")),
        play("ungrouped", &debug_task("never", "x")),
    ];
    let site = Site::new(&[
        ("site.yml", &plays.concat()),
        ("hosts.ini", "a os=Debian\nb os=Alpine\n"),
        ("group_vars/os_Debian.yml", "{package: apt, tool: '{{ package }}-get'}\n"),
        ("group_vars/os_Alpine/main.yml", "{package: apk, tool: '{{ package }}'}\n"),
    ]);
    let expected = "\
group: a=changed b=changed
own: a=apt-get b=apk
other: a=apk os_Alpine b=apk os_Alpine
some: a=x b=skipped
next: a=apt
";
    assert_eq!(site.run_with_files(RunOptions::default()).normalized().text(), expected);
}

#[test]
fn added_hosts_have_variables_of_groups_and_files() {
    let add = "  - add_host: {name: 'new:2222', groups: web, kind: task, line: task}
    name: add
    run_once: yes
";
    let text = "{{ of_group }} {{ of_section }} {{ kind }} {{ line }} {{ ansible_ssh_port }}";
    let plays = [play("all", add), play("new", &debug_task("see", text))];
    let site = Site::new(&[
        ("site.yml", &plays.concat()),
        ("hosts.ini", "[web]\na\n[web:vars]\nof_section=1\nkind=section\n"),
        ("group_vars/web.yml", "{of_group: 2, kind: group}\n"),
        ("host_vars/new.yml", "kind: file\n"),
    ]);
    let text = site.run_with_files(RunOptions::default()).normalized().text();
    assert_eq!(text, "add: a=changed\nsee: new=2 1 file task 2222\n");
}

#[test]
fn limit_selects_added_hosts_and_groups() {
    let tasks =
        "  - {name: add, add_host: {name: '{{ item }}', groups: '{{ item }}s'}, loop: [web, db]}
  - {name: group, group_by: {key: 'port_{{ port }}'}}
";
    let plays = [play("all", tasks), play("all", &debug_task("see", "x"))].concat();
    let site = Site::new(&[
        ("site.yml", &plays),
        ("hosts.ini", "[webs]\na port=1\nb port=2\n[dbs]\nc port=1\n"),
    ]);
    for (limit, expected) in [
        ("webs", "add: a=changed\ngroup: a=changed b=changed\nsee: a=x b=x web=x\n"),
        ("a", "add: a=changed\ngroup: a=changed\nsee: a=x\n"),
        (
            "all:!port_2",
            "\
add: a=changed
group: a=changed b=changed c=changed
see: a=x c=x db=x web=x
",
        ),
    ] {
        let options = RunOptions { limit: Some(limit.to_owned()), ..RunOptions::default() };
        assert_eq!(site.run_with_files(options).normalized().text(), expected, "{limit}");
    }
}

#[test]
fn implicit_localhost_can_be_added_to_groups() {
    let tasks =
        ["  - {name: group, group_by: {key: here}}\n", &debug_task("see", "{{ x }}")].concat();
    let plays = [
        play("localhost", &tasks),
        play("here", &debug_task("next", "{{ x }} {{ groups.all | join }}")),
    ];
    let site = Site::new(&[
        ("site.yml", &plays.concat()),
        ("hosts.ini", "a\n"),
        ("group_vars/here.yml", "x: 1\n"),
    ]);
    let text = site.run_with_files(RunOptions::default()).normalized().text();
    assert_eq!(text, "group: localhost=changed\nsee: localhost=1\nnext: localhost=1 a\n");
}

#[test]
fn mistakes_in_files_of_new_groups_fail_the_task() {
    let tasks = [
        "  - {name: group, group_by: {key: '{{ item }}'}, loop: [bad, good], ignore_errors: yes, register: r}\n",
        &debug_task(
            "see",
            "{{ r.results[0].msg | regex_replace('.*/', '') }} {{ group_names | join }}",
        ),
    ];
    let site = Site::new(&[
        ("site.yml", &play("all", &tasks.concat())),
        ("hosts.ini", "a\n"),
        ("group_vars/bad.yml", "- x\n"),
        ("group_vars/good.yml", "{x: 1, x: 2}\n"),
    ]);
    let log = site.run_with_files(RunOptions::default()).normalized();
    let text = log.text();
    assert!(text.starts_with("group: a=ignored\nsee: a=bad.yml"), "{text}");
    assert!(text.ends_with("must contain variables as 'key: value', not a list good\n"), "{text}");
    assert!(
        log.warnings[0].contains("the key 'x' is in the same dictionary"),
        "{:?}",
        log.warnings
    );
}
