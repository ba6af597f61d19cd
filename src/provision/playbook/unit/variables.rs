//! Which variables tasks see.

use super::harness::Site;
use crate::LoadOptions;
use crate::run::RunOptions;
use serde_json::json;
use std::sync::Arc;

/// Each name lists two sources of the variable, and the second must win: `play_set` is set by the
/// play and by `set_fact`. Ansible 1.9, 2.7 and 2.19 have the same priorities.
#[test]
fn variables_have_the_priorities_of_ansible() {
    const NAMES: [&str; 14] = [
        "group_host",
        "default_host",
        "host_play",
        "play_file",
        "play_role",
        "file_role",
        "role_import",
        "role_include",
        "include_set",
        "role_set",
        "play_set",
        "import_set",
        "set_param",
        "role_param",
    ];
    let shown = NAMES.map(|name| format!("{name}={{{{ {name} }}}}")).join(" ");
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {host_play: high, play_file: low, play_role: low, play_set: low}
  vars_files: [files.yml]
  roles: [{role: r, set_param: high, role_param: high}]
",
        ),
        ("files.yml", "{play_file: high, file_role: low}\n"),
        ("roles/r/defaults/main.yml", "default_host: low\n"),
        (
            "roles/r/vars/main.yml",
            "{play_role: high, file_role: high, role_import: low, role_include: low, role_set: low, role_param: low}\n",
        ),
        ("roles/r/vars/more.yml", "{role_include: high, include_set: low}\n"),
        (
            "roles/r/tasks/main.yml",
            "\
- {name: include, include_vars: more.yml}
- name: set
  set_fact: {include_set: high, role_set: high, play_set: high, import_set: high, set_param: low, set_tasks: low}
- {import_tasks: one.yml, vars: {role_import: high, import_set: low}}
- {name: tasks, include_tasks: two.yml, vars: {set_tasks: high, tasks_extra: low}}
",
        ),
        ("roles/r/tasks/one.yml", &format!("- {{name: one, debug: {{msg: '{shown}'}}}}\n")),
        (
            "roles/r/tasks/two.yml",
            "- {name: two, debug: {msg: '{{ set_tasks }} {{ tasks_extra }}'}}\n",
        ),
    ]);
    let extra_vars = Arc::new(json!({ "tasks_extra": "high" }).as_object().cloned().unwrap());
    let load = LoadOptions { extra_vars, ..LoadOptions::default() };
    let hosts = "\
a group_host=high default_host=high host_play=low
[all:vars]
group_host=low
";
    let text =
        site.run_with(hosts, RunOptions { load, ..RunOptions::default() }).normalized().text();
    let high = NAMES.map(|name| format!("{name}=high")).join(" ");
    let expected = format!(
        "\
r : include: a=ok
r : set: a=ok
r : one: a={high}
r : tasks: a=ok
r : two: a=high high
"
    );
    assert_eq!(text, expected);
}

#[test]
fn variables_of_included_roles_are_private() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  vars: {x: play}
  tasks:
  - include_role: {name: r}
  - {name: private, debug: {msg: '{{ x }}'}}
  - include_role: {name: r, public: yes}
  - {name: public, debug: {msg: '{{ x }}'}}
",
        ),
        ("roles/r/tasks/main.yml", "- {name: own, debug: {msg: '{{ x }}'}}\n"),
        ("roles/r/vars/main.yml", "x: role\n"),
    ]);
    let text = site.run("a\n").normalized().text();
    let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("include_role")).collect();
    assert_eq!(lines, ["r : own: a=role", "private: a=play", "r : own: a=role", "public: a=role"]);
}

#[test]
fn included_files_render_variables_when_they_use_them() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: include, include_tasks: more.yml, vars: {text: '{{ later }}!', now: '{{ item }}'}, loop: [1]}
",
        ),
        (
            "more.yml",
            "- {name: set, set_fact: {later: x}}\n- {name: see, debug: {msg: '{{ text }}{{ now }}'}}\n",
        ),
    ]);
    let text = site.run("a\n").normalized().text();
    assert!(text.ends_with("set: a=ok\nsee: a=x!1\n"), "{text}");
}

#[test]
fn templates_are_compared_by_the_values_of_their_hosts() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: a
  gather_facts: no
  tasks:
  - {name: urls, debug: {msg: '{{ hostvars.a.urls == hostvars.b.urls }} {{ hostvars.a.urls == hostvars.a.urls }}'}}
  - {name: ports, debug: {msg: '{{ hostvars.a.ports == hostvars.b.ports }}'}}
",
    )]);
    let hosts = "\
a
b
[all:vars]
urls=['http://{{ inventory_hostname }}/']
ports={'http': '{{ 80 + 1 }}'}
";
    assert_eq!(site.run(hosts).normalized().text(), "urls: a=False True\nports: a=True\n");
}

/// Each task sees the variables that other hosts have set in earlier tasks.
#[test]
fn hostvars_have_the_current_values_of_other_hosts() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: one, set_fact: {x: 1}}
  - {name: see, debug: {msg: "{{ groups.all | map('extract', hostvars, 'x') | join }}"}}
  - {name: two, set_fact: {x: 2}}
  - {name: again, debug: {msg: '{{ hostvars.b.x }}{{ hostvars[inventory_hostname].x }}'}}
  - {name: none, debug: {msg: "{{ hostvars.nobody is defined }}"}}
"#,
    )]);
    let expected = "\
one: a=ok b=ok
see: a=11 b=11
two: a=ok b=ok
again: a=22 b=22
none: a=False b=False
";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

#[test]
fn variables_of_the_command_line_can_have_templates() {
    let site = Site::new(&[(
        "site.yml",
        "- {hosts: '{{ target }}', gather_facts: no, tasks: [{name: see, debug: {msg: '{{ x }} {{ hostvars.b.x }}'}}]}\n",
    )]);
    let extra =
        json!({ "x": "of {{ inventory_hostname }}", "target": "{{ first }}", "first": "a" });
    let extra_vars = Arc::new(extra.as_object().cloned().unwrap());
    let load = LoadOptions { extra_vars, ..LoadOptions::default() };
    let text =
        site.run_with("a\nb\n", RunOptions { load, ..RunOptions::default() }).normalized().text();
    assert_eq!(text, "see: a=of a of b\n");
}

#[test]
fn tasks_see_the_configuration_and_their_folders() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: files, debug: {msg: "{{ ansible_config_file }} {{ ansible_inventory_sources | join(' ') }}"}}
  - {name: folders, debug: {msg: '{{ ansible_search_path == [playbook_dir] }}'}}
"#,
    )]);
    let options = RunOptions {
        config_file: Some("/srv/ansible.cfg".into()),
        inventory_sources: ["/srv/hosts", "a,"].map(str::to_owned).to_vec(),
        ..RunOptions::default()
    };
    let text = site.run_with("a\n", options).normalized().text();
    assert_eq!(text, "files: a=/srv/ansible.cfg /srv/hosts a,\nfolders: a=True\n");
}

#[test]
fn ansible_play_hosts_omits_failed_hosts() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: one, fail: {msg: x}, when: inventory_hostname == 'b'}
  - {name: see, debug: {msg: '{{ ansible_host }}-{{ ansible_play_hosts | join }}-{{ ansible_play_hosts_all | join }}'}}
",
    )]);
    let expected = "one: a=skipped b=failed(x) c=skipped\nsee: a=a-ac-abc c=c-ac-abc\n";
    assert_eq!(site.run("a\nb\nc\n").normalized().text(), expected);
}

#[test]
fn localhost_has_the_variables_of_the_group_all() {
    let site = Site::new(&[(
        "site.yml",
        "- {hosts: localhost, gather_facts: no, tasks: [{name: see, debug: {msg: '{{ x }}'}}]}\n",
    )]);
    assert_eq!(site.run("a\n[all:vars]\nx=1\n").normalized().text(), "see: localhost=1\n");
}

#[test]
fn roles_of_collections_are_found() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  collections: [my.tools]
  roles: [my.tools.one, two]
",
        ),
        (
            "collections/ansible_collections/my/tools/roles/one/tasks/main.yml",
            "- {name: first, debug: {msg: 1}}\n",
        ),
        (
            "collections/ansible_collections/my/tools/roles/two/tasks/main.yml",
            "- {name: second, debug: {msg: 2}}\n",
        ),
    ]);
    let expected = "my.tools.one : first: a=1\ntwo : second: a=2\n";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

#[test]
fn roles_of_the_same_name_are_resolved_as_in_ansible() {
    let debug_task = |text: &str| format!("- {{name: see, debug: {{msg: {text}}}}}\n");
    let in_collection = "collections/ansible_collections/my/tools/roles";
    let site = Site::new(&[
        (
            "site.yml",
            "\
- {hosts: all, gather_facts: no, collections: [my.tools], roles: [two]}
- {hosts: all, gather_facts: no, roles: [one]}
",
        ),
        ("roles/two/tasks/main.yml", &debug_task("beside the playbook")),
        (&format!("{in_collection}/two/meta/main.yml"), "dependencies: [common]\n"),
        (&format!("{in_collection}/two/tasks/main.yml"), &debug_task("of the collection")),
        (
            &format!("{in_collection}/common/tasks/main.yml"),
            &debug_task("common of the collection"),
        ),
        ("first/common/tasks/main.yml", &debug_task("common of the first folder")),
        ("second/common/tasks/main.yml", &debug_task("common of the second folder")),
        ("second/one/meta/main.yml", "dependencies: [common]\n"),
    ]);
    let roles_path = ["first", "second"].map(|folder| site.path(folder)).to_vec();
    let load = LoadOptions { roles_path, ..LoadOptions::default() };
    let text =
        site.run_with("a\n", RunOptions { load, ..RunOptions::default() }).normalized().text();
    assert_eq!(
        text,
        "\
common : see: a=common of the collection
two : see: a=of the collection
common : see: a=common of the first folder
"
    );
}

/// Host `a` reads its own variable `r`, and must not overwrite `r` before host `b` has read it.
#[test]
fn hostvars_do_not_change_while_others_read_them() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: one, command: echo first, register: r}
  - {name: see, debug: {msg: '{{ hostvars.a.r.stdout }}'}}
  - {name: two, command: echo second, register: r}
",
    )]);
    let expected = "\
one: a=changed b=changed
see: a=first b=first
two: a=changed b=changed
";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

#[test]
fn only_internal_variables_are_hidden() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: a
  gather_facts: no
  vars: {__role_packages: [x]}
  tasks:
  - {name: roles, debug: {msg: '{{ query("varnames", "^__") | join }} {{ vars.__role_packages[0] }}'}}
  - {name: own, debug: {msg: '{{ hostvars.a | select("search", "__") | join }}{{ hostvars.a.__mesoform_connection is defined }}'}}
  - {name: defaults, debug: {msg: '{{ ansible_host }} {{ hostvars.a.ansible_host is defined }} {{ hostvars.b.ansible_host is defined }}'}}
"#,
    )]);
    let expected = "roles: a=__role_packages x\nown: a=False\ndefaults: a=a False False\n";
    assert_eq!(site.run("a\nb\n").normalized().text(), expected);
}

/// The play includes `outer` without `public`, so the play does not see the variables of `outer`
/// and `common`. The roles still see them.
#[test]
fn roles_see_variables_of_dependencies_and_of_roles_that_include_them() {
    let debug_task = |text: &str| format!("- {{name: see, debug: {{msg: '{text}'}}}}\n");
    let site = Site::new(&[
        ("site.yml", "- {hosts: all, gather_facts: no, tasks: [{include_role: {name: outer}}]}\n"),
        ("roles/outer/meta/main.yml", "dependencies: [common]\n"),
        ("roles/outer/defaults/main.yml", "{of_outer: 1, both: outer}\n"),
        (
            "roles/outer/tasks/main.yml",
            &format!(
                "{}- include_role: {{name: one}}\n- import_role: {{role: two}}\n",
                debug_task("{{ of_common }} {{ both }}")
            ),
        ),
        ("roles/common/defaults/main.yml", "{of_common: 2, both: common}\n"),
        (
            "roles/one/tasks/main.yml",
            &debug_task("{{ of_outer }} {{ ansible_parent_role_names | join }}"),
        ),
        ("roles/two/tasks/main.yml", &debug_task("{{ of_outer }}")),
    ]);
    let text = site.run("a\n").normalized().text();
    let lines: Vec<&str> = text.lines().filter(|line| !line.contains("include_role")).collect();
    assert_eq!(lines, ["outer : see: a=2 outer", "one : see: a=1 outer", "two : see: a=1"]);
}
