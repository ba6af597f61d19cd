//! Runs the plays of `ansible/scopes.yml`. Both mesoform and Ansible must give their expected results.

use super::ansible::{Line, Version, is_long_run, lines_of};
use super::harness::Site;
use crate::run::RunOptions;
use crate::{Dialect, LoadOptions, yaml};
use mesoform_modules::text_of;
use serde_json::{Value, json};
use std::path::Path;

/// Notes the role, a variable of `vars`, one of `defaults`, a parameter, and the including roles.
const NOTE: &str = "\
- set_fact: {seen: '{{ seen + [note] }}'}
  vars:
    note: >-
      {{ role_name | default('play') }} {{ v }} {{ d }} {{ p | default('-') }}
      {%- for name in ansible_parent_role_names | default([]) %} in {{ name }}{% endfor %}
";

const HANDLERS: &str = "\
- {name: restart, set_fact: {seen: \"{{ seen + ['restart ' ~ name_of] }}\"}}
- {name: 'reload {{ name_of }}', listen: all, set_fact: {seen: \"{{ seen + ['reload ' ~ name_of] }}\"}}
";

const FILES: &[(&str, &str)] = &[
    ("note.yml", NOTE),
    ("roles/app/defaults/main.yml", "d: app"),
    ("roles/app/meta/main.yml", "dependencies: [base]"),
    ("roles/app/tasks/main.yml", NOTE),
    ("roles/app/vars/main.yml", "v: app"),
    ("roles/base/defaults/main.yml", "d: base"),
    ("roles/base/tasks/main.yml", NOTE),
    ("roles/base/vars/main.yml", "v: base"),
    ("roles/other/defaults/main.yml", "d: other"),
    ("roles/other/meta/main.yml", "dependencies: [{role: base, p: meta}]"),
    ("roles/other/tasks/main.yml", NOTE),
    ("roles/other/vars/main.yml", "v: other"),
    ("roles/outer/tasks/main.yml", "- {include_role: {name: app}, vars: {p: inner}}"),
    ("roles/service/defaults/main.yml", "{name_of: default, topic: restart}"),
    ("roles/service/handlers/main.yml", HANDLERS),
    ("roles/service/tasks/main.yml", "- {debug: , changed_when: yes, notify: '{{ topic }}'}"),
    ("service.yml", "- {import_role: {name: service}, vars: {name_of: '{{ item }}'}}"),
];

/// `run` gets the site and its inventory.
fn check(run: impl FnOnce(&Site, &str) -> Vec<Line>) {
    let cases = yaml::document(include_str!("ansible/scopes.yml"), &Path::new("cases").into());
    let Value::Object(cases) = cases.unwrap().unwrap().top.value() else { panic!() };
    let mut hosts = "delegate ansible_host=address ansible_user=user ansible_port=23\n".to_owned();
    let (mut plays, mut expected) = (Vec::new(), Vec::new());
    for (name, mut play) in cases {
        let result = play.as_object_mut().unwrap().remove("expected").unwrap();
        expected.push(format!("{name}: {}", text_of(&result)));
        let mut tasks = play["tasks"].as_array().cloned().unwrap_or_default();
        tasks.push(json!({ "meta": "flush_handlers" }));
        tasks.push(json!({ "name": "see", "debug": { "msg": "{{ seen | join(', ') }}" } }));
        play["tasks"] = tasks.into();
        play["hosts"] = json!(name);
        play["gather_facts"] = json!(false);
        play["vars"] = json!({ "seen": [] });
        plays.push(play);
        hosts += &format!("{name}\n");
    }
    let site = Site::new(&[&[("site.yml", json!(plays).to_string().as_str())], FILES].concat());
    let lines = run(&site, &hosts).into_iter().filter(|(task, ..)| task == "see");
    let found: Vec<String> = lines.map(|(_, host, seen)| format!("{host}: {seen}")).collect();
    assert!(
        found == expected,
        "found:\n{}\n\nexpected:\n{}",
        found.join("\n"),
        expected.join("\n")
    );
}

#[test]
fn tasks_see_the_expected_variables() {
    check(|site, hosts| lines_of(&site.run(hosts).normalized()));
}

#[test]
#[ignore = "needs ansible"]
fn ansible_has_the_expected_results() {
    let Some(ansible) = is_long_run().then(|| Version::Current.install()).flatten() else { return };
    check(|site, hosts| ansible.run(site, hosts, &[]).lines);
}

#[test]
fn delegated_tasks_of_old_playbooks_see_the_address_of_their_own_host() {
    let task = "  - {name: see, debug: {msg: '{{ ansible_ssh_host }}'}, delegate_to: localhost}\n";
    let load = LoadOptions { dialect: Some(Dialect::Legacy), ..LoadOptions::default() };
    let log =
        Site::with_handlers(task, "").run_with("a\n", RunOptions { load, ..RunOptions::default() });
    assert_eq!(log.normalized().text(), "see: a=a\n");
}

/// In Ansible, all hosts use the item of the host that has answered last.
#[test]
fn included_handlers_have_the_items_of_their_own_host() {
    let play = "\
- hosts: all
  gather_facts: no
  vars: {seen: [], items_of: {a: [one, two], b: [three]}}
  tasks:
  - {include_role: {name: service}, vars: {name_of: '{{ item }}'}, loop: '{{ items_of[inventory_hostname] }}'}
  post_tasks: [{name: see, debug: {msg: '{{ seen | join }}'}}]
";
    let text =
        Site::new(&[&[("site.yml", play)], FILES].concat()).run("a\nb\n").normalized().text();
    assert!(text.ends_with("see: a=restart two b=restart three\n"), "{text}");
}
