use super::fake::FakeHost;
use crate::{Document, DocumentErrors};

fn parse(text: &str) -> Result<Document, DocumentErrors> {
    Document::parse("d.yaml", text, &FakeHost::new())
}

pub fn errors(text: &str) -> Vec<String> {
    let mistakes = parse(text).unwrap_err().to_string();
    mistakes.lines().map(str::to_owned).collect()
}

#[test]
fn all_errors_are_reported_together() {
    let text = "#cloud-config\nwrite_file: []\nwrite_files:\n  - path: relative\n    permission: '0644'\n  \
                - path: /x\n    permissions: 644\n  - path: /y\n    encoding: b64\n    content: '***'\n\
                users: [{name: 'a b'}]\nntp: {peers: [x]}\npower_state: {mode: sleep}\nsnap: {}\n";
    let wanted = [
        "d.yaml:2: write_file is unknown; did you mean write_files?",
        "d.yaml:4: write_files[0]: path \"relative\" is not an absolute path; use an absolute \
         path without ..",
        "d.yaml:5: write_files[0]: permission is unknown; did you mean permissions?",
        "d.yaml:7: write_files[1]: permissions is not a mode in octal digits; write it in quotes: \
         '0644'",
        "d.yaml:10: write_files[2]: content: this is not valid base64: Invalid symbol 42, offset \
         0.; use text/plain, b64, gzip or gz+b64",
        "d.yaml:11: users[0]: name \"a b\" is not a valid user name; use letters, digits and ._-$@, \
         without - or . at the start",
        "d.yaml:12: ntp: peers is not supported; add them to a custom template (config: template)",
        "d.yaml:13: power_state: the mode \"sleep\" is unknown; use poweroff, reboot or halt",
        "d.yaml:14: snap is not supported; remove it, or use cloud-init itself for this part",
    ];
    assert_eq!(errors(text), wanted);
}

#[test]
fn recipe_for_a_script_at_each_boot_names_its_replacement() {
    let errors = errors("#cloud-config\ncloud_final_modules: [[scripts-user, always]]\n").concat();
    assert!(errors.ends_with("text/x-shellscript-per-boot"), "{errors}");
}

#[test]
fn keys_that_change_nothing_are_accepted() {
    let defaults = "#cloud-config\ncreate_hostname_file: true\nmanage_resolv_conf: false\n";
    assert!(parse(defaults).unwrap().warnings.is_empty());
    let console = "#cloud-config\nssh_quiet_keygen: true\nssh: {emit_keys_to_console: false}\n";
    assert_eq!(parse(console).unwrap().warnings.len(), 2);
    assert_eq!(
        errors("#cloud-config\ncreate_hostname_file: false\n"),
        ["d.yaml:2: create_hostname_file must be true; the file is always written"]
    );
}

#[test]
fn remedies_list_the_characters_of_valid_names() {
    let accepted = "{hostname: a-b.c_d, users: [{name: a.b_c-d$@e}], \
                    chpasswd: {users: [{name: a.b_c-d$@e, type: text, password: x}]}}";
    parse(&format!("#cloud-config\n{accepted}\n")).unwrap();
    let refused = "{hostname: -a, users: [{name: -a}], \
                   chpasswd: {users: [{name: -a, type: text, password: x}]}}";
    let errors = errors(&format!("#cloud-config\n{refused}\n"));
    assert_eq!(errors.len(), 3, "{errors:?}");
    for error in errors {
        let listed = if error.contains("hostname") { "-._" } else { "._-$@" };
        let remedy = format!("digits and {listed}, without - or . at the start");
        assert!(error.ends_with(&remedy), "{error}");
    }
}

#[test]
fn only_plain_passwords_can_contain_a_colon() {
    let document = |password: &str| format!("#cloud-config\nusers: [{{name: web, {password}}}]\n");
    parse(&document("plain_text_passwd: 'a:b'")).unwrap();
    for (password, cause) in [
        ("passwd: 'a:b'", "passwd contains a colon"),
        ("hashed_passwd: 'a:b'", "hashed_passwd contains a colon"),
        (r#"plain_text_passwd: "a\nroot:b""#, "plain_text_passwd contains a line break"),
    ] {
        let errors = errors(&document(password));
        assert!(errors.len() == 1 && errors[0].contains(cause), "{errors:?}");
    }
}

#[test]
fn other_formats_and_invalid_yaml_are_refused() {
    let first = |text| errors(text).remove(0);
    assert!(first("#include\nfile:///a\n").contains("text/x-include-url is not supported"));
    assert!(first("hostname: x\n").contains("start the first line with #cloud-config"));
    assert!(first("## template: jinja\nhostname: x\n").contains("has no header"));
    assert!(first("{\"ignition\": {\"version\": \"3.3.0\"}}\n").contains("for Ignition"));
    assert!(first("# a host\nvariant: fcos\nversion: 1.4.0\n").contains("for Ignition"));
    assert!(first("#cloud-config\na: [\n").contains("correct the YAML syntax"));
    assert!(first("#cloud-config\n- a\n").contains("must be a mapping"));
    assert!(
        first("#cloud-config\nhostname: a\nhostname: b\n")
            .starts_with("d.yaml:3: hostname is defined twice")
    );
    let deep = format!("#cloud-config\nruncmd: {}{}\n", "[".repeat(5000), "]".repeat(5000));
    assert!(!errors(&deep).is_empty());
    for empty in ["#cloud-config\n", "#cloud-config\n{}\n", "#cloud-config\n---\n# nothing\n"] {
        assert!(parse(empty).unwrap().modules().is_empty(), "{empty}");
    }
}

#[test]
fn modules_run_in_cloud_init_order() {
    let text = "#cloud-config\npower_state: {mode: reboot}\nruncmd: [a]\npackages: [b]\ntimezone: UTC\n\
                locale: C\nssh_pwauth: no\nntp: ~\nssh_authorized_keys: [ssh-rsa AAAA]\nusers: [default]\nhostname: h\n\
                manage_etc_hosts: true\nmounts: [[a, /b]]\ngrowpart: {mode: auto}\nfs_setup: [{device: sdb, filesystem: xfs}]\n\
                write_files: [{path: /a}, {path: /b, defer: true}]\nbootcmd: [c]\n";
    let document = parse(text).unwrap();
    let names: Vec<&str> = document.modules().iter().map(|module| module.name()).collect();
    let wanted = [
        "bootcmd",
        "write_files",
        "growpart",
        "resizefs",
        "disk_setup",
        "mounts",
        "set_hostname",
        "update_etc_hosts",
        "users_groups",
        "ssh",
        "locale",
        "set_passwords",
        "ntp",
        "timezone",
        "runcmd",
        "package_update_upgrade_install",
        "write_files_deferred",
        "scripts_user",
        "power_state_change",
    ];
    assert_eq!(names, wanted);
}

#[test]
fn invalid_password_settings_are_refused() {
    let text = "#cloud-config\nusers: [{name: web}]\npassword: x\nchpasswd:\n  list: [web, 'web:R']\n  users:\n    \
                - {name: web, type: sha, password: x}\n    - {name: web}\ncoreos: {}\n";
    let wanted = [
        "d.yaml:3: password is for the default user, whom the document does not create; add \
         default to users, or use chpasswd",
        "d.yaml:5: chpasswd: list[0] is not a user with a password; write USER:PASSWORD",
        "d.yaml:5: chpasswd: list[1]: random passwords are not supported; write a password or its \
         hash",
        "d.yaml:7: chpasswd: users[0]: type \"sha\" is unknown; use hash or text",
        "d.yaml:8: chpasswd: users[1]: password is missing; add it",
        "d.yaml:9: coreos is not supported; it is for CoreOS Container Linux; write its units with \
         write_files, and start them in runcmd",
    ];
    assert_eq!(errors(text), wanted);
}

#[test]
fn wrong_disk_settings_are_refused() {
    let text = "#cloud-config\ndisk_setup:\n  ephemeral0: {layout: true}\n  /dev/sdb: {table_type: bsd, layout: true}\n  \
                sdc: {layout: [60, 60, 10]}\n  sdd: {layout: [half]}\nfs_setup:\n  - {filesystem: ext4}\n  \
                - {device: sdb}\n  - {device: sdb, cmd: 'mkfs %(size)s'}\n  \
                - {device: sdb, filesystem: ext4, partition: first}\n  \
                - {device: sdb, filesystem: ext4, partition: [1]}\n";
    let wanted = [
        "d.yaml:3: disk_setup: ephemeral0: ephemeral0 is not a disk of this host; add the device: \
         device_aliases: {ephemeral0: /dev/sdb}",
        "d.yaml:4: disk_setup: /dev/sdb: table_type \"bsd\" is unknown; use mbr or gpt",
        "d.yaml:5: disk_setup: sdc: layout leaves no space for the last partition; use \
         percentages of the disk",
        "d.yaml:6: disk_setup: sdd: layout is a text; it must be percentages, or pairs of a \
         percentage and a type: [50, [50, 82]]",
        "d.yaml:8: fs_setup[0]: device is missing; add it",
        "d.yaml:9: fs_setup[1]: filesystem is missing; add it, for example ext4, xfs or swap",
        "d.yaml:10: fs_setup[2]: cmd contains an unknown placeholder; use %(device)s, and \
         %(label)s and %(filesystem)s if they are set; write %% for a literal %",
        "d.yaml:11: fs_setup[3]: partition is a text; it must be auto, any, none or a number",
        "d.yaml:12: fs_setup[4]: partition is a list; it must be auto, any, none or a number",
    ];
    assert_eq!(errors(text), wanted);
}

#[test]
fn command_with_a_colon_needs_quotes() {
    let wanted = "d.yaml:3: runcmd[0] has a colon and a space, so YAML reads it as a mapping; put the whole command in quotes";
    assert_eq!(errors("#cloud-config\nruncmd:\n  - echo state: ready\n"), [wanted]);
}

#[test]
fn header_is_found_despite_bom_crlf_blank_line_or_case() {
    for header in ["\u{feff}#cloud-config\n", "\n#cloud-config\n", "\u{feff}\r\n#Cloud-Config \r\n"]
    {
        let document = parse(&format!("{header}runcmd: [date]\n")).unwrap();
        assert!(document.modules().iter().any(|module| module.name() == "runcmd"), "{header:?}");
    }
}

#[test]
fn user_names_given_as_plain_strings_are_validated() {
    for setting in ["user: -r", "users: [default, -r]", "users: 'web, a b'"] {
        let errors = errors(&format!("#cloud-config\n{setting}\n"));
        assert!(errors.len() == 1 && errors[0].contains("is not a valid user name"), "{errors:?}");
    }
}
