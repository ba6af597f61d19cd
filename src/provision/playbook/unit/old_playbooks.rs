//! Playbooks for Ansible 1.9 to 2.7.

use super::harness::{RunLog, Site, remote};
use crate::run::RunOptions;
use crate::{Dialect, LoadOptions, Tags, load};
use std::os::unix::fs::PermissionsExt as _;

/// A play with the keyword `sudo`, which selects the legacy dialect.
fn old_play(rest: &str) -> String {
    format!("- hosts: all\n  gather_facts: no\n  sudo: no\n{rest}")
}

/// Runs an old play with these tasks, and with the variables `l`, `d` and `n`.
fn run(tasks: &str) -> RunLog {
    let vars = "  vars: {l: [1, 2], d: {l: [3]}, n: 1}\n  tasks:\n";
    Site::new(&[("site.yml", &old_play(&format!("{vars}{tasks}")))]).run("a\n").normalized()
}

#[test]
fn old_playbooks_are_recognised() {
    type Found = Result<(Dialect, Option<String>), String>;
    let found = |task: &str, dialect: Option<Dialect>| -> Found {
        let play = format!("- {{hosts: all, vars: {{l: [1], d: {{l: [1]}}}}, tasks: [{task}]}}\n");
        let site = Site::new(&[("site.yml", &play), ("more.yml", "- ping:\n")]);
        let options = LoadOptions { dialect, ..LoadOptions::default() };
        let playbook = load(&[site.path("site.yml")], &options).map_err(|e| e.to_string())?;
        Ok((playbook.dialect, playbook.old_syntax.map(|(_, what)| what)))
    };
    for (task, what) in [
        ("include: more.yml", "the task 'include'"),
        ("{ping: , sudo: yes}", "'sudo'"),
        ("{ping: , always_run: yes}", "'always_run'"),
        ("{ping: , with_items: l}", "a variable without braces in 'with_items'"),
        ("{ping: , with_dict: d.l}", "a variable without braces in 'with_dict'"),
        ("{ping: , with_nested: [l, [1]]}", "a variable without braces in 'with_nested'"),
    ] {
        let expected = Ok((Dialect::Legacy, Some(what.to_owned())));
        assert_eq!(found(task, None), expected, "{task}");
    }
    for task in [
        "{ping: , when: r|success}",
        "{ping: , with_items: word}",
        "{ping: , with_items: [l]}",
        "{ping: , with_fileglob: l}",
        "{ping: , with_items: '{{ l }}'}",
        "{ping: , when: \"'r|failed' == 'x'\"}",
    ] {
        assert_eq!(found(task, None), Ok((Dialect::Modern, None)), "{task}");
    }
    let modern = Some(Dialect::Modern);
    assert_eq!(found("{ping: , with_items: l}", modern), Ok((Dialect::Modern, None)));
    let refused = found("{ping: , when: r|success}", modern).unwrap_err();
    assert!(refused.contains("site.yml:1:") && refused.contains("--dialect legacy"), "{refused}");
}

#[test]
fn loops_can_name_variables_without_braces() {
    let items = |loop_keyword: &str| {
        let see =
            "{name: see, debug: {msg: \"{{ r.results | map(attribute='item') | join(' ') }}\"}}";
        let tasks = format!(
            "  - {{name: loop, debug: {{msg: x}}, {loop_keyword}, register: r}}\n  - {see}\n"
        );
        run(&tasks).text()
    };
    for (loop_keyword, expected) in [
        ("with_items: l", "1 2"),
        ("with_items: d.l", "3"),
        ("with_items: \"d['l']\"", "3"),
        ("with_items: word", "word"),
        // List items stay literal, since a package can have the same name as a variable.
        ("with_items: [l, d]", "l d"),
        ("with_flattened: [l, d.l]", "1 2 3"),
    ] {
        assert_eq!(
            items(loop_keyword),
            format!("loop: a=ok\nsee: a={expected}\n"),
            "{loop_keyword}"
        );
    }
}

#[test]
fn includes_can_have_variables_and_tags_on_their_line() {
    let play = old_play("  tasks: [{include: more.yml x=1 tags=t, when: x == '1'}]\n");
    let site = Site::new(&[
        ("main.yml", &play),
        ("site.yml", "- include: main.yml\n"),
        ("more.yml", "- {name: see, debug: {msg: '{{ x }}'}}\n"),
    ]);
    for (tag, expected) in [("t", "see: a=1\n"), ("all", "see: a=1\n"), ("other", "")] {
        let tags = Tags { only: vec![tag.to_owned()], ..Tags::default() };
        let load = LoadOptions { tags, ..LoadOptions::default() };
        let options = RunOptions { load, ..RunOptions::default() };
        assert_eq!(site.run_with("a\n", options).normalized().text(), expected, "{tag}");
    }
}

#[test]
fn values_and_conditions_have_their_old_meaning() {
    let log = run("  - {name: set, set_fact: yes_no=yes}
  - {name: boolean, debug: {msg: '{{ yes_no }}'}, when: yes_no}
  - {name: number, debug: {msg: x}, when: n}
  - {name: empty, debug: {msg: x}, when: l | difference(l)}
  - {name: text, debug: {msg: x}, vars: {c: n == 2}, when: c}
  - {name: list, debug: {msg: '{{ both[1] }}'}, vars: {both: '[{{ n }}, 2]'}}
  - {name: once, command: 'false', retries: 2, delay: 0, ignore_errors: yes, register: r}
  - {name: filter, debug: {msg: '{{ r.attempts | default(1) }}'}, when: r|failed}
");
    let expected = "\
set: a=ok
boolean: a=True
number: a=x
empty: a=skipped
text: a=skipped
list: a=2
once: a=ignored
filter: a=1
";
    assert_eq!(log.text(), expected);
}

#[test]
fn tasks_with_always_run_also_run_in_check_mode() {
    let tasks = "  tasks:
  - {name: read, command: echo x, always_run: yes}
  - {name: write, command: echo x}
";
    let site = Site::new(&[("site.yml", &old_play(tasks))]);
    let options = RunOptions { check: true, ..RunOptions::default() };
    assert_eq!(
        site.run_with("a\n", options).normalized().text(),
        "read: a=changed\nwrite: a=skipped\n"
    );
}

/// As in Ansible 1.9 and 2.7.
#[test]
fn old_keywords_set_the_method_of_become() {
    for (keyword, method) in
        [("sudo: yes", "sudo"), ("sudo_user: x", "sudo"), ("su: yes", "su"), ("su_user: x", "su")]
    {
        let play = format!(
            "- {{hosts: all, gather_facts: no, become_method: doas, tasks: [{{ping: , {keyword}}}]}}\n"
        );
        let site = Site::new(&[("site.yml", &play)]);
        let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
        let task =
            playbook.plays[0].program.tasks.iter().find(|task| task.action_as_written == "ping");
        let settings = &task.unwrap().settings;
        assert_eq!(settings["become_method"], method, "{keyword}");
        assert_eq!(settings["become"], true, "{keyword}");
    }
}

/// In current versions of Ansible, the role runs once, and the last of the handlers with the same
/// name wins. Only the last task has old syntax, so the dialect is detected after the roles were
/// read.
#[test]
fn plays_run_roles_as_often_as_they_name_them() {
    let run = |last: &str| {
        let play = format!(
            "\
- hosts: all
  gather_facts: no
  roles: [r, r]
  handlers: [{{name: handle, debug: {{msg: play}}}}]
  post_tasks: [{{name: last, debug: {{msg: x}}, {last}}}]
"
        );
        let site = Site::new(&[
            ("site.yml", &play),
            ("roles/r/tasks/main.yml", "- {name: change, command: echo x, notify: handle}\n"),
            ("roles/r/handlers/main.yml", "- {name: handle, debug: {msg: role}}\n"),
        ]);
        site.run("a\n").normalized().text()
    };
    let change = "r : change: a=changed\n";
    assert_eq!(run("sudo: no"), format!("{change}{change}r : handle: a=role\nlast: a=x\n"));
    assert_eq!(run("become: no"), format!("{change}handle: a=play\nlast: a=x\n"));
}

/// As in Ansible 1.9 and 2.7. Current versions refuse these arguments.
#[test]
fn modules_that_write_files_ignore_common_arguments() {
    let load_old = |task: &str| {
        let play = old_play(&format!("  tasks: [{{{task}}}]\n"));
        let site = Site::new(&[("site.yml", &play)]);
        let playbook = load(&[site.path("site.yml")], &LoadOptions::default());
        playbook.map(|playbook| playbook.warnings).map_err(|errors| errors.to_string())
    };
    let warnings = load_old("template: src=t dest=/x regexp=a delimiter=b").unwrap();
    let [delimiter, regexp] = &warnings[..] else { panic!("{warnings:?}") };
    assert!(delimiter.ends_with("template: 'delimiter' has no effect"), "{delimiter}");
    assert!(regexp.ends_with("template: 'regexp' has no effect"), "{regexp}");
    assert_eq!(load_old("file: path=/x force=yes content=x").unwrap().len(), 1);
    for task in ["copy: src=t dest=/x other=a", "group: name=x regexp=a"] {
        assert!(load_old(task).unwrap_err().contains("unsupported parameter"), "{task}");
    }
}

#[test]
fn stat_returns_the_md5_sum_of_a_file() {
    let log = run("  - {name: see, stat: path=/etc/passwd, register: s}
  - {name: sum, debug: {msg: '{{ s.stat.md5 | length }}'}}
");
    assert_eq!(log.text(), "see: a=ok\nsum: a=32\n");
}

#[test]
fn includes_can_have_a_loop() {
    let tasks = "  tasks: [{include: 'more.yml x={{ item }}', with_items: [1, 2]}]\n";
    let site = Site::new(&[
        ("site.yml", &old_play(tasks)),
        ("more.yml", "- {name: see, debug: {msg: '{{ x }}'}}\n"),
    ]);
    let text = site.run("a\n").normalized().text();
    assert!(text.ends_with("see: a=1\nsee: a=2\n"), "{text}");
}

#[test]
fn loops_over_an_omitted_list_run_once() {
    let log = run("  - {name: loop, debug: {msg: '{{ item }}'}, with_items: '{{ absent | default(omit) }}', register: r}
  - {name: see, debug: {msg: '{{ r.results[0].msg }}'}}
");
    assert_eq!(log.text(), "loop: a=ok\nsee: a=Hello world!\n");
}

#[test]
fn ignored_failure_with_notify_causes_a_warning() {
    let log = run("  - {name: bad, command: 'false', ignore_errors: yes, notify: handle}\n");
    assert_eq!(log.text(), "bad: a=ignored\n");
    let [warning] = &log.warnings[..] else { panic!("{:?}", log.warnings) };
    assert!(warning.ends_with("its handlers do not run; they did in Ansible 1.9"), "{warning}");
}

/// A play that installs packages in a loop. `a` is already installed.
const INSTALLS: &str = r#"- hosts: all
  gather_facts: no
  KEYWORD: no
  tasks:
  - name: install
    apk: name={{ item }}
    with_items: [a, b, c, d]
    when: item != 'c'
    register: r
    environment: {HOME: '{{ playbook_dir }}/bin', PATH: '{{ playbook_dir }}/bin:/usr/bin:/bin'}
  - name: see
    debug: {msg: "{{ r.results | selectattr('changed') | map(attribute='item') | join }} of {{ r.results | length }}"}
"#;

/// A fake of Alpine's package manager.
const APK: &str = r#"#!/bin/sh
cd "$HOME" || exit
case "$1 $2" in
'info -v') sed 's/$/-1.0-r0/' installed ;;
info*) grep -qx "$3" installed ;;
add*) echo "$*" >>log; shift; printf '%s\n' "$@" >>installed ;;
esac
"#;

/// Old playbooks (`sudo`) install all packages with one call. Current playbooks (`become`) call
/// the module for each item.
#[test]
fn packages_of_a_loop_are_installed_together() {
    // The module uses the first package manager that lists any installed packages. Empty scripts
    // replace the other package managers, so that the module uses the fake `apk`.
    let nothing = "#!/bin/sh\n";
    for (keyword, expected) in [("sudo", "add b d\n"), ("become", "add b\nadd d\n")] {
        for options in [RunOptions::default(), remote()] {
            let site = Site::new(&[
                ("site.yml", &INSTALLS.replace("KEYWORD", keyword)),
                ("bin/apk", APK),
                ("bin/dpkg-query", nothing),
                ("bin/pacman", nothing),
                ("bin/rpm", nothing),
            ]);
            for program in std::fs::read_dir(site.path("bin")).unwrap() {
                let permissions = std::fs::Permissions::from_mode(0o755);
                std::fs::set_permissions(program.unwrap().path(), permissions).unwrap();
            }
            std::fs::write(site.path("bin/installed"), "a\n").unwrap();
            let text = site.run_with("a\n", options).normalized().text();
            assert_eq!(text, "install: a=changed\nsee: a=bd of 4\n", "{keyword}");
            let log = std::fs::read_to_string(site.path("bin/log")).unwrap();
            assert_eq!(log, expected, "{keyword}");
        }
    }
}
