//! Playbooks on this machine.

use crate::kit::{CommandOutput, Folder, HOST_FAILED, REFUSED, UNREACHABLE, USAGE};
use std::os::unix::fs::PermissionsExt;

const PLAY: &str = "\
- name: Files
  hosts: localhost
  gather_facts: false
  tasks:
    - name: A file
      copy: {dest: '{{ playbook_dir }}/made', content: \"port={{ port }}\\n\", mode: '0600'}
      notify: Tell
    - command: cat {{ playbook_dir }}/made
      register: shown
      changed_when: false
      tags: [show]
  handlers:
    - name: Tell
      debug: {msg: '{{ shown.stdout }}'}
";

/// The non-empty lines, without the asterisks that pad banners.
fn lines(text: &str) -> Vec<&str> {
    let lines = text.lines().map(|line| line.trim_end_matches('*').trim_end());
    lines.filter(|line| !line.is_empty()).collect()
}

#[test]
fn second_play_changes_nothing() {
    let folder = Folder::with_inventory("");
    folder.write("site.yml", PLAY.as_bytes());
    let refused = folder.call("play site.yml").expect_code(HOST_FAILED);
    assert!(refused.stdout.contains("'port' is undefined"), "{refused:?}");

    let check = folder.call("play site.yml -e port=80 --check --diff").expect_code(0);
    assert!(check.stdout.contains("+port=80"), "{check:?}");
    assert!(!folder.path().join("made").exists());

    let first = folder.call("play site.yml -e port=80").expect_code(0);
    assert_eq!(folder.read("made"), "port=80\n");
    assert_eq!(
        lines(&first.stdout),
        [
            "PLAY [Files]",
            "TASK [A file]",
            "changed: [localhost]",
            "TASK [command]",
            "ok: [localhost]",
            "RUNNING HANDLER [Tell]",
            "ok: [localhost] => {",
            "    \"msg\": \"port=80\"",
            "}",
            "PLAY RECAP",
            "localhost                  : ok=3    changed=1    unreachable=0    failed=0    skipped=0    rescued=0    ignored=0",
        ]
    );
    let second = folder.call("play site.yml -e port=80 --output json").expect_code(0);
    let last: serde_json::Value =
        serde_json::from_str(second.stdout.lines().last().unwrap()).unwrap();
    assert_eq!(last["hosts"]["localhost"]["changed"], 0, "{second:?}");
}

#[test]
fn includes_are_listed_once_and_secrets_are_censored() {
    let folder = Folder::with_inventory("a\nb\n");
    let play = "- hosts: all\n  gather_facts: false\n  tasks:\n  - include_tasks: more.yml\n\
        \x20 - {debug: {msg: x}, no_log: true, loop: [{password: s3cret}]}\n";
    folder.write("site.yml", play.as_bytes());
    folder.write("more.yml", b"- debug: {msg: more}\n");
    let output = folder.call("play site.yml -i hosts.ini -c local").expect_code(0);
    assert!(output.stdout.contains("more.yml for a, b\n"), "{output:?}");
    assert!(output.stdout.contains("(item=(censored due to no_log))"), "{output:?}");
    assert!(!output.stdout.contains("s3cret"), "{output:?}");
}

#[test]
fn included_tasks_of_handlers_and_loops_are_shown() {
    let folder = Folder::with_inventory("");
    let play = "\
- hosts: localhost
  gather_facts: false
  tasks: [{command: 'true', notify: handle}]
  handlers: [{name: handle, include_tasks: more.yml}]
- hosts: localhost
  gather_facts: false
  tasks: [{include_tasks: '{{ item }}.yml', loop: [more, left, gone], when: item != 'left'}]
";
    folder.write("site.yml", play.as_bytes());
    folder.write("more.yml", b"- {name: inner, debug: {msg: x}}\n");
    let output = folder.call("play site.yml").expect_code(HOST_FAILED);
    for text in [
        "RUNNING HANDLER [inner] *",
        "more.yml for localhost => (item=more)\n",
        "skipping: [localhost] => (item=left) \n",
        "failed: [localhost] (item=gone) => {",
    ] {
        assert!(output.stdout.contains(text), "{text:?}: {output:?}");
    }
}

/// The play also gathers facts, but their result is not printed, since it is long.
#[test]
fn results_have_the_colours_of_ansible() {
    let folder = Folder::with_inventory("");
    let play = "- hosts: localhost\n  tasks:\n  - command: 'true'\n  - {command: 'false', ignore_errors: true}\n\
        \x20 - {ping: , when: false}\n";
    folder.write("site.yml", play.as_bytes());
    let output = folder.call("play site.yml -v --color always").expect_code(0);
    for text in [
        "\x1b[32mok: [localhost]\x1b[0m\n",
        "\x1b[33mchanged: [localhost] => {",
        "\x1b[31mfatal: [localhost]: FAILED! => {",
        "\x1b[36m...ignoring\x1b[0m\n",
        "\x1b[36mskipping: [localhost] => {",
        "\x1b[1;35mignored=1   \x1b[0m\n",
    ] {
        assert!(output.stdout.contains(text), "{text:?}: {output:?}");
    }
}

#[test]
fn async_tasks_run_in_the_background_and_time_out() {
    let folder = Folder::with_inventory("");
    let play = "\
- hosts: localhost
  gather_facts: false
  vars: {id: '{{ job.ansible_job_id }}'}
  tasks:
    - {command: echo done, async: 60, poll: 0, register: job}
    - {async_status: {jid: '{{ id }}'}, register: result, until: result.finished, retries: 200, delay: 0.1}
    - {debug: {msg: 'it is {{ result.stdout }}'}}
    - {async_status: {jid: '{{ id }}', mode: cleanup}}
    - {command: sleep 60, async: 1, poll: 1, ignore_errors: true}
";
    folder.write("site.yml", play.as_bytes());
    let output = folder.call("play site.yml").expect_code(0);
    assert!(output.stdout.contains("\"msg\": \"it is done\""), "{output:?}");
    assert!(output.stdout.contains("ignored=1"), "{output:?}");
}

#[test]
fn errors_are_reported_with_positions() {
    let folder = Folder::with_inventory("");
    folder.write(
        "bad.yml",
        b"- hosts: localhost\n  tasks:\n    - coppy: {}\n    - copy: {dst: /x}\n    - debug: {}\n      wen: x\n",
    );
    let refused = folder.call("play bad.yml --syntax-check").expect_code(REFUSED);
    for position in ["bad.yml:3:", "bad.yml:4:", "bad.yml:6:"] {
        assert!(refused.stderr.contains(position), "{refused:?}");
    }
}

#[test]
fn example_playbooks_are_valid() {
    let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../../playbooks");
    let folder = Folder::with_inventory("[web]\nh1\n");
    for entry in std::fs::read_dir(examples).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "yml") {
            folder
                .call(&format!("play {} --syntax-check -i hosts.ini", path.display()))
                .expect_code(0);
        }
    }
}

/// The expected text is the output of ansible-core 2.19, apart from the order of the hosts.
#[test]
fn lists_look_as_in_ansible() {
    let folder = Folder::with_inventory("a\nb\n");
    let play = "- hosts: [all]\n  tags: [x]\n  roles: [r]\n  tasks:\n  - {name: one, debug: {}}\n  - block: [ping: ]\n    tags: z\n\
        \x20 - {name: rare, ping: , tags: never}\n  - include_role: name=r\n";
    folder.write("site.yml", play.as_bytes());
    std::fs::create_dir_all(folder.path().join("roles/r/tasks")).unwrap();
    folder.write("roles/r/tasks/main.yml", b"- ping:\n- {name: two, ping: }\n");
    let lists = folder
        .call("play site.yml -i hosts.ini --list-hosts --list-tasks --list-tags")
        .expect_code(0);
    let expected_output = "\nplaybook: site.yml\n\n  play #1 (all): all\tTAGS: [x]\n    pattern: ['all']\n    hosts (2):\n      a\n      b\n\
        \x20   tasks:\n      ping\tTAGS: [x]\n      r : two\tTAGS: [x]\n      one\tTAGS: [x]\n      ping\tTAGS: [x, z]\n\
        \x20     rare\tTAGS: [never, x]\n      include_role\tTAGS: [x]\n      TASK TAGS: [never, x, z]\n";
    assert_eq!(lists.stdout, expected_output);
    let both = "play site.yml site.yml -i hosts.ini --list-hosts --list-tasks --list-tags";
    assert_eq!(folder.call(both).expect_code(0).stdout, expected_output.repeat(2));
    let checked = folder.call(&format!("{both} --syntax-check")).expect_code(0);
    assert_eq!(checked.stdout, "\nplaybook: site.yml\n".repeat(2));
}

/// Lists the tasks of a third-party playbook for Ansible 1.9, and of the test playbook of one of
/// its roles.
#[test]
fn public_playbooks_list_their_tasks() {
    let Some(public) = mesoform_skip::shared("playbooks/mesos-2014") else { return };
    let public = public.display();
    let folder = Folder::with_inventory("");
    let list = |playbook: &str| {
        let line = format!("play {public}/{playbook} -i {public}/hosts.sample --list-tasks");
        folder.call(&line).expect_code(0).stdout
    };
    let all = list("playbook.yml");
    for line in [
        "  play #1 (all): all\tTAGS: [system]",
        "      Install Debian Packages\tTAGS: [system]",
        "  play #2 (mesos_primaries): mesos_primaries\tTAGS: []",
        "      ansible-mesos : Add mesosphere repo\tTAGS: [mesos, platforms]",
        "  play #3 (mesos_workers): mesos_workers\tTAGS: []",
        "      ansible-mesos : Add mesosphere repo\tTAGS: [mesos]",
    ] {
        assert!(all.lines().any(|known| known == line), "{line:?} is not in\n{all}");
    }
    let role_tasks = list("roles/ansible-mesos/tests/playbook.yml");
    assert!(role_tasks.contains("      ../../ : Add mesosphere repo\tTAGS: []\n"), "{role_tasks}");
}

/// As in Ansible, templates in play titles are rendered. `playbook_dir` also works with a relative playbook path.
#[test]
fn lists_show_rendered_play_names_and_hosts() {
    let folder = Folder::with_inventory("[web]\na\nb\n");
    std::fs::create_dir(folder.path().join("books")).unwrap();
    folder.write("books/site.yml", b"- import_playbook: '{{ playbook_dir }}/web.yml'\n");
    let play =
        "- name: for {{ who }}\n  hosts: '{{ who }}'\n  gather_facts: no\n  vars: {who: web}\n";
    folder.write("books/web.yml", play.as_bytes());
    let lists = folder.call("play books/site.yml -i hosts.ini --list-hosts").expect_code(0);
    let expected_output =
        "\n  play #1 (web): for web\tTAGS: []\n    pattern: ['web']\n    hosts (2):\n";
    assert!(lists.stdout.contains(expected_output), "{lists:?}");
}

#[test]
fn lists_need_no_password() {
    let folder = Folder::with_inventory("a\n");
    let config = b"[defaults]\nbecome_password_file = missing\n[privilege_escalation]\nbecome_ask_pass = yes\n";
    folder.write("ansible.cfg", config);
    folder.write("site.yml", b"- hosts: a\n  become: yes\n  tasks: [ping: ]\n");
    for list in ["--list-tasks", "--list-tags", "--list-hosts", "--syntax-check"] {
        folder.call(&format!("play site.yml -i hosts.ini -k -K {list}")).expect_code(0);
    }
}

/// `play` prints the same inventory warnings as other commands.
#[test]
fn warnings_of_the_inventory_are_printed() {
    let folder = Folder::with_inventory("a ansible_hots=10.0.0.1\n");
    folder.write("site.yml", b"- hosts: a\n  gather_facts: false\n  tasks: [{debug: {msg: x}}]\n");
    let warning = "hosts.ini:1:3: mesoform ignores ansible_hots; did you mean ansible_host?";
    let output = folder.call("play site.yml -i hosts.ini -c local").expect_code(0);
    assert!(output.stderr.contains(&format!("[WARNING]: {warning}\n")), "{output:?}");
    let events =
        folder.call("play site.yml -i hosts.ini -c local --output json").expect_code(0).events();
    assert_eq!(events[0]["event"], "notice");
    assert_eq!(events[0]["message"], warning);
}

#[test]
fn configured_inventory_can_be_missing() {
    let folder = Folder::with_inventory("");
    folder.write("ansible.cfg", b"[defaults]\ninventory = later.ini\n");
    let play = b"- hosts: localhost\n  gather_facts: false\n  tasks: [{debug: {msg: x}}]\n";
    folder.write("site.yml", play);
    let output = folder.call("play site.yml").expect_code(0);
    assert!(output.stderr.contains("later.ini: this inventory of Ansible's"), "{output:?}");
    folder.call("play site.yml -i later.ini").expect_code(REFUSED);
}

#[test]
fn legacy_syntax_is_reported() {
    let folder = Folder::with_inventory("a\n[all:vars]\nwords=['one', 'two']\n");
    let play =
        b"- hosts: all\n  gather_facts: false\n  tasks: [{debug: {msg: x}, with_items: words}]\n";
    folder.write("site.yml", play);
    let output = folder.call("play site.yml -i hosts.ini -c local").expect_code(0);
    assert!(output.stdout.contains("ok: [a] => (item=two)"), "{output:?}");
    let reason = ": a variable without braces in 'with_items' was removed from Ansible after 2.7";
    assert!(output.stderr.contains("site.yml:3:"), "{output:?}");
    assert!(output.stderr.contains(reason), "{output:?}");
}

/// Only old versions of Ansible accept a number as a condition.
#[test]
fn dialect_is_read_from_ansible_cfg() {
    let folder = Folder::with_inventory("");
    let play =
        b"- hosts: localhost\n  gather_facts: false\n  tasks: [{debug: {msg: x}, when: 1}]\n";
    folder.write("site.yml", play);
    folder.call("play site.yml").expect_code(HOST_FAILED);
    folder.write("ansible.cfg", b"[mesoform]\nmesoform_dialect = legacy\n");
    folder.call("play site.yml").expect_code(0);
    folder.call("play site.yml --dialect modern").expect_code(HOST_FAILED);
    folder.write("ansible.cfg", b"[mesoform]\nmesoform_dialect = old\n");
    let refused = folder.call("play site.yml").expect_code(REFUSED);
    let cause = "the setting mesoform_dialect must be modern or legacy, not 'old'";
    assert!(refused.stderr.contains(cause), "{refused:?}");
}

#[test]
fn limit_can_select_localhost() {
    let folder = Folder::with_inventory("a\n");
    let play = b"- hosts: a, localhost\n  gather_facts: false\n  tasks: [{debug: {msg: x}}]\n";
    folder.write("site.yml", play);
    let output =
        folder.call("play site.yml -i hosts.ini -c local --limit localhost").expect_code(0);
    assert!(output.stdout.contains("ok: [localhost]"), "{output:?}");
    assert!(!output.stdout.contains("ok: [a]"), "{output:?}");
}

#[test]
fn missing_vault_password_matters_only_for_encrypted_values() {
    let folder = Folder::with_inventory("");
    folder.write("ansible.cfg", b"[defaults]\nvault_identity_list = dev@prompt, ops@missing\n");
    let play = b"- hosts: localhost\n  gather_facts: false\n  tasks: [{debug: {msg: x}}]\n";
    folder.write("site.yml", play);
    folder.call("play site.yml").expect_code(0);
    folder.write("ansible.cfg", b"[defaults]\nvault_identity_list = ops@missing\n");
    folder.write("secret.yml", b"$ANSIBLE_VAULT;1.1;AES256\n33300a33300a3330\n");
    let refused = folder.call("play site.yml -e @secret.yml").expect_code(REFUSED);
    assert!(refused.stderr.contains("missing: No such file"), "{refused:?}");
}

/// Like `ssh`, mesoform can ask for passwords with the program in `SSH_ASKPASS`.
#[test]
fn passwords_come_from_the_program_in_ssh_askpass() {
    let folder = Folder::with_inventory("");
    folder.write("site.yml", b"- hosts: localhost\n  gather_facts: false\n  tasks: [ping: ]\n");
    folder.write("ask", b"#!/bin/sh\necho \"$1\" >>asked\necho sesame\n");
    let program = folder.path().join("ask");
    std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
    let mut command = folder.command("play site.yml -k -K");
    command.env("SSH_ASKPASS", program).env("SSH_ASKPASS_REQUIRE", "force");
    CommandOutput::of(&mut command).expect_code(0);
    let questions = "SSH password: \nBECOME password (empty: the SSH password): \n";
    assert_eq!(folder.read("asked"), questions);
}

#[test]
fn passwords_come_from_the_files_that_options_name() {
    let folder = Folder::with_inventory("");
    folder.write("site.yml", b"- hosts: localhost\n  gather_facts: false\n  tasks: [ping: ]\n");
    for name in ["login", "root"] {
        let program = format!("#!/bin/sh\necho {name} >>read\necho sesame\n");
        folder.write(name, program.as_bytes());
        let permissions = PermissionsExt::from_mode(0o755);
        std::fs::set_permissions(folder.path().join(name), permissions).unwrap();
    }
    let files = "--connection-password-file login --become-password-file root";
    folder.call(&format!("play site.yml {files}")).expect_code(0);
    assert_eq!(folder.read("read"), "login\nroot\n");
    let missing = folder.call("play site.yml --become-password-file missing").expect_code(REFUSED);
    let cause =
        "the password file missing, which the command line names, cannot be read: No such file";
    assert!(missing.stderr.contains(cause), "{missing:?}");
    folder.call("play site.yml -K --become-password-file root").expect_code(USAGE);
}

/// These options are accepted because `ansible-playbook` has them.
#[test]
fn options_without_effect_are_accepted() {
    let folder = Folder::with_inventory("");
    folder.write("site.yml", b"- hosts: localhost\n  gather_facts: false\n  tasks: [ping: ]\n");
    let options = "--scp-extra-args -l --sftp-extra-args -l";
    let output = folder.call(&format!("play site.yml {options}")).expect_code(0);
    for option in ["--scp-extra-args", "--sftp-extra-args"] {
        let warning = format!("[WARNING]: {option} has no effect: ");
        assert!(output.stderr.contains(&warning), "{output:?}");
    }
}

#[test]
fn options_of_ssh_apply_to_connections() {
    let folder = Folder::with_inventory("a ansible_host=127.0.0.1\n");
    folder.write("site.yml", b"- hosts: a\n  gather_facts: false\n  tasks: [ping: ]\n");
    let mut command = folder.command("play site.yml -i hosts.ini --timeout 20");
    let proxy = "ProxyCommand=echo Permission denied by jump >&2; exit 1";
    command.arg(format!("--ssh-common-args=-F none -o '{proxy}'"));
    let output = CommandOutput::of(&mut command).expect_code(UNREACHABLE);
    assert!(output.stdout.contains("Permission denied by jump"), "{output:?}");
}

#[test]
fn options_select_hosts_and_tasks() {
    let folder = Folder::with_inventory("a\nb\n");
    let play = "\
- hosts: all
  gather_facts: false
  tasks:
    - {name: one, ping: , tags: odd}
    - {name: two, ping: }
    - {name: three, ping: , tags: odd}
";
    folder.write("site.yml", play.as_bytes());
    for (options, expected) in [
        ("-f 1", "one a b two a b three a b"),
        ("-l b", "one b two b three b"),
        ("-t odd", "one a b three a b"),
        ("--skip-tags odd", "two a b"),
        ("--start-at-task two", "two a b three a b"),
    ] {
        let output = folder.call(&format!("play site.yml -i hosts.ini -c local {options}"));
        let output = output.expect_code(0);
        let mut tasks: Vec<Vec<&str>> = Vec::new();
        for line in lines(&output.stdout) {
            match line.strip_suffix(']').and_then(|line| line.split_once(" [")) {
                Some(("TASK", name)) => tasks.push(vec![name]),
                Some(("ok:", host)) => tasks.last_mut().unwrap().push(host),
                _ => {}
            }
        }
        // Hosts report in any order.
        tasks.iter_mut().for_each(|task| task[1..].sort_unstable());
        assert_eq!(tasks.concat().join(" "), expected, "{options}");
    }
}

#[test]
fn vault_password_comes_from_a_file() {
    let folder = Folder::with_inventory("");
    // The text `secret`, encrypted with the password `pw`.
    let encrypted = "\
$ANSIBLE_VAULT;1.1;AES256
33303331333233333334333533363337333833393631363236333634363536363330333133323333
3334333533363337333833393631363236333634363536360a316263326465346237326366626633
34383837303664353862333465666330326236633831326536653231316230343034623935346363
3862376365643133640a616131343964386336303066323630396662663833396133316431333265
6430
";
    folder.write("encrypted", encrypted.as_bytes());
    folder.write("password", b"pw\n");
    let play = "- hosts: localhost\n  gather_facts: false\n  tasks:\n\
        \x20 - copy: {src: encrypted, dest: '{{ playbook_dir }}/plain'}\n";
    folder.write("site.yml", play.as_bytes());
    folder.call("play site.yml").expect_code(HOST_FAILED);
    folder.call("play site.yml --vault-password-file password").expect_code(0);
    assert_eq!(folder.read("plain"), "secret");
}

/// `no-such-user` does not exist, so the task fails exactly if `--become-user` takes effect.
#[test]
fn become_user_applies_with_become() {
    let folder = Folder::with_inventory("");
    folder.write("site.yml", b"- hosts: localhost\n  gather_facts: false\n  tasks: [ping: ]\n");
    folder.call("play site.yml --become-user no-such-user").expect_code(0);
    let output = folder.call("play site.yml -b --become-user no-such-user");
    let output = output.expect_code(HOST_FAILED);
    assert!(output.stdout.contains("no-such-user"), "{output:?}");
}

#[test]
fn an_unsupported_connection_is_refused() {
    let folder = Folder::with_inventory("");
    folder.write("site.yml", b"- hosts: localhost\n  gather_facts: false\n  tasks: [ping: ]\n");
    let output = folder.call("play site.yml -c docker").expect_code(REFUSED);
    assert!(output.stderr.contains("--connection docker is not supported"), "{output:?}");
}

#[test]
fn user_and_key_apply_to_connections() {
    let folder = Folder::with_inventory("a ansible_host=127.0.0.1\n");
    folder.write("site.yml", b"- hosts: a\n  gather_facts: false\n  tasks: [ping: ]\n");
    let play = |options: &str| {
        let mut command = folder.command(&format!("play site.yml -i hosts.ini {options}"));
        let proxy = "ProxyCommand=echo Permission denied for %r >&2; exit 1";
        CommandOutput::of(command.arg(format!("--ssh-common-args=-F none -o '{proxy}'")))
    };
    let output = play("-u ada").expect_code(UNREACHABLE);
    assert!(output.stdout.contains("Permission denied for ada"), "{output:?}");
    let output = play("--private-key missing.pem").expect_code(UNREACHABLE);
    assert!(output.stdout.contains("the private key missing.pem cannot be used"), "{output:?}");
}

#[test]
fn custom_modules_run_as_programs() {
    let folder = Folder::with_inventory("");
    std::fs::create_dir(folder.path().join("library")).unwrap();
    let module =
        "#!/bin/sh\n# WANT_JSON\necho \"{\\\"changed\\\": true, \\\"given\\\": $(cat \"$1\")}\"\n";
    folder.write("library/greet", module.as_bytes());
    let play = "\
- hosts: localhost
  gather_facts: false
  tasks:
    - {greet: who=ada, register: result}
    - debug: {msg: 'hello {{ result.given.who }}'}
";
    folder.write("site.yml", play.as_bytes());
    let output = folder.call("play site.yml").expect_code(0);
    assert!(output.stdout.contains("changed: [localhost]"), "{output:?}");
    assert!(output.stdout.contains("\"msg\": \"hello ada\""), "{output:?}");
}

#[test]
fn settings_for_the_output_take_effect() {
    let folder = Folder::empty();
    let settings = "[defaults]\ndisplay_skipped_hosts = no\ncallback_result_format = yaml\nlog_path = play.log\n\
                    nocows = 1\n[ssh_connection]\npipelining = true\n";
    folder.write("ansible.cfg", settings.as_bytes());
    let play = r#"
- hosts: localhost
  gather_facts: false
  tasks:
    - {name: Skipped, ping: , when: false}
    - {name: Shown, debug: {msg: [{text: "a\nb", word: 'no'}, 1]}, loop: [1, 2], when: item == 2}
    - {name: Private, debug: {msg: sesame}, no_log: true}
"#;
    folder.write("site.yml", play.as_bytes());
    let run = |line| {
        CommandOutput::of(folder.command(line).env("ANSIBLE_CONFIG", "ansible.cfg")).expect_code(0)
    };
    let output = run("play site.yml");
    assert!(!output.stderr.contains("no effect"), "{output:?}");
    let expected = [
        "PLAY [localhost]",
        "TASK [Shown]",
        "ok: [localhost] => (item=2) =>",
        "    msg:",
        "    - text: |-",
        "          a",
        "          b",
        "      word: 'no'",
        "    - 1",
        "TASK [Private]",
    ];
    assert_eq!(lines(&output.stdout)[..expected.len()], expected);
    run("play site.yml -o json");
    let log = folder.read("play.log");
    assert_eq!(
        ["| TASK [Shown]", "skipped=1", "sesame"].map(|text| log.matches(text).count()),
        [2, 2, 0],
        "{log}"
    );
    assert_eq!(
        folder.path().join("play.log").metadata().unwrap().permissions().mode() & 0o777,
        0o600
    );
}

/// The inventory stands in for the masters, which list these agents.
#[test]
fn agents_that_have_joined_get_only_the_plays_that_ask_for_them() {
    let folder = Folder::with_inventory(
        "[agents]\ndb1\ndb9\n[mesoform_joined]\ndb9\n[all:vars]\nansible_connection=local\n",
    );
    for (selection, hosts) in [
        ("all", "db1"),
        ("agents", "db1"),
        ("db9", ""),
        ("all --limit db9", ""),
        ("mesoform_joined", "db9"),
        ("all:mesoform_joined", "db1 db9"),
        ("all --limit mesoform_joined", "db9"),
        ("agents --limit all,mesoform_joined", "db1 db9"),
        ("db* --limit all,mesoform_joined", "db1"),
    ] {
        let listed = folder.call(&format!("run {selection} -i hosts.ini -m ping --list-hosts"));
        let listed = listed.expect_code(0).stdout;
        assert_eq!(
            Vec::from_iter(listed.split_whitespace().skip(2)).join(" "),
            hosts,
            "{selection}"
        );
    }
    let play = "[{hosts: db1, gather_facts: false, tasks: [{ping: {}, delegate_to: db9}]}]";
    folder.write("site.yml", play.as_bytes());
    let refused = folder.call("play site.yml -i hosts.ini").expect_code(HOST_FAILED);
    assert!(refused.stdout.contains("db9 has joined by itself"), "{refused:?}");
}
