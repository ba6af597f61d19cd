use super::harness::Site;
use crate::run::RunOptions;
use crate::{Gathering, LoadOptions, Tags, load};
use mesoform_inventory::VaultPasswords;

#[test]
fn all_errors_are_reported_together() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  tsks: []
  tasks:
  - name: a
    coppy: src=a dest=b
  - copy: src=a dset=b
  - file: path=/x state=gone
  - debug: msg=a b
  - command: ls
    shell: ls
  - command: ls
    whn: x
  - name: nothing
  - import_tasks: no.yml
- tasks: []
",
    )]);
    insta::assert_snapshot!(site.errors());
}

#[test]
fn python_plugins_are_errors_without_python() {
    let filters = "\
class FilterModule:
    def filters(self):
        return {'shout': shout, \"whisper\": whisper, 'combine': combine, 'unused': unused}
";
    let site = Site::new(&[
        ("filter_plugins/own.py", filters),
        ("roles/web/lookup_plugins/vault_db.py", ""),
        ("roles/web/defaults/main.yml", "password: \"{{ lookup('vault_db', 'web') }}\"\n"),
        ("roles/web/tasks/main.yml", "- {debug: {var: item}, with_vault_db: web}\n"),
        (
            "site.yml",
            "\
- hosts: all
  roles: [web]
  tasks:
  - debug: {msg: '{{ a | combine(b) | shout }}'}
  - {shell: cat x | unused, when: a | whisper}
",
        ),
    ]);
    let errors = site.errors();
    let causes: Vec<_> = errors.lines().map(|line| line.split(" of ").next().unwrap()).collect();
    let expected = [
        "roles/web/defaults/main.yml:1:11: the lookup 'vault_db'",
        "roles/web/tasks/main.yml:1:39: the lookup 'vault_db'",
        "site.yml:4:18: the filter 'combine'",
        "site.yml:4:18: the filter 'shout'",
        "site.yml:5:35: the filter 'whisper'",
    ];
    assert_eq!(causes, expected, "{errors}");
}

#[test]
fn playbooks_can_have_cr_crlf_a_bom_or_utf16() {
    let text = "- hosts: all\n  tasks:\n  - coppy: {}\n";
    let site = Site::new(&[("site.yml", text)]);
    let expected = site.errors();
    let with_mark = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let utf16 = with_mark.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.replace('\n', "\r").into_bytes(), with_mark.into_bytes(), utf16] {
        std::fs::write(site.path("site.yml"), &bytes).unwrap();
        assert_eq!(site.errors(), expected, "{bytes:?}");
    }
}

/// A playbook without plays may be a truncated file.
#[test]
fn playbooks_without_plays_are_errors() {
    for text in ["", "# later\n", "[]\n"] {
        let errors = Site::new(&[("site.yml", text)]).errors();
        assert_eq!(errors, "site.yml:1:1: the playbook has no plays", "{text:?}");
    }
}

#[test]
fn rare_arguments_of_modules_are_accepted() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  tasks:
  - gather_facts: {parallel: no}
  - script: {cmd: x, decrypt: no}
  - assemble: {src: x, dest: /x, remote_src: no, decrypt: no}
  - raw: apt-get install python3 creates=/usr/bin/python3
  - {ping: , args: }
",
    )]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    assert!(playbook.warnings.is_empty(), "{:?}", playbook.warnings);
}

#[test]
fn unknown_actions_of_meta_are_errors() {
    for task in ["{meta: end_hots}", "{meta: end_hots, when: x}", "{meta: end_hots, tags: never}"] {
        let play = format!("- {{hosts: all, tasks: [{task}]}}\n");
        let errors = Site::new(&[("site.yml", &play)]).errors();
        assert!(errors.contains("meta: there is no action 'end_hots'"), "{task}: {errors}");
    }
}

#[test]
fn yaml_errors_have_a_position() {
    let site = Site::new(&[("site.yml", "- hosts: all\n  tasks:\n  - shell: echo \"k: v\"\n")]);
    let errors = site.errors();
    assert!(errors.starts_with("site.yml:3:") && errors.contains("quotes"), "{errors}");
}

/// The file names in this test use only variables that Ansible also resolves before the run.
#[test]
fn names_of_files_can_have_variables() {
    let site = Site::new(&[
        ("site.yml", "- {import_playbook: other.yml, vars: {which: r, env: test}}\n"),
        (
            "other.yml",
            "\
- hosts: all
  gather_facts: '{{ gathers }}'
  vars: {env: live, gathers: no}
  vars_files: ['{{ env }}.yml', '{{ later }}.yml', last.yml]
  roles: ['{{ which }}']
",
        ),
        ("test.yml", "{part: one, later: later}\n"),
        ("later.yml", "{a: later, b: later}\n"),
        ("last.yml", "b: last\n"),
        ("roles/r/defaults/main.yml", "kind: more\n"),
        (
            "roles/r/tasks/main.yml",
            "- import_tasks: '{{ kind }}-{{ part }}-{{ own }}.yml'\n  vars: {own: x}\n",
        ),
        ("roles/r/tasks/more-one-x.yml", "- {name: see, debug: {msg: '{{ a }} {{ b }}'}}\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "r : see: a=later last\n");
}

#[test]
fn facts_of_plays_with_other_tags_are_not_gathered() {
    let play = |tag: &str| {
        format!("- {{hosts: all, tags: {tag}, tasks: [{{name: {tag}, debug: {{msg: x}}}}]}}\n")
    };
    let import = "- {import_playbook: other.yml, tags: three}\n";
    let site = Site::new(&[
        ("site.yml", &(play("one") + &play("two") + import)),
        ("other.yml", "- {hosts: all, tasks: [{name: three, debug: {msg: x}}]}\n"),
    ]);
    for tag in ["two", "three"] {
        let tags = Tags { only: vec![tag.to_owned()], ..Tags::default() };
        let load = LoadOptions { tags, ..LoadOptions::default() };
        let text =
            site.run_with("a\n", RunOptions { load, ..RunOptions::default() }).normalized().text();
        assert_eq!(text, format!("Gathering Facts: a=ok\n{tag}: a=x\n"));
    }
}

#[test]
fn facts_are_gathered_as_configured() {
    let play = |gathers: &str| {
        format!("- {{hosts: all{gathers}, tasks: [{{name: task, debug: {{msg: x}}}}]}}\n")
    };
    let site = Site::new(&[("site.yml", &(play("") + &play(", gather_facts: yes")))]);
    let (facts, task) = ("Gathering Facts: a=ok\n", "task: a=x\n");
    for (gathering, expected) in [
        (Gathering::Implicit, [facts, task, facts, task].concat()),
        (Gathering::Explicit, [task, facts, task].concat()),
        (Gathering::Smart, [facts, task, task].concat()),
    ] {
        let load = LoadOptions { gathering, ..LoadOptions::default() };
        let options = RunOptions { load, ..RunOptions::default() };
        assert_eq!(site.run_with("a\n", options).normalized().text(), expected, "{gathering:?}");
    }
}

/// As in Ansible, a block's `module_defaults` for a module replace all of the play's defaults for
/// that module.
#[test]
fn defaults_of_modules_can_have_any_name_of_the_module() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  module_defaults: {ansible.builtin.debug: {msg: outer}, fail: {msg: outer}}
  tasks:
  - {name: one, debug: }
  - {name: two, ansible.builtin.debug: {msg: own}}
  - block: [{name: three, ansible.builtin.debug: }]
    module_defaults: {debug: {verbosity: 0}}
",
    )]);
    let expected = "one: a=outer\ntwo: a=own\nthree: a=Hello world!\n";
    assert_eq!(site.run("a\n").normalized().text(), expected);
}

/// `module_defaults` can also provide required arguments, such as `dest` of `copy`.
#[test]
fn defaults_of_modules_can_be_templates() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  vars: {usual: {msg: usual}}
  module_defaults: {debug: '{{ usual }}', copy: {dest: '{{ playbook_dir }}/out'}}
  tasks:
  - {name: one, debug: }
  - {name: two, debug: {msg: own}}
  - {name: three, copy: {content: x}}
",
    )]);
    assert_eq!(site.run("a\n").normalized().text(), "one: a=usual\ntwo: a=own\nthree: a=changed\n");
}

#[test]
fn encrypted_texts_can_be_anywhere() {
    // The text `secret`, encrypted with the password `pw`.
    let vault = "\
!vault |
        $ANSIBLE_VAULT;1.1;AES256
        33303331333233333334333533363337333833393631363236333634363536363330333133323333
        3334333533363337333833393631363236333634363536360a316263326465346237326366626633
        34383837303664353862333465666330326236633831326536653231316230343034623935346363
        3862376365643133640a616131343964386336303066323630396662663833396133316431333265
        6430";
    let play = format!(
        "\
- hosts: all
  gather_facts: no
  tasks:
  - name: run
    command: printenv KEY
    register: r
    environment:
      KEY: {vault}
  - {{name: see, debug: {{msg: '{{{{ r.stdout }}}}'}}}}
"
    );
    let secrets = VaultPasswords::new(Vec::new(), vec!["pw".to_owned()]);
    let load = LoadOptions { secrets, ..LoadOptions::default() };
    let site = Site::new(&[("site.yml", &play)]);
    let text =
        site.run_with("a\n", RunOptions { load, ..RunOptions::default() }).normalized().text();
    assert_eq!(text, "run: a=changed\nsee: a=secret\n");
}

#[test]
fn names_of_files_and_roles_can_have_lookups() {
    let site = Site::new(&[
        (
            "site.yml",
            "- import_playbook: '{{ playbook_dir }}/{{ lookup(\"file\", \"name\") }}.yml'\n",
        ),
        ("files/name", "other\n"),
        (
            "other.yml",
            r#"- hosts: all
  gather_facts: no
  roles: [{role: '{{ lookup("env", "NO_SUCH_VARIABLE") | default("r", true) }}'}]
"#,
        ),
        ("roles/r/tasks/main.yml", "- {name: see, debug: {msg: x}}\n"),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "r : see: a=x\n");
    let role = |name: &str| {
        let play = format!("- {{hosts: all, roles: [{{role: \"{{{{ lookup({name}) }}}}\"}}]}}\n");
        Site::new(&[("site.yml", &play), ("roles/r/tasks/main.yml", "")]).errors()
    };
    assert!(role("'env', 'NO_SUCH_VARIABLE'").contains("the role's name is empty"));
    // Checking a playbook must not run the shell commands of its lookups.
    assert!(role("'pipe', 'echo r'").contains("is evaluated only during the run"));
}

/// Many public roles have a test playbook that refers to the role as `../../`.
#[test]
fn playbooks_within_a_role_can_name_it_by_its_path() {
    let site = Site::new(&[
        (
            "tests/main.yml",
            "- {hosts: all, gather_facts: no, roles: [{role: ../../}, inner/one]}\n",
        ),
        ("tasks/main.yml", "- {name: see, debug: {msg: x}}\n"),
        ("tests/inner/one/tasks/main.yml", "- {name: see, debug: {msg: y}}\n"),
    ]);
    let text = site.run_playbooks(&["tests/main.yml"], "a\n").normalized().text();
    assert_eq!(text, "../../ : see: a=x\ninner/one : see: a=y\n");
}

#[test]
fn playbooks_of_collections_can_be_imported() {
    let folder = "collections/ansible_collections/some/site/playbooks";
    let site = Site::new(&[
        ("site.yml", "- import_playbook: some.site.setup.hosts\n"),
        (
            &format!("{folder}/setup/hosts.yml"),
            "- {hosts: all, gather_facts: no, tasks: [{name: see, debug: {msg: x}}]}\n",
        ),
    ]);
    assert_eq!(site.run("a\n").normalized().text(), "see: a=x\n");
}

/// As in Ansible, a missing file is not an error. Its variables are undefined.
#[test]
fn vars_files_can_be_missing_or_created_by_an_earlier_play() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: create, copy: {dest: '{{ playbook_dir }}/new.yml', content: 'v: new'}}
- hosts: all
  gather_facts: no
  vars_files: [new.yml, '{{ inventory_hostname }}.yml']
  tasks:
  - {name: see, debug: {msg: '{{ v }}'}}
",
    )]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    let warnings = playbook.warnings.join("\n");
    assert!(warnings.contains("'new.yml' in vars_files does not exist"), "{warnings}");
    let log = site.run("a\n").normalized();
    assert_eq!(log.text(), "create: a=changed\nsee: a=new\n");
    assert_eq!(log.warnings, ["vars_files: none of these files exists: [\"a.yml\"]"]);
}

#[test]
fn missing_modules_are_warnings_in_tasks_that_may_be_skipped() {
    let site = Site::new(&[(
        "site.yml",
        "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: windows, win_shell: dir, when: inventory_hostname == 'w'}
  - {win_shell: dir, when: no}
  - {ec2: {state: running}, tags: never}
  - {some.cloud.server: {name: a}, when: no}
  - {name: see, debug: {msg: x}}
",
    )]);
    let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
    assert_eq!(playbook.warnings.len(), 3, "one for each module: {:?}", playbook.warnings);
    let text = site.run("l\nw\n").normalized().text();
    let missing = "there is no module 'win_shell'; use Ansible for Windows hosts";
    assert!(text.starts_with(&format!("windows: l=skipped w=failed({missing})\n")), "{text}");
    assert!(text.ends_with("see: l=x\n"), "{text}");
    let python = "from ansible.module_utils.basic import AnsibleModule\n";
    let own = |task: &str| {
        let play = format!("- {{hosts: all, gather_facts: no, tasks: [{task}]}}\n");
        Site::new(&[("site.yml", &play), ("library/own.py", python)])
    };
    assert!(own("{own: {}}").errors().contains("site.yml:1:"), "{}", own("{own: {}}").errors());
    assert_eq!(
        own("{name: see, own: {}, when: no}").run("a\n").normalized().text(),
        "see: a=skipped\n"
    );
    let wrong = "{name: see, file: {path: /x, sate: absent}, when: no}";
    assert_eq!(own(wrong).run("a\n").normalized().text(), "see: a=skipped\n");
    for task in ["{coppy: {}, when: no}", "{ansible.builtin.coppy: {}, when: no}", "{ec2: {}}"] {
        let play = format!("- {{hosts: all, tasks: [{task}]}}\n");
        let errors = Site::new(&[("site.yml", &play)]).errors();
        assert!(errors.contains("there is no module"), "{task}");
    }
}

/// A template in `args` is rendered only during the run, but the loader needs the name of the role
/// or file before the run.
#[test]
fn name_of_an_include_cannot_come_from_templated_args() {
    for (task, key) in
        [("include_role", "name"), ("import_role", "name"), ("include_tasks", "file")]
    {
        let play = format!("- {{hosts: all, tasks: [{{{task}: , args: '{{{{ options }}}}'}}]}}\n");
        let errors = Site::new(&[("site.yml", &play)]).errors();
        assert!(errors.ends_with(&format!("{task} needs a {key}")), "{errors}");
    }
}

#[test]
fn unknown_arguments_of_actions_are_reported() {
    let site = |keyword: &str| {
        Site::new(&[("site.yml", &format!("- hosts: all\n  tasks:\n  - debug: vars=x\n{keyword}"))])
    };
    let cause = "unsupported parameter for (debug) module: vars; did you mean 'var'?";
    assert_eq!(site("").errors(), format!("site.yml:3:5: debug: {cause}"));
    for keyword in ["    when: a\n", "    sudo: no\n"] {
        let site = site(keyword);
        let warnings = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap().warnings;
        let [warning] = &warnings[..] else { panic!("{warnings:?}") };
        assert!(warning.ends_with("debug: 'vars' has no effect; did you mean 'var'?"), "{warning}");
    }
}

#[test]
fn error_names_the_missing_role() {
    let errors = Site::new(&[("site.yml", "- {hosts: all, roles: [gone]}\n")]).errors();
    assert!(errors.starts_with("site.yml:1:24: the role 'gone' was not found; "), "{errors}");
}

/// A site whose only task is `task`, which includes `more.yml` or the role `r`. The file and the
/// role both contain the task `inner`, and the file also includes itself.
fn site_with_include(task: &str, inner: &str) -> Site {
    let again = "- {include_tasks: ./more.yml, when: no}\n";
    Site::new(&[
        ("site.yml", &format!("- {{hosts: all, gather_facts: no, tasks: [{{{task}}}]}}\n")),
        ("more.yml", &format!("- {inner}\n{again}{again}")),
        ("roles/r/tasks/main.yml", &format!("- {inner}\n")),
    ])
}

#[test]
fn modules_of_included_files_are_checked_before_the_run() {
    let missing = "1:3: there is no module 'coppy'; did you mean 'copy'?";
    for task in ["include_tasks: more.yml", "include_role: {name: r}"] {
        let errors = site_with_include(task, "coppy: {}").errors();
        assert!(errors.contains(missing) && errors.lines().count() == 1, "{errors}");
        for keyword in ["when: a", "tags: never", "loop: []"] {
            let site = site_with_include(&format!("{task}, {keyword}"), "coppy: {}");
            let playbook = load(&[site.path("site.yml")], &LoadOptions::default()).unwrap();
            let warnings = playbook.warnings.join("\n");
            assert!(warnings.contains(missing), "{task}, {keyword}: {warnings}");
        }
    }
}

#[test]
fn old_syntax_in_included_files_sets_the_dialect() {
    for task in ["include_tasks: more.yml", "include_role: {name: r}"] {
        let site = site_with_include(
            task,
            "{name: see, debug: {msg: '{{ {} | changed }}'}, when: 1, always_run: no}",
        );
        let text = site.run("a\n").normalized().text();
        assert!(text.contains("see: a=False\n"), "{text}");
    }
}
