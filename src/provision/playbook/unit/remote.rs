//! Hosts that are unreachable, reboot, or send unexpected results.

use super::harness::{Site, remote};
use super::hosts::TestHosts;
use crate::run::{Counts, RunOptions};
use crate::{Dialect, LoadOptions};
use serde_json::json;
use std::sync::Mutex;

/// The operator's machine treats everything that a host sends as data, even when a template uses
/// it.
#[test]
fn results_cannot_run_anything_on_the_operators_machine() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: run, command: echo x, register: r}
  - {name: shown, debug: {msg: '{{ r.stdout }}'}}
  - {name: named, debug: {var: '{{ r.stdout }}'}}
  - {name: quoted, debug: {msg: no}, when: "'{{ r.quoted }}' == 'a'"}
  - {name: bare, debug: {msg: no}, when: "'a' == {{ r.bare }}"}
  - {name: added, add_host: {name: new, text: '{{ r.stdout }}'}}
  - {name: there, command: echo y}
  - {name: fetched, fetch: {src: '{{ r.path }}', dest: got}, ignore_errors: yes}
- {hosts: new, gather_facts: no, tasks: [{name: new, debug: {msg: '{{ text }}'}}]}
"#,
    )]);
    let modify_result = |result: &mut serde_json::Map<String, serde_json::Value>| {
        let command = "lookup('pipe', 'touch proof')";
        let more = json!({
            "stdout": format!("{{{{ {command} }}}}"), "quoted": format!("' ~ {command} ~ '"), "bare": command,
            "path": "/../../outside", "_ansible_delegated_vars": {"ansible_delegated_host": "x"},
            "ansible_facts": {"ansible_connection": "local", "inventory_hostname": "b", "groups": {}},
        });
        result.extend(more.as_object().cloned().unwrap());
    };
    let test_hosts = TestHosts { modify_result: Some(modify_result), ..TestHosts::default() };
    let text = "{{ lookup('pipe', 'touch proof') }}";
    let expected = format!(
        "\
run: a=changed
shown: a={text}
named: a=
quoted: a=skipped
bare: a=skipped
added: a=changed
there: a=changed
fetched: a=ignored
new: new={text}
"
    );
    assert_eq!(site.run_on("a\n", remote(), &test_hosts).normalized().text(), expected);
    assert!(!site.path("proof").exists() && !site.path("got").exists());
    assert!(test_hosts.calls.lock().unwrap().is_empty(), "no task ran on the operator's machine");
}

#[test]
fn hosts_receive_only_the_values_that_their_tasks_use() {
    let play = "\
- hosts: all
  gather_facts: no
  vars_files: [vault.yml]
  tasks:
  - {command: 'echo {{ tokens.own }}', when: tokens.other != ''}
  - {template: {src: t.j2, dest: '{{ playbook_dir }}/t'}}
  - {command: 'echo {{ item.key }}', loop: '{{ tokens | dict2items }}'}
  - {command: 'echo {{ tokens.other }}', when: false}
";
    let passwords = mesoform_inventory::VaultPasswords::new(Vec::new(), vec!["sesame".into()]);
    let vault = "tokens: {own: secret-in-use, other: unused-secret}";
    let vault = passwords.key(None).unwrap().encrypt(vault.as_bytes()).unwrap();
    let template = "{{ hostvars.a.key | length }}";
    let site = Site::new(&[("site.yml", play), ("vault.yml", &vault), ("t.j2", template)]);
    let (mut options, test_hosts) = (remote(), TestHosts::default());
    options.load.secrets = passwords;
    let log = site.run_on("a key=unused-secret\n", options, &test_hosts);
    assert_eq!(log.recap.0["a"].changed, 3);
    let received = test_hosts.received.into_inner().unwrap().concat();
    assert!(
        received.contains("secret-in-use") && !received.contains("unused-secret"),
        "{received}"
    );
}

#[test]
fn no_item_begins_after_a_lost_connection() {
    let site = Site::with_handlers("  - {command: 'echo {{ item }}', loop: [1, 2, 3]}\n", "");
    let test_hosts = TestHosts { failing_connections: 1.into(), ..TestHosts::default() };
    assert_eq!(site.run_on("a\n", remote(), &test_hosts).recap.0["a"].unreachable, 1);
    assert_eq!(test_hosts.received.into_inner().unwrap(), [""; 0]);
}

#[test]
fn delegated_tasks_use_the_password_of_their_host() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: a
  gather_facts: no
  become: yes
  tasks:
  - {name: other, command: id, delegate_to: b}
  - {name: third, command: id, delegate_to: c}
  - {name: here, command: id, delegate_to: localhost}
",
    )]);
    let hosts = r#"a ansible_become_password=one
b ansible_become_password="{{ lookup('env', 'NO_SUCH_VARIABLE') | default('two', true) }}"
c ansible_become_method=community.general.doas ansible_doas_pass=three ansible_sudo_pass=x
"#;
    let test_hosts = TestHosts::default();
    site.run_on(hosts, remote(), &test_hosts);
    let calls = test_hosts.calls.into_inner().unwrap();
    let call = |host: Option<&str>, password: Option<&str>| {
        (host.map(str::to_owned), "command".to_owned(), password.map(str::to_owned))
    };
    let expected = [call(Some("b"), Some("two")), call(Some("c"), Some("three")), call(None, None)];
    assert_eq!(calls, expected);
}

/// Ansible 1.9 to 2.7 ignored the keyword `connection` of delegated tasks. In all versions, the
/// task's variables have priority over the keyword.
#[test]
fn delegated_tasks_use_the_connection_of_their_host_or_the_keyword() {
    let play = "\
- hosts: a
  gather_facts: no
  tasks:
  - {name: keyword, ping: , delegate_to: b, connection: local}
  - {name: variable, ping: , delegate_to: c, connection: local}
  - {name: usual, ping: , delegate_to: b}
  - {name: remote, ping: , delegate_to: b, connection: local, vars: {ansible_connection: ssh}}
  - {name: local, ping: , delegate_to: b, vars: {ansible_connection: local}}
";
    let site = Site::new(&[("site.yml", play)]);
    for (dialect, expected) in [
        (Dialect::Modern, [None, Some("c"), Some("b"), Some("b"), None]),
        (Dialect::Legacy, [Some("b"), Some("c"), Some("b"), Some("b"), None]),
    ] {
        let load = LoadOptions { dialect: Some(dialect), ..LoadOptions::default() };
        let test_hosts = TestHosts::default();
        let options = RunOptions { load, ..remote() };
        site.run_on("a\nb\nc ansible_connection=ssh\n", options, &test_hosts);
        let calls = test_hosts.calls.into_inner().unwrap();
        let hosts: Vec<Option<&str>> = calls.iter().map(|(host, ..)| host.as_deref()).collect();
        assert_eq!(hosts, expected, "{dialect}");
    }
}

#[test]
fn plays_continue_after_a_reboot() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: a
  gather_facts: no
  tasks:
  - {name: before, set_fact: {x: 1}}
  - {name: again, reboot: {msg: "it's time", reboot_timeout: 5}, register: r}
  - {name: wait, wait_for_connection: {timeout: 5}}
  - {name: after, command: echo x}
  - {name: see, debug: {msg: '{{ x }} {{ r.rebooted }} {{ r.elapsed }}'}}
"#,
    )]);
    let test_hosts = TestHosts::default();
    let text = site.run_on("a\n", remote(), &test_hosts).normalized().text();
    let expected = "\
before: a=ok
again: a=changed
wait: a=ok
after: a=changed
see: a=1 True 0
";
    assert_eq!(text, expected);
    assert_eq!(*test_hosts.boots.lock().unwrap(), 1);
    let local = site.run("a\n").normalized().text();
    assert!(local.contains("again: a=failed(Running reboot with local connection"), "{local}");
}

#[test]
fn unreachable_hosts_stop_at_the_next_task_without_ignore_unreachable() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: ignored, ping: {}, ignore_unreachable: yes, register: r}
  - {name: see, debug: {msg: '{{ r.unreachable | default(false) }}'}}
  - {name: needed, ping: {}}
  - {name: after, debug: {msg: x}}
",
    )]);
    let log = site.run_on("lost\na\n", remote(), &TestHosts::default()).normalized();
    let expected = "\
ignored: a=ok lost=unreachable
see: a=False lost=True
needed: a=ok lost=unreachable
after: a=x
";
    assert_eq!(log.text(), expected);
    let counts = Counts { ok: 2, ignored: 1, unreachable: 1, ..Counts::default() };
    assert_eq!(log.recap.0["lost"], counts);
}

#[test]
fn hosts_are_connected_again_after_a_failed_connection() {
    let tasks =
        "  - {name: lost, command: id, ignore_unreachable: yes}\n  - {name: again, command: id}\n";
    let test_hosts = TestHosts { failing_connections: Mutex::new(1), ..TestHosts::default() };
    let text =
        Site::with_handlers(tasks, "").run_on("a\n", remote(), &test_hosts).normalized().text();
    assert_eq!(text, "lost: a=unreachable\nagain: a=changed\n");
}

#[test]
fn connection_variables_count_from_every_source_and_for_each_task() {
    let play = "\
- hosts: a
  gather_facts: no
  remote_user: play
  vars: {ansible_port: 1}
  tasks:
  - ping:
  - {ping: , remote_user: '{{ item }}', port: 2, loop: [ann, bob]}
  - {ping: , vars: {ansible_user: task}}
  - set_fact: {ansible_host: '{{ hostvars.b.ansible_host }}'}
  - {ping: , ignore_unreachable: yes}
  - {ping: , delegate_to: b}
  - {ping: , delegate_to: outside, vars: {ansible_host: '{{ item }}'}, loop: [third]}
  - add_host: {name: new, ansible_host: fourth}
- hosts: new
  connection: local
  gather_facts: no
  tasks:
  - ping:
  - {ping: , connection: ssh, port: 3}
";
    let (site, test_hosts) = (Site::new(&[("site.yml", play)]), TestHosts::default());
    site.run_on("a ansible_host=first\nb ansible_host=second\n", remote(), &test_hosts);
    let line = |target: &crate::run::Target| {
        let values =
            target.vars.values().map(|value| format!(" {}", mesoform_modules::text_of(value)));
        format!("{}:{}\n", target.host, values.collect::<String>())
    };
    let expected = "\
a: first 1 play
a: first 1 ann
a: first 1 bob
a: first 1 task
a: second 1 play
b: second 1 play
outside: third 1 play
new:
new: fourth 3
";
    assert_eq!(test_hosts.targets.lock().unwrap().iter().map(line).collect::<String>(), expected);
}

#[test]
fn synchronize_connects_as_rsync_would() {
    let task = "  - synchronize: {src: site.yml, dest: '{{ playbook_dir }}/copy', dest_port: 2222, private_key: /key, verify_host: yes}\n";
    let hosts = TestHosts::default();
    Site::with_handlers(task, "").run_on("a\n", remote(), &hosts);
    let expected = json!({ "ansible_ssh_port": "2222", "ansible_ssh_private_key_file": "/key", "ansible_ssh_host_key_checking": true });
    assert_eq!(json!(hosts.targets.lock().unwrap()[0].vars), expected);
}
