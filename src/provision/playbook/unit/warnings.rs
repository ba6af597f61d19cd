//! Warnings about playbooks that are valid, but probably wrong.

use super::harness::Site;
use crate::run::RunOptions;
use crate::{Dialect, LoadOptions, Tags, load};

#[test]
fn keywords_without_effect_are_reported() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  debugger: always
  tasks:
  - {ping: {}, ignore_unreachable: no}
",
    )]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    let warnings = playbook.warnings.join("\n");
    assert_eq!(playbook.warnings.len(), 1, "{warnings}");
    assert!(warnings.contains("'debugger' has no effect"), "{warnings}");
}

#[test]
fn probable_mistakes_are_reported() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  tasks:
  - ping:
    when: a
    tags: web
    when: b
",
    )]);
    let tags = Tags { only: ["web", "wbe", "all"].map(str::to_owned).to_vec(), ..Tags::default() };
    let options = LoadOptions { tags, ..LoadOptions::default() };
    let playbook = load(&[site.path("site.yml")], &options).unwrap();
    let [key, tag] = &playbook.warnings[..] else { panic!("{:?}", playbook.warnings) };
    assert!(key.contains("site.yml:6:5: the key 'when' is in the same dictionary"), "{key}");
    assert_eq!(tag, "no task has the tag 'wbe'; did you mean 'web'?");
}

/// The play lists the role twice, so the role's tasks are read twice.
#[test]
fn modes_without_a_leading_zero_are_reported_once() {
    let site = Site::new(&[
        ("site.yml", "- hosts: all\n  roles: [r, {role: r, x: 1}]\n"),
        (
            "roles/r/tasks/main.yml",
            "\
- file: {path: /x, mode: 755}
- copy: {dest: /x, content: x, mode: 0644}
  args: {directory_mode: 700}
- file: path=/x mode=755
- file: {path: /x, mode: '755'}
",
        ),
        ("roles/r/defaults/main.yml", "{tools: [{mode: 0700}, {mode: 750}], ports: 755}\n"),
    ]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    let [variable, file, folder] = &playbook.warnings[..] else {
        panic!("{:?}", playbook.warnings)
    };
    assert!(variable.contains("defaults/main.yml:1:25: 'mode: 750'"), "{variable}");
    let text = "main.yml:1:20: 'mode: 755' is a decimal number, and means the mode 1363; write 'mode: 0755'";
    assert!(file.ends_with(text), "{file}");
    assert!(folder.contains("main.yml:3:10: 'directory_mode: 700'"), "{folder}");
}

#[test]
fn handlers_of_the_same_name_are_reported() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  roles: [r, {role: r, x: 1}]
  handlers:
  - {name: restart, ping: }
  - {name: restart, ping: }
  - {name: topic, ping: , listen: x}
",
        ),
        ("roles/r/handlers/main.yml", "- {name: restart, ping: }\n- {name: topic, ping: }\n"),
    ]);
    let folder = site.path("").display().to_string();
    let warnings = |dialect: Dialect| {
        let options = LoadOptions { dialect: Some(dialect), ..LoadOptions::default() };
        let playbook = load(&[site.path("site.yml")], &options).unwrap();
        playbook.warnings.join("\n").replace(&folder, "")
    };
    let (role, first, second) = ("roles/r/handlers/main.yml:1:3", "site.yml:4:5", "site.yml:5:5");
    let warning = |location: &str, started: &str| {
        format!(
            "{location}: a notification of 'restart' starts the handler at {started} instead of this one"
        )
    };
    let expected = [warning(role, first), warning(second, first)].join("\n");
    assert_eq!(warnings(Dialect::Modern), expected);
    let expected = [warning(first, role), warning(second, role)].join("\n");
    assert_eq!(warnings(Dialect::Legacy), expected);
}

#[test]
fn notifications_without_a_handler_are_reported() {
    let warnings = |tasks: &str| {
        let play = format!(
            "\
- hosts: all
  roles: [r]
  tasks:
{tasks}  handlers:
  - {{name: restart web, ping: , listen: [web]}}
"
        );
        let handlers = ("roles/r/handlers/main.yml", "- {name: reload, ping: }\n");
        let site = Site::new(&[("site.yml", &play), handlers, ("more.yml", "")]);
        let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
        playbook.warnings.join("\n").replace(&site.path("").display().to_string(), "")
    };
    let known = "  - {ping: , notify: [restart web, web, reload, 'r : reload', '{{ x }}']}\n";
    assert_eq!(warnings(known), "");
    let unknown = "  - {ping: , notify: restart wbe}\n";
    let expected = "site.yml:4:5: there is no handler 'restart wbe'; did you mean 'restart web'?";
    assert_eq!(warnings(unknown), expected);
    // No warning after `include_tasks`: the included file could load a role with this handler.
    assert_eq!(warnings(&format!("{unknown}  - include_tasks: more.yml\n")), "");
}

/// Ansible warns of the same variables.
#[test]
fn variables_with_reserved_names_are_reported() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  vars: {port: 1, listen: 1}
  roles: [r]
  tasks:
  - {set_fact: {lookup: 1, user: x}}
  - {ping: , register: tags, vars: {serial: 1}}
",
        ),
        ("roles/r/defaults/main.yml", "{range: 1, name_of_user: x}\n"),
    ]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    let names = playbook.warnings.iter().map(|warning| warning.split('\'').nth(1).unwrap());
    assert_eq!(names.collect::<Vec<_>>(), ["port", "range", "lookup", "serial", "tags"]);
    let port = &playbook.warnings[0];
    assert!(port.contains("site.yml:2:10: Ansible reserves the name 'port'"), "{port}");
}

/// Many old playbooks contain copies of Ansible's Python modules.
#[test]
fn python_copies_of_modules_are_replaced() {
    let play = "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: run, command: echo x, sudo: no}
  - {name: see, debug: {msg: x}}
";
    let python = "from ansible.module_utils.basic import AnsibleModule\n";
    let site = Site::new(&[
        ("site.yml", play),
        ("library/command.py", python),
        ("library/debug.py", python),
        ("library/unused.py", python),
    ]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    let [command] = &playbook.warnings[..] else { panic!("{:?}", playbook.warnings) };
    assert!(command.ends_with("mesoform runs its own module 'command' instead"), "{command}");
    assert_eq!(site.run("a\n").normalized().text(), "run: a=changed\nsee: a=x\n");
}

#[test]
fn patterns_without_hosts_are_named() {
    let site = Site::new(&[("site.yml", "- {hosts: 'wbe,empty,web', gather_facts: no}\n")]);
    let warnings = site.run("[web]\na\n[empty]\n").warnings;
    assert_eq!(warnings.len(), 1, "{warnings:?}");
    assert!(warnings[0].contains("no host or group matches 'wbe'"), "{warnings:?}");
}

#[test]
fn arguments_without_effect_are_named() {
    let play = "- {hosts: all, tasks: [get_url: {url: u, dest: d, tmp_dest: t}]}\n";
    let site = Site::new(&[("site.yml", play)]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    assert!(playbook.warnings[0].ends_with("get_url: 'tmp_dest' has no effect"));
}

#[test]
fn texts_that_older_versions_converted_are_reported() {
    let play = r#"
- hosts: all
  gather_facts: false
  vars:
    is_on: '{% if false %}True{% else %}False{% endif %}'
    json: '{{ [1] | to_json }}'
    title: '[{{ "web" }}]'
  tasks:
  - set_fact: flag=no
  - set_fact: {ports: '[{% for n in [1, 2] %}{{ n }},{% endfor %}]'}
  - debug: {msg: '{{ is_on | ternary(1, 0) }} {{ ports | length }} {{ json | length }} {{ title }}'}
  - debug: {msg: '{{ missing is boolean }}'}
"#;
    let run = |dialect| {
        let load = LoadOptions { dialect, ..LoadOptions::default() };
        Site::new(&[("site.yml", play)])
            .run_with("a\nb\n", RunOptions { load, ..RunOptions::default() })
    };
    let (modern, legacy) = (run(None), run(Some(Dialect::Legacy)));
    let names = Vec::from_iter(modern.warnings.iter().filter_map(|text| text.split('\'').nth(1)));
    assert_eq!(names, ["flag", "ports", "is_on"]);
    assert!(
        modern.text().contains("a=1 6 3 [web]") && modern.text().contains("--dialect legacy"),
        "{}",
        modern.text()
    );
    assert!(
        legacy.text().contains("a=0 2 3 [web]") && legacy.warnings.is_empty(),
        "{}",
        legacy.text()
    );
}
