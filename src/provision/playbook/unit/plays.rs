use super::harness::Site;
use crate::run::{Counts, RunOptions, check_patterns};
use crate::{LoadOptions, load};
use mesoform_inventory::{ExtraVars, Inventory};
use std::path::Path;

#[test]
fn a_play_runs_as_in_ansible() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  gather_facts: no
  vars: {who: world}
  roles: [{role: r, p: 1}]
  tasks:
  - {name: say, debug: {msg: 'hello {{ who }} from {{ inventory_hostname }}'}}
  - {name: set, set_fact: {x: '{{ inventory_hostname == "b" }}'}}
  - {name: skip, debug: {msg: b}, when: x}
  - {name: loop, command: 'echo {{ item }}', with_items: [1, 2], register: r, changed_when: item == 2, notify: h}
  - {name: see, debug: {msg: '{{ r.results | map(attribute="stdout") | join }}'}}
  handlers: [{name: h, debug: {msg: handled}}]
"#,
        ),
        (
            "roles/r/tasks/main.yml",
            "- {name: t, debug: {msg: '{{ d }}{{ p }}{{ v }}'}}\n- include_tasks: more.yml\n",
        ),
        ("roles/r/tasks/more.yml", "- {name: more, debug: {msg: '{{ role_name }}'}}\n"),
        ("roles/r/defaults/main.yml", "{d: default, v: no}\n"),
        ("roles/r/vars/main.yml", "v: var\n"),
    ]);
    insta::assert_snapshot!(site.run("a\nb\n").normalized().text());
}

#[test]
fn blocks_rescue_and_always_run() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - block:
    - {name: bad, fail: {msg: bad}, when: inventory_hostname == 'a'}
    - {name: good, debug: {msg: good}}
    rescue:
    - {name: rescue, debug: {msg: '{{ ansible_failed_result.msg }}'}}
    always:
    - {name: always, debug: {msg: always}}
  - {name: ignored, command: 'false', ignore_errors: yes}
  - {name: last, fail: {msg: over}, when: inventory_hostname == 'b'}
  - {name: after, debug: {msg: after}}
",
    )]);
    let log = site.run("a\nb\n").normalized();
    insta::assert_snapshot!(log.text());
    let b = Counts { ok: 3, changed: 1, failed: 1, skipped: 1, ignored: 1, ..Counts::default() };
    assert_eq!(log.recap.0["b"], b);
    assert_eq!(log.recap.0["a"].rescued, 1);
}

#[test]
fn hosts_wait_for_each_other_where_it_matters() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: own, set_fact: {x: '{{ inventory_hostname }}'}}
  - {name: once, set_fact: {first: '{{ inventory_hostname }}'}, run_once: yes}
  - {name: other, debug: {msg: '{{ first }}{{ hostvars.b.x }}{{ hostvars["a"].port }}'}}
  - {name: there, command: hostname, delegate_to: localhost, changed_when: no}
  - {name: add, add_host: {name: new, groups: more, v: 1}}
- hosts: more
  gather_facts: no
  tasks: [{name: new, debug: {msg: '{{ v }}{{ groups.more }}'}}]
"#,
    )]);
    insta::assert_snapshot!(site.run("a port=1\nb\n").normalized().text());
}

#[test]
fn hosts_of_a_play_can_depend_on_groups_and_lookups() {
    let hosts = "[web]\na\nb\n[db]\nc\n";
    for (pattern, expected) in [
        ("{{ groups['no'] | default(groups['db']) }}", "see: c=x\n"),
        ("{{ lookup('env', 'NO_SUCH_VARIABLE') | default('web', true) }}", "see: a=x b=x\n"),
        ("{{ lookup('pipe', 'echo db') }}", "see: c=x\n"),
        ("{{ groups['no'] | default(omit) }}", ""),
        ("{{ [] }}", ""),
    ] {
        assert_eq!(play_on(pattern).run(hosts).normalized().text(), expected, "{pattern}");
    }
}

/// An empty pattern would select all hosts.
#[test]
fn empty_patterns_of_hosts_are_errors() {
    for pattern in ["", " "] {
        assert!(play_on(pattern).errors().contains("the play needs 'hosts'"), "{pattern:?}");
    }
    let site = play_on("{{ '' }}");
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    let inventory = Inventory::parse("a\n", Path::new("hosts"), &ExtraVars::default()).unwrap();
    let error = check_patterns(&playbook, &inventory, &RunOptions::default()).unwrap_err();
    assert!(error.contains("the pattern is empty"), "{error}");
}

fn play_on(hosts: &str) -> Site {
    let tasks = "gather_facts: no, tasks: [{name: see, debug: {msg: x}}]";
    Site::new(&[("site.yml", &format!("- {{hosts: \"{hosts}\", {tasks}}}\n"))])
}

#[test]
fn later_tasks_see_added_hosts_and_groups() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: add, add_host: {name: new, groups: more, v: 1}, run_once: yes}
  - {name: group, group_by: {key: 'port_{{ port }}'}}
  - {name: see, debug: {msg: '{{ hostvars.new.v }} {{ groups.more[0] }} {{ group_names[0] }}'}}
",
    )]);
    let expected = "\
add: a=changed
group: a=changed b=changed
see: a=1 new port_1 b=1 new port_2
";
    assert_eq!(site.run("a port=1\nb port=2\n").normalized().text(), expected);
}

/// As in Ansible, new variables and groups of a known host count as changes. `group_by` also
/// reports a change if it makes its group a direct child of `all`.
#[test]
fn adding_a_host_again_changes_nothing() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: known, add_host: {name: a, groups: web, port: 1}}
  - {name: new, add_host: {name: new, groups: [web, more], v: 1}}
  - {name: same, add_host: {name: new, groups: more, v: 1}}
  - {name: variable, add_host: {name: new, v: 2}}
  - {name: group, add_host: {name: new, groups: other}}
  - {name: member, group_by: {key: web}}
  - {name: again, group_by: {key: web}}
  - {name: see, debug: {msg: '{{ groups.above | join }} {{ hostvars.new.v }}'}}
",
    )]);
    let expected = "\
known: a=ok
new: a=changed
same: a=ok
variable: a=changed
group: a=changed
member: a=changed
again: a=ok
see: a=anew 2
";
    let hosts = "[web]\na port=1\n[above:children]\nweb\n";
    assert_eq!(site.run(hosts).normalized().text(), expected);
}

#[test]
fn groups_of_group_by_can_have_parents() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: all
  gather_facts: no
  tasks:
  - {name: group, group_by: {key: 'os {{ os }}', parents: linux}}
  - {name: see, debug: {msg: "{{ groups.linux | join }} {{ group_names | join(',') }}"}}
- {hosts: 'linux:!os-b', gather_facts: no, tasks: [{name: next, debug: {msg: x}}]}
"#,
    )]);
    let expected = "\
group: a=changed b=changed
see: a=ab linux,os-a b=ab linux,os-b
next: a=x
";
    assert_eq!(site.run("a os=a\nb os=b\n").normalized().text(), expected);
}

#[test]
fn patterns_of_later_plays_exclude_and_intersect_added_hosts_and_groups() {
    let play = |name: &str, hosts: &str| {
        let tasks = format!("[{{name: {name}, debug: {{msg: x}}}}]");
        format!("- {{hosts: '{hosts}', gather_facts: no, tasks: {tasks}}}\n")
    };
    let site = [
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: add, add_host: {name: new1, groups: more}, run_once: yes}
  - {name: group, group_by: {key: 'port_{{ port }}'}}
"
        .to_owned(),
        play("all", "all"),
        play("no host", "all:!new1"),
        play("no group", "all:!port_1"),
        play("both", "all:&port_1"),
        play("some", "new*:localhost"),
    ];
    let site = Site::new(&[("site.yml", site.concat().as_str())]);
    let expected = "\
add: a=changed
group: a=changed b=changed
all: a=x b=x new1=x
no host: a=x b=x
no group: b=x new1=x
both: a=x
some: localhost=x new1=x
";
    assert_eq!(site.run("a port=1\nb port=2\n").normalized().text(), expected);
}

#[test]
fn later_plays_read_variables_of_localhost() {
    let site = Site::new(&[(
        "site.yml",
        "\
- {hosts: localhost, gather_facts: no, tasks: [{name: set, set_fact: {x: 1}}]}
- {hosts: a, gather_facts: no, tasks: [{name: see, debug: {msg: '{{ hostvars.localhost.x }}'}}]}
",
    )]);
    assert_eq!(site.run("a\n").normalized().text(), "set: localhost=ok\nsee: a=1\n");
}

#[test]
fn delegated_facts_are_those_of_the_other_host() {
    let site = Site::new(&[(
        "site.yml",
        r#"- hosts: a
  gather_facts: no
  tasks:
  - {name: set, set_fact: {x: '{{ item }}'}, delegate_to: '{{ item }}', delegate_facts: yes, loop: [b, c]}
  - {name: see, debug: {msg: '{{ x | default("none") }} {{ hostvars.b.x }} {{ hostvars.c.x }}'}}
- {hosts: b, gather_facts: no, vars: {x: play}, tasks: [{name: own, debug: {msg: '{{ x }}'}}]}
"#,
    )]);
    let text = site.run("a\nb\nc\n").normalized().text();
    assert_eq!(text, "set: a=ok\nsee: a=none b c\nown: b=b\n");
}

#[test]
fn prompted_variables_replace_vars_but_not_facts() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: '{{ target }}'
  gather_facts: no
  vars: {target: all, x: play}
  vars_prompt: [{name: x, default: asked}, {name: y, default: asked}]
  tasks:
  - {name: set, set_fact: {y: set}}
  - {name: see, debug: {msg: '{{ x }} {{ y }}'}}
",
    )]);
    assert_eq!(site.run("a\n").normalized().text(), "set: a=ok\nsee: a=asked set\n");
}

/// The tests have no terminal, so the defaults are used.
#[test]
fn prompted_variables_apply_only_to_their_play() {
    let see = "tasks: [{name: see, debug: {msg: '{{ x }}'}}]";
    let play = format!(
        "\
- {{hosts: all, gather_facts: no, vars: {{y: 1}}, vars_prompt: [{{name: x, default: 'of {{{{ y }}}}'}}], {see}}}
- {{hosts: all, gather_facts: no, vars: {{x: play}}, {see}}}
"
    );
    let text = Site::new(&[("site.yml", &play)]).run("a\n").normalized().text();
    assert_eq!(text, "see: a=of 1\nsee: a=play\n");
}

#[test]
fn each_play_prompts_for_its_own_variables() {
    let play = |default: &str| {
        let see = "tasks: [{name: see, debug: {msg: '{{ x }}'}}]";
        format!(
            "- {{hosts: all, gather_facts: no, vars_prompt: [{{name: x, default: {default}}}], {see}}}\n"
        )
    };
    let site = Site::new(&[("site.yml", &(play("one") + &play("two")))]);
    assert_eq!(site.run("a\n").normalized().text(), "see: a=one\nsee: a=two\n");
}

#[test]
fn a_run_that_finds_no_task_to_start_at_is_an_error() {
    let site = play_on("all");
    let start_at_task = Some("sea".to_owned());
    let options = RunOptions { start_at_task, ..RunOptions::default() };
    assert!(site.run_error("a\n", &options).contains("no task matches --start-at-task 'sea'"));
}

#[test]
fn a_run_starts_at_a_task_of_a_role() {
    let site = Site::new(&[
        ("site.yml", "- {hosts: all, gather_facts: no, roles: [one, two]}\n"),
        ("roles/one/tasks/main.yml", "- {name: see it, debug: {msg: 1}}\n"),
        ("roles/two/tasks/main.yml", "- {name: see it, debug: {msg: 2}}\n"),
    ]);
    for (title, expected) in [
        ("two : see it", "two : see it: a=2\n"),
        ("two*", "two : see it: a=2\n"),
        ("see ??", "one : see it: a=1\ntwo : see it: a=2\n"),
    ] {
        let start_at_task = Some(title.to_owned());
        let options = RunOptions { start_at_task, ..RunOptions::default() };
        assert_eq!(site.run_with("a\n", options).normalized().text(), expected, "{title}");
    }
}

#[test]
fn tasks_use_files_and_templates_of_the_operators_machine() {
    let site = Site::new(&[
        (
            "site.yml",
            r#"- hosts: all
  vars: {out: '{{ playbook_dir }}/out'}
  gather_facts: no
  tasks:
  - {name: dir, file: {path: '{{ out }}', state: directory}}
  - {name: template, template: {src: t.j2, dest: '{{ out }}/{{ item }}'}, loop: [x, y]}
  - {name: copy, copy: {src: f, dest: '{{ out }}/'}}
  - {name: lookup, debug: {msg: '{{ lookup("file", "f") }}'}}
  - {name: fetch, fetch: {src: '{{ out }}/x', dest: '{{ playbook_dir }}/got/', flat: yes}}
"#,
        ),
        ("templates/t.j2", "{% for i in [1, 2] %}\n{{ i }}{{ item }}\n{% endfor %}\n"),
        ("files/f", "text\n"),
    ]);
    let log = site.run("a\n").normalized();
    assert_eq!(
        log.text(),
        "\
dir: a=changed
template: a=changed
copy: a=changed
lookup: a=text
fetch: a=changed
"
    );
    assert_eq!(std::fs::read_to_string(site.path("got/x")).unwrap(), "1x\n2x\n");
    assert_eq!(std::fs::read_to_string(site.path("out/f")).unwrap(), "text\n");
    let again = site.run("a\n").normalized();
    assert_eq!(again.text(), log.text().replace("changed", "ok"));
    std::fs::remove_dir_all(site.path("out")).unwrap();
    let check =
        site.run_with("a\n", RunOptions { check: true, ..RunOptions::default() }).normalized();
    assert!(
        check.text().starts_with("dir: a=changed\ntemplate: a=changed\ncopy: a=changed\n"),
        "{}",
        check.text()
    );
    assert!(!site.path("out").exists());
}

/// Each of these plays asserts a behaviour of Ansible, and changes only temporary files.
#[test]
fn plays_about_differences_from_ansible_pass() {
    let Some(folder) = mesoform_skip::shared("inputs/plays") else { return };
    let mut failures = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let log = Site::new(&[("site.yml", &std::fs::read_to_string(&path).unwrap())]).run("");
        // That play fails on purpose before it asserts.
        let allowed = u32::from(path.ends_with("clear-host-errors.yml"));
        if log.recap.0.values().any(|counts| counts.failed > allowed) {
            failures.push(format!("{}:\n{}", path.display(), log.normalized().text()));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn assertions_hold_here_and_on_a_host() {
    let site = || Site::new(&[("site.yml", include_str!("assertions.yml"))]);
    for log in [site().run("a"), site().run_with("a", super::harness::remote())] {
        let counts = &log.recap.0["a"];
        assert_eq!((counts.ok, counts.failed), (14, 0), "{:#?}", log.lines);
    }
}

#[test]
fn file_that_a_variable_names_gets_its_warnings() {
    let play =
        "- {hosts: all, gather_facts: no, tasks: [include_tasks: '{{ inventory_hostname }}.yml']}";
    let log = Site::new(&[("site.yml", play), ("a.yml", "- {ping: , debugger: always}")]).run("a");
    assert!(
        matches!(&log.warnings[..], [one] if one.ends_with("'debugger' has no effect")),
        "{:?}",
        log.warnings
    );
}

#[test]
fn tags_do_not_skip_what_a_handler_includes() {
    let site = Site::with_handlers(
        "  - {ping: , changed_when: true, notify: restart, tags: web}\n",
        "  - {name: restart, include_tasks: restart.yml}\n",
    );
    std::fs::write(site.path("restart.yml"), "- {name: included, ping: }").unwrap();
    let mut options = RunOptions::default();
    options.load.tags.only = vec!["web".to_owned()];
    assert!(site.run_with("a", options).normalized().text().contains("included: a=ok"));
}

#[test]
fn included_tasks_see_current_variables_and_hosts() {
    let site = Site::with_handlers(
        "  - {meta: end_host, when: inventory_hostname == 'a'}\n  - {include_tasks: t.yml, vars: {copy: '{{ n }}'}}\n",
        "",
    );
    let tasks =
        "[set_fact: {n: 2}, {name: see, debug: {msg: '{{ copy }} {{ ansible_play_hosts }}'}}]";
    std::fs::write(site.path("t.yml"), tasks).unwrap();
    let text = site.run("a\nb n=1").normalized().text();
    assert!(text.contains("see: b=2 ['b']"), "{text}");
}
