//! The variables of playbooks: their types, their sources, and when a run stops because some are missing.

use crate::kit::{CommandOutput, Folder, HOST_FAILED, REFUSED};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::SystemTime;

/// The bytes `de ad be ef`, encrypted with the password `sesame`.
const VAULT: &str = include_str!("../../../provision/inventory/tests/fixtures/vault/bytes");
const JSON_CACHE: &str = "[defaults]\ngathering = smart\nfact_caching = jsonfile\n\
    fact_caching_connection = cache\nfact_caching_prefix = p_\n";

/// A folder with these files, and with the hosts `a` and `b`.
fn site(files: &[(&str, &str)]) -> Folder {
    let folder = Folder::with_inventory("a\n[web]\nb\n");
    for (name, text) in files {
        fs::create_dir_all(folder.path().join(name).parent().unwrap()).unwrap();
        folder.write(name, text.as_bytes());
    }
    folder
}

/// Runs tasks in YAML's flow style on the host `a`.
fn play(folder: &Folder, tasks: &str, options: &str) -> CommandOutput {
    folder.write(
        "site.yml",
        format!("- {{hosts: a, gather_facts: no, tasks: [{tasks}]}}").as_bytes(),
    );
    run(folder, &format!("site.yml {options}"))
}

fn run(folder: &Folder, arguments: &str) -> CommandOutput {
    let mut command = folder.command(format!("play -i hosts.ini -c local {arguments}").trim());
    CommandOutput::of(command.env("ANSIBLE_CONFIG", "ansible.cfg"))
}

fn assertion(conditions: &[&str]) -> String {
    serde_json::json!({"assert": {"that": conditions}}).to_string()
}

#[track_caller]
fn assert_refused(output: CommandOutput, message: &str) {
    assert!(output.stderr.contains(message), "{output:?}");
    output.expect_code(REFUSED);
}

#[test]
fn values_keep_their_types_from_each_source() {
    let values = "{80: 2001-12-14, '80': 0x10000000000000000, on: !!binary /w==, ~: -.inf}";
    let script = r#"#!/bin/sh
echo '{"all": {"vars": {"script": 18446744073709551617}}}'"#;
    let folder = site(&[
        ("hosts.ini", "a ini='{1: 18446744073709551617}'"),
        ("hosts.toml", "[all.vars]\ntoml = 2001-12-14T21:59:43Z"),
        ("hosts.sh", script),
        ("group_vars/all.yml", &format!("group: {values}")),
        ("extra.yml", &format!("extra: {values}")),
        ("more.json", r#"{"json": [1e3, -Infinity]}"#),
    ]);
    fs::set_permissions(folder.path().join("hosts.sh"), fs::Permissions::from_mode(0o755)).unwrap();
    let check = assertion(&[
        "group | list == [80, '80', true, none]",
        "group[80].year == 2001 and group['80'] == 2 ** 64 and group[true] | b64encode == '/w=='",
        "extra == group and own[80] == group[80] and own | list == group | list",
        "ini[1] == 2 ** 64 + 1 and script == ini[1] and toml.hour == 21",
        "json == [1000, group[none]]",
    ]);
    let tasks = format!("include_vars: more.json, {{block: [{check}], vars: {{own: {values}}}}}");
    play(&folder, &tasks, "-i hosts.toml -i hosts.sh -e @extra.yml").expect_code(0);
}

#[test]
fn output_has_no_tags() {
    let folder = site(&[("group_vars/all.yml", "v: {80: 2001-12-14, n: 0x10000000000000000}")]);
    let tasks = "{name: 2001-12-14, debug: {msg: '{{ v }}'}, loop: [.inf, !!binary /w==]}";
    let listed = folder.call("inventory -i hosts.ini --list");
    assert!(listed.stdout.contains("\"0x10000000000000000\""), "{listed:?}");
    for output in [listed, play(&folder, tasks, ""), play(&folder, tasks, "-o json")] {
        let text = output.expect_code(0).stdout;
        assert!(text.replace(' ', "").contains(r#""80":"2001-12-14""#), "{text}");
        assert!(text.chars().all(|c| c <= char::REPLACEMENT_CHARACTER), "{text}");
    }
}

#[test]
fn typed_values_reach_commands_as_text() {
    let tasks =
        "{shell: 'test $DAY = 2001-12-14', environment: {DAY: 2001-12-14}, tags: 2001-12-14}";
    let output = play(&site(&[]), tasks, "-t 2001-12-14").expect_code(0);
    assert!(output.stdout.contains("changed=1"), "{output:?}");
}

#[test]
fn lookups_and_vaults_keep_bytes() {
    let extra = format!("key: !vault {VAULT:?}");
    let folder = site(&[("vault", VAULT), ("extra.yml", &extra), ("password", "sesame")]);
    let check = assertion(&[
        "key == lookup('unvault', 'vault')",
        "key == lookup('file', 'copy') and key == lookup('pipe', 'cat copy')",
        "key | b64encode == '3q2+7w=='",
    ]);
    let tasks = format!("copy: {{src: vault, dest: ./copy}}, {check}");
    play(&folder, &tasks, "-e @extra.yml --vault-id password").expect_code(0);
}

#[test]
fn encrypted_values_are_neither_templates_nor_shown() {
    // `a{#b#}{{ c }}`
    let vault = include_str!("../../../provision/inventory/tests/fixtures/vault/braces");
    let [one, two] = ["one", "two"].map(|name| format!("{name}: !vault {vault:?}"));
    let folder = site(&[("group_vars/all", &one), ("two.yml", &two), ("password", "sesame")]);
    let check = assertion(&["one == two and one | length == 13"]);
    let tasks = format!("include_vars: two.yml, {{include_vars: two.yml, loop: [1]}}, {check}");
    let output = play(&folder, &tasks, "-v --vault-id password").expect_code(0);
    assert!(!output.stdout.contains("#b#"), "{output:?}");
}

#[test]
fn errors_in_keywords_and_arguments_of_roles_fail_the_task() {
    let specs = "argument_specs: {main: {options: {n: {type: int}}}}";
    let folder = site(&[("roles/r/meta/main.yml", specs), ("roles/r/tasks/main.yml", "[]")]);
    for (task, code) in [
        ("debug: , loop: '{{ missing }}', when: item is defined", 0),
        ("debug: , loop: '{{ [1 / 0] }}', when: item is defined", HOST_FAILED),
        ("debug: , loop: [1], loop_control: {pause: '{{ missing }}'}", HOST_FAILED),
        ("ping: , environment: {'{{ 1 }}': 1}", HOST_FAILED),
        ("debug: , until: true, retries: '{{ inventory_hostname }}'", HOST_FAILED),
        ("include_role: {name: r}, vars: {n: '{{ missing }}'}", HOST_FAILED),
        ("include_role: {name: r}, vars: {n: '{{ omit }}'}", 0),
        ("include_role: {name: r, tasks_from: main.yml}, vars: {n: x}", 0),
    ] {
        play(&folder, &format!("{{{task}}}"), "").expect_code(code);
    }
}

#[test]
fn keys_and_times_reach_files_as_written() {
    let folder = site(&[]);
    let tasks = "copy: {content: {'{{ .Name }}': 1}, dest: ./key}, copy: {content: 2024-01-02 03:04:05, dest: ./time}";
    play(&folder, tasks, "").expect_code(0);
    assert_eq!(folder.read("key"), r#"{"{{ .Name }}": 1}"#);
    assert_eq!(folder.read("time"), "2024-01-02 03:04:05");
}

#[test]
fn no_task_runs_without_the_variables_of_an_encrypted_file() {
    for file in ["group_vars/all/vault.yml", "group_vars/ungrouped", "host_vars/a.yml"] {
        let folder = site(&[(file, VAULT)]);
        let message = format!("{file}: cannot decrypt these variables of a");
        assert_refused(play(&folder, "command: touch ran", ""), &message);
        assert_refused(folder.call("run a -i hosts.ini -c local -m ping"), &message);
        assert!(!folder.path().join("ran").exists());
        folder.call("inventory -i hosts.ini --list").expect_code(0);
    }
    let folder = site(&[("group_vars/web", VAULT), ("group_vars/new", VAULT), ("a.yml", VAULT)]);
    play(&folder, "debug: {var: ansible_play_hosts}", "").expect_code(0);
    for task in ["debug: {var: hostvars.b.port | default(1)}", "group_by: {key: new}"] {
        assert_refused(
            play(&folder, &format!("{{{task}, ignore_errors: yes}}"), ""),
            "cannot decrypt",
        );
    }
    play(&folder, "{ping: , delegate_to: b}", "").expect_code(HOST_FAILED);
    folder.write(
        "site.yml",
        b"- {hosts: a, gather_facts: no, vars_files: '{{ inventory_hostname }}.yml'}",
    );
    run(&folder, "site.yml").expect_code(HOST_FAILED);
}

#[test]
fn each_item_and_attempt_reads_files_again() {
    let count = r#"shell: "echo {{ lookup('file', 'n') | int + 1 }} > n""#;
    let folder = site(&[("count.yml", &format!("- {count}"))]);
    for task in [
        format!(r#"{count}, loop: [a, b, c], no_log: "{{{{ lookup('file', 'n') == '' }}}}""#),
        format!("{count}, loop: [a, b, c], delegate_to: localhost"),
        format!(r#"{count}, until: "lookup('file', 'n') == '3'", delay: 0"#),
        "include_tasks: count.yml, loop: [a, b, c]".to_owned(),
    ] {
        folder.write("n", b"0");
        let output = play(&folder, &format!("{{{task}}}"), "").expect_code(0);
        assert_eq!(folder.read("n"), "3\n", "{task}");
        assert!(!output.stdout.contains("censored"), "{output:?}");
    }
}

#[test]
fn playbooks_of_collections_have_their_roles_and_variables() {
    let check = assertion(&[
        "ansible_collection_name == 'my.site' and role_name == 'web' and role_uuid | length == 36",
        "ansible_role_name == 'my.site.web' and ansible_play_role_names == ['my.site.web']",
        "hostvars.b.inventory_dir == inventory_dir and hostvars.b.playbook_dir == playbook_dir",
        "hostvars.localhost.inventory_dir is undefined and beside == 'playbook'",
    ]);
    let folder = site(&[
        ("ansible.cfg", "[defaults]\ncollections_path = c"),
        (
            "c/ansible_collections/my/site/playbooks/up.yml",
            "- {hosts: a, gather_facts: no, roles: [web]}",
        ),
        ("c/ansible_collections/my/site/playbooks/group_vars/all", "beside: playbook"),
        ("c/ansible_collections/my/site/roles/web/tasks/main.yml", &format!("- {check}")),
        ("site.yml", "- import_playbook: my.site.up"),
    ]);
    for playbook in ["my.site.up", "site.yml"] {
        assert!(run(&folder, playbook).expect_code(0).stdout.contains("ok=1"));
    }
}

#[test]
fn refreshed_inventory_keeps_added_hosts() {
    let check = assertion(&["groups.web == ['b', 'c', 'd'] and groups.own == ['a']"]);
    let tasks =
        "add_host: {name: d, groups: web}, group_by: {key: own}, shell: echo c >> hosts.ini";
    play(&site(&[]), &format!("{tasks}, meta: refresh_inventory, {check}"), "").expect_code(0);
}

#[test]
fn settings_that_change_results_take_effect_or_are_refused() {
    let with = |setting, task| {
        play(&site(&[("ansible.cfg", &format!("[defaults]\n{setting}"))]), task, "")
    };
    with("executable = /bin/bash", "shell: test $0 = /bin/bash").expect_code(0);
    assert_refused(with("playbook_vars_root = all", "ping: "), "can only be 'top'");
    assert_refused(with("force_valid_group_names = always", "group_by: key=a-b"), "'a-b'");
    assert_refused(with("fact_caching = jsonfile", "ping: "), "set fact_caching_connection");
    assert_refused(with("fact_caching = redis", "debug: var=x"), "ANSIBLE_CACHE_PLUGIN=memory");
    with("fact_caching = redis", "ping: ").expect_code(0);
}

#[test]
fn facts_are_cached_between_runs() {
    let gather = "- {hosts: all, gather_subset: min, tasks: [set_fact: {n: 1, cacheable: yes}, set_fact: {m: 1}]}";
    let folder = site(&[("ansible.cfg", JSON_CACHE), ("gather.yml", gather)]);
    let gathers = |options| {
        run(&folder, &format!("gather.yml {options}")).expect_code(0).stdout.contains("Gathering")
    };
    assert_eq!(["", "", "--flush-cache -l a"].map(gathers), [true, false, true]);
    let check = assertion(&["n == 1 and m is undefined and hostvars.b.ansible_system is defined"]);
    play(&folder, &format!("{check}, meta: clear_facts"), "-l a").expect_code(0);
    let mode = |name| {
        Some(folder.path().join("cache").join(name).metadata().ok()?.permissions().mode() & 0o777)
    };
    assert_eq!(
        ["p_a", "p_s1_a", "p_b", "p_s1_b"].map(mode),
        [None, None, Some(0o600), Some(0o600)]
    );
    folder.write("groups.yml", b"plugin: constructed\ngroups: {known: ansible_system is defined}");
    play(&folder, &assertion(&["groups.known == ['b']"]), "-i groups.yml").expect_code(0);
    // As `ansible-playbook --flush-cache` does.
    fs::remove_file(folder.path().join("cache/p_s1_b")).unwrap();
    play(&folder, &assertion(&["hostvars.b.ansible_system is undefined"]), "").expect_code(0);
}

#[test]
fn cached_facts_of_ansible_are_data_and_expire() {
    let payload =
        r#"{"n": {"value": "{{ 1 }}", "tags": [], "__ansible_type": "_AnsibleTaggedStr"}}"#;
    let folder = site(&[
        ("ansible.cfg", JSON_CACHE),
        ("cache/p_s1_a", &serde_json::json!({"__payload__": payload}).to_string()),
        ("cache/p_b", r#"{"ansible_n": 2}"#),
    ]);
    let check = assertion(&["n | length == 7 and hostvars.b.ansible_facts.n == 2"]);
    play(&folder, &check, "").expect_code(0);
    let file = fs::File::open(folder.path().join("cache/p_b")).unwrap();
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    let task =
        "{set_fact: {m: {__ansible_type: x}, cacheable: yes}, delegate_to: b, delegate_facts: yes}";
    play(&folder, task, "").expect_code(0);
    assert_eq!(folder.read("cache/p_b").trim(), r#"{"m": {}}"#);
    folder.write("cache/p_s1_a", b"{");
    assert_refused(play(&folder, "ping: ", ""), "p_s1_a: cannot read these cached facts");
}

#[test]
fn options_are_read_as_by_ansible() {
    let folder = site(&[]);
    let tasks = "{fail: , tags: x}, {fail: , tags: y}, {debug: {msg: '{{ m }}{{ n }}'}}";
    play(&folder, tasks, "--syntax --inventory-file hosts.ini").expect_code(0);
    let mut command =
        folder.command("play site.yml --inv hosts.ini --diff --diff -l b -l a -e m=1 -e n=2");
    let output = CommandOutput::of(command.args(["--skip-tags", "x, y"])).expect_code(0);
    assert!(output.stdout.contains("\"12\""), "{output:?}");
    assert!(
        folder.call("play --version").expect_code(0).stdout.contains(env!("CARGO_PKG_VERSION"))
    );
}
