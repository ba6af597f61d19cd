//! Which roles run, and which of their tasks and handlers.

use super::harness::Site;
use crate::run::RunOptions;
use crate::{LoadOptions, Tags};

/// As in Ansible, a notified handler is looked up by name when it runs, so it comes from the role's
/// latest inclusion.
#[test]
fn included_roles_replace_their_handlers() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  roles: [{role: r, v: 1}]
  tasks: [{include_role: {name: r, tasks_from: other}, vars: {v: 2}}]
",
        ),
        ("roles/r/tasks/main.yml", "- {name: change, command: echo x, notify: handle}\n"),
        ("roles/r/tasks/other.yml", "- {name: other, debug: {msg: x}}\n"),
        ("roles/r/handlers/main.yml", "- {name: handle, debug: {msg: '{{ v }}'}}\n"),
    ]);
    let text = site.run("a\n").normalized().text();
    assert!(text.starts_with("r : change: a=changed\n"), "{text}");
    assert!(text.ends_with("r : other: a=x\nr : handle: a=2\n"), "{text}");
}

/// As in Ansible, `import_tasks` first searches the folder of the importing file, and
/// `include_tasks` first searches the role's `tasks` folder.
#[test]
fn files_of_roles_can_have_the_same_name_in_subfolders() {
    let debug_task = |text: &str| format!("- {{name: see, debug: {{msg: {text}}}}}\n");
    let site = Site::new(&[
        ("site.yml", "- {hosts: all, gather_facts: no, tasks: [{include_role: {name: r}}]}\n"),
        ("roles/r/tasks/main.yml", "- import_tasks: sub/main.yml\n"),
        (
            "roles/r/tasks/sub/main.yml",
            "- import_tasks: both.yml\n- include_tasks: both.yml\n- include_tasks: only.yml\n",
        ),
        ("roles/r/tasks/both.yml", &debug_task("top")),
        ("roles/r/tasks/sub/both.yml", &debug_task("sub")),
        ("roles/r/tasks/sub/only.yml", &debug_task("only")),
    ]);
    let text = site.run("a\n").normalized().text();
    assert!(text.starts_with("include_role : r: "), "{text}");
    let lines: Vec<&str> = text.lines().filter(|line| line.contains("see")).collect();
    assert_eq!(lines, ["r : see: a=sub", "r : see: a=top", "r : see: a=only"]);
}

/// The roles `one` and `two` both depend on `common`. If conditions or tags skip `one`, `common`
/// still runs before `two`.
#[test]
fn each_host_runs_equal_roles_once() {
    let run = |roles: &str, options: RunOptions| {
        let site = Site::new(&[
            ("site.yml", &format!("- {{hosts: all, gather_facts: no, roles: [{roles}]}}\n")),
            (
                "roles/common/tasks/main.yml",
                "- {name: see, debug: {msg: '{{ x | default(0) }}'}}\n",
            ),
            ("roles/one/meta/main.yml", "dependencies: [common]\n"),
            ("roles/one/tasks/main.yml", "- {name: see, debug: {msg: 1}}\n"),
            ("roles/two/meta/main.yml", "dependencies: [common]\n"),
            ("roles/two/tasks/main.yml", "- {name: see, debug: {msg: 2}}\n"),
        ]);
        site.run_with("a\nb\n", options).normalized().text()
    };
    assert_eq!(
        run("{role: one, when: inventory_hostname == 'a'}, two", RunOptions::default()),
        "\
common : see: a=0 b=skipped
one : see: a=1 b=skipped
common : see: b=0
two : see: a=2 b=2
"
    );
    let tags = Tags { only: vec!["t".to_owned()], ..Tags::default() };
    let load = LoadOptions { tags, ..LoadOptions::default() };
    let tagged = RunOptions { load, ..RunOptions::default() };
    let roles = "{role: one, tags: s}, {role: two, tags: t}";
    assert_eq!(run(roles, tagged), "common : see: a=0 b=0\ntwo : see: a=2 b=2\n");
    let roles =
        "common, {role: common}, {role: common, vars: {x: 1}}, {role: common, vars: {x: 2}}";
    let expected = "common : see: a=0 b=0\ncommon : see: a=1 b=1\ncommon : see: a=2 b=2\n";
    assert_eq!(run(roles, RunOptions::default()), expected);
}

#[test]
fn end_role_skips_the_rest_of_the_role() {
    let site = Site::new(&[
        (
            "site.yml",
            "- {hosts: all, gather_facts: no, roles: [r], tasks: [{name: after, debug: {msg: x}}]}\n",
        ),
        ("roles/first/tasks/main.yml", "- {name: see, debug: {msg: x}}\n"),
        ("roles/r/meta/main.yml", "dependencies: [first]\n"),
        (
            "roles/r/tasks/main.yml",
            "\
- block:
  - block: [{include_tasks: end.yml}]
- {name: never, debug: {msg: x}}
",
        ),
        (
            "roles/r/tasks/end.yml",
            "- {name: end, meta: end_role}\n- {name: never, debug: {msg: x}}\n",
        ),
    ]);
    let expected = "first : see: a=x\nr : include_tasks: a=ok\nr : end: \nafter: a=x\n";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

#[test]
fn imported_roles_run_again_unless_duplicates_are_forbidden() {
    let site = Site::new(&[
        (
            "site.yml",
            "\
- hosts: all
  gather_facts: no
  tasks:
  - import_role: {name: r}
  - import_role: {name: r}
  - import_role: {name: r, allow_duplicates: no}
  - {import_role: {name: r, allow_duplicates: no}, vars: {x: 2}}
",
        ),
        ("roles/r/tasks/main.yml", "- {name: see, debug: {msg: '{{ x | default(1) }}'}}\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "r : see: a=1\nr : see: a=1\nr : see: a=2\n");
}

#[test]
fn included_files_and_the_play_can_use_the_modules_of_a_role() {
    let site = Site::new(&[
        ("site.yml", "- {hosts: all, gather_facts: no, roles: [r], tasks: [own: {}]}\n"),
        ("roles/r/tasks/main.yml", "- {name: include, include_tasks: more.yml}\n"),
        ("roles/r/tasks/more.yml", "- {name: run, own: {}}\n"),
        ("roles/r/library/own", "#!/bin/sh\necho '{\"changed\": true}'\n"),
    ]);
    assert_eq!(
        site.run("a\n").normalized().text(),
        "r : include: a=ok\nr : run: a=changed\nown: a=changed\n"
    );
}

/// The role `front` of a collection includes the role `shared`, whose task has this tag.
fn site_with_tag(tag: &str) -> Site {
    let file =
        |role| format!("collections/ansible_collections/own/tools/roles/{role}/tasks/main.yml");
    let tagged = format!("- {{name: tagged, debug: {{msg: x}}, tags: ['{tag}']}}\n");
    Site::new(&[
        ("site.yml", "- {hosts: all, gather_facts: no, roles: [own.tools.front]}\n"),
        (&file("front"), "- {name: load, include_role: {name: own.tools.shared}, tags: always}\n"),
        (&file("shared"), &tagged),
    ])
}

fn with_tags(only: &[&str], skip: &[&str]) -> RunOptions {
    let [only, skip] = [only, skip].map(|tags| tags.iter().map(|tag| (*tag).to_owned()).collect());
    let load = LoadOptions { tags: Tags { only, skip }, ..LoadOptions::default() };
    RunOptions { load, ..RunOptions::default() }
}

/// As in Ansible, `role_name` in such a tag is the including role.
#[test]
fn tags_of_included_tasks_use_the_variables_of_the_including_task() {
    for (template, tag) in [
        ("{{ ansible_parent_role_names | first }}", "own.tools.front"),
        ("{{ ansible_collection_name }}", "own.tools"),
        ("{{ role_name }}_setup", "front_setup"),
    ] {
        let site = site_with_tag(template);
        let runs = |options| site.run_with("a\n", options).text().contains("tagged");
        assert!(runs(with_tags(&[tag], &[])), "{template}");
        assert!(!runs(with_tags(&[], &[tag])), "{template}");
    }
}

#[test]
fn unknown_tags_fail_if_tags_select_the_tasks() {
    let site = site_with_tag("{{ inventory_hostname }}");
    assert!(site.run("a\n").text().contains("tagged"));
    for options in [with_tags(&["a"], &[]), with_tags(&[], &["a"])] {
        let text = site.run_with("a\n", options).text();
        assert!(text.contains("the tag '{{ inventory_hostname }}' must be known"), "{text}");
    }
}

#[test]
fn titles_of_include_role_have_no_role_prefix() {
    let text = site_with_tag("x").run("a\n").normalized().text();
    assert!(text.starts_with("load:"), "{text}");
}
