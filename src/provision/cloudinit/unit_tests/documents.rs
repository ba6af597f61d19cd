use super::fake::FakeHost;
use crate::ApplyOptions;
use mesoform_plan::Outcome;
use std::process::Command;

const DOCUMENT: &str = "#cloud-config
write_files:
  - {path: /etc/a, content: \"new\\n\"}
  - {path: /etc/b, content: \"secret\\n\", permissions: '0600'}
  - {path: /etc/log, content: \"line\\n\", append: true}
users:
  - {name: web, groups: [users, more], passwd: $6$hash, sudo: ALL=(ALL) ALL}
runcmd: [echo hello, [touch, \"it's\"]]
";

#[test]
fn document_is_applied_once() {
    let host = FakeHost::new();
    host.put("/etc/a", "old\n");
    host.put("/etc/log", "first\n");
    let (changes, outcome) = host.apply(DOCUMENT);
    assert_eq!(outcome, Outcome::Done { changed: changes.len() }, "{changes:#?}");
    let headings: Vec<&str> = changes.iter().filter_map(|change| change.lines().next()).collect();
    let wanted = [
        "update file /etc/a (content)",
        "create file /etc/b",
        "update file /etc/log (content)",
        "create group more",
        "create user web",
        "update password web",
        "update password web (locked)",
        "create directory /etc/sudoers.d",
        "create file /etc/sudoers.d/90-cloud-init-users",
        "run command runcmd (2 lines)",
    ];
    assert_eq!(headings, wanted);
    let all = changes.join("\n");
    assert!(
        all.contains("-old\n+new") && !all.contains("secret") && !all.contains("hash"),
        "{all}"
    );
    assert_eq!(host.read("/etc/log"), "first\nline\n");
    assert_eq!(host.mode("/etc/b"), 0o600);
    let script = "/var/lib/mesoform/cloud-config/scripts/runcmd";
    assert_eq!(host.read(script), "#!/bin/sh\necho hello\n'touch' 'it'\\''s'\n");
    let wanted = [
        "groupadd -- more",
        "useradd --groups users,more -m -- web",
        "chpasswd -e",
        "passwd -l web",
        script,
    ];
    assert_eq!(host.take_commands(), wanted);

    assert_eq!(host.apply(DOCUMENT), (Vec::new(), Outcome::Done { changed: 0 }));
    assert_eq!(host.take_commands(), [""; 0]);
}

#[test]
fn changed_document_applies_differences() {
    let host = FakeHost::new();
    host.apply(DOCUMENT);
    host.put("/etc/passwd", "root:x:0:0::/root:/bin/sh\nweb:x:1001:1001::/home/web:/bin/sh\n");
    host.put("/etc/group", "root:x:0:\nusers:x:100:\nmore:x:101:web\n");
    host.put("/etc/shadow", "web:!$6$hash:1::::::\n");
    host.take_commands();
    let (changes, _) = host.apply(&DOCUMENT.replace("new", "newer"));
    let headings: Vec<&str> = changes.iter().filter_map(|change| change.lines().next()).collect();
    assert_eq!(headings, ["update file /etc/a (content)", "run command runcmd (2 lines)"]);
    assert_eq!(host.read("/etc/log"), "line\n", "content is appended only once");
}

#[test]
fn earlier_document_reverts_its_files_without_its_commands() {
    let host = FakeHost::new();
    let commands_of = |name: &str| {
        let text = "#cloud-config\nbootcmd: [a]\nruncmd: [b]\nwrite_files: [{path: /etc/a, content: NAME}]\n";
        let (changes, _) = host.apply(&text.replace("NAME", name));
        assert_eq!(host.read("/etc/a"), name);
        let is_own = |it: &&String| {
            it.starts_with("run command runcmd") || it.starts_with("run command bootcmd")
        };
        changes.iter().filter(is_own).count()
    };
    assert_eq!(["db", "base", "db", "base", "new"].map(commands_of), [2, 2, 0, 0, 2]);
}

#[test]
fn dry_run_reports_same_changes_as_real_run() {
    let host = FakeHost::new();
    let (planned, outcome) = host.apply_as(DOCUMENT, ApplyOptions { check: true, diff: true });
    assert_eq!(host.take_commands(), [""; 0]);
    assert_eq!(host.read("/etc/b"), "");
    let (applied, done) = host.apply(DOCUMENT);
    assert_eq!((planned, outcome), (applied, done));
}

#[test]
fn failed_module_is_retried() {
    let text =
        "#cloud-config\nbootcmd: [a]\nwrite_files: [{path: /etc/a}]\npower_state: {mode: reboot}\n";
    let host = FakeHost::new();
    host.set_broken("/bin/sh", true);
    let (changes, outcome) = host.apply(text);
    let no_systemd =
        "note: bootcmd runs now, but not at later boots, since the host has no systemd";
    let skipped = "note: power_state_change is skipped because of earlier errors";
    assert_eq!(changes, [no_systemd, "create file /etc/a", skipped]);
    let Outcome::Failed { changed: 1, failure, .. } = outcome else { panic!("{outcome:?}") };
    assert_eq!(failure.place, "bootcmd: /bin/sh (bootcmd)");
    host.set_broken("/bin/sh", false);
    let (changes, _) = host.apply(text);
    assert_eq!(changes, [no_systemd, "run command bootcmd (1 line)", "run command reboot (now)"]);
    let (changes, _) = host.apply(text);
    assert_eq!(changes, [""; 0], "the host does not reboot again");
}

#[test]
fn fstab_lines_without_the_marker_are_kept() {
    let host = FakeHost::new();
    host.put(
        "/etc/fstab",
        "# mine\n/dev/vda1 / ext4 defaults 0 1\nold /old auto comment=cloudconfig 0 2\n",
    );
    let text = "#cloud-config\nmounts:\n  - [sdc, /opt/data]\n  - ['s:/x', /x, nfs, ro]\n  - [LABEL=y, /y]\n  \
                - [LABEL=y]\n";
    host.apply(text);
    let wanted = "# mine\n/dev/vda1 / ext4 defaults 0 1\n\
                  sdc\t/opt/data\tauto\tdefaults,nobootwait,comment=cloudconfig\t0\t2\n\
                  s:/x\t/x\tnfs\tro,comment=cloudconfig\t0\t2\n";
    assert_eq!(host.read("/etc/fstab"), wanted);
    assert_eq!(host.take_commands(), ["mount -a"]);
}

#[test]
fn hostname_and_timezone_are_set() {
    let host = FakeHost::new();
    host.put("/usr/share/zoneinfo/Europe/Paris", "rules");
    let text = "#cloud-config\nfqdn: web.example.org\nmanage_etc_hosts: localhost\ntimezone: Europe/Paris\n";
    let (changes, _) = host.apply(text);
    assert_eq!(host.read("/etc/hostname"), "web\n");
    assert_eq!(host.read("/etc/timezone"), "Europe/Paris\n");
    assert!(host.read("/etc/hosts").ends_with("127.0.1.1\tweb.example.org\tweb\n\n"));
    assert!(changes.contains(&"update hostname web (old → web)".to_owned()), "{changes:#?}");
    let (_, outcome) = host.apply("#cloud-config\ntimezone: Europe/Nowhere\n");
    assert!(matches!(outcome, Outcome::Failed { changed: 0, .. }));
}

#[test]
fn passwords_are_set_for_existing_users() {
    let host = FakeHost::new();
    host.put("/run/systemd/system", "");
    host.install("chage");
    host.put("/etc/ssh/sshd_config", "Include /etc/ssh/sshd_config.d/*.conf\n");
    let text = "#cloud-config\nssh_pwauth: yes\nchpasswd:\n  users:\n    \
                - {name: admin, password: $6$x}\n    - {name: root, password: $6$salt$new}\n    \
                - {name: web, password: 'a:b', type: text}\n  list: |\n    app:secret\n    db:$6$salt$hash\n";
    let (changes, outcome) = host.apply(text);
    assert_eq!(outcome, Outcome::Done { changed: changes.len() }, "{changes:#?}");
    let headings: Vec<&str> = changes.iter().filter_map(|change| change.lines().next()).collect();
    let wanted = [
        "create directory /etc/ssh/sshd_config.d",
        "create file /etc/ssh/sshd_config.d/50-cloud-init.conf",
        "update password root",
        "update password web",
        "update password web (must be changed at the next login)",
        "update password app",
        "update password app (must be changed at the next login)",
        "update password db",
    ];
    assert_eq!(headings, wanted);
    let wanted = [
        "systemctl try-restart ssh",
        "chpasswd -e",
        "chpasswd",
        "chage -d 0 web",
        "chpasswd",
        "chage -d 0 app",
        "chpasswd -e",
    ];
    assert_eq!(host.take_commands(), wanted);
    let setting = host.read("/etc/ssh/sshd_config.d/50-cloud-init.conf");
    assert_eq!(setting, "PasswordAuthentication yes\n");
    assert_eq!(host.apply(text).1, Outcome::Done { changed: 0 });
}

#[test]
fn password_expires_on_busybox() {
    let host = FakeHost::new();
    host.apply("#cloud-config\nchpasswd: {list: 'a.b:secret'}\n");
    let commands = host.take_commands();
    let expression = commands.last().unwrap().strip_prefix("sed -i ").unwrap();
    let expression = expression.strip_suffix(" /etc/shadow").unwrap();
    let script = "printf 'a.b:$6$x$y:20000:0:99999\\naxb:!:20000:0:99999\\n' | sed \"$0\"";
    let edited = Command::new("sh").args(["-c", script, expression]).output().unwrap();
    let edited = String::from_utf8(edited.stdout).unwrap();
    assert_eq!(edited, "a.b:$6$x$y:0:0:99999\naxb:!:20000:0:99999\n");
}

#[test]
fn default_user_gets_the_password() {
    let host = FakeHost::new();
    host.apply("#cloud-config\npassword: secret\nchpasswd: {expire: false}\n");
    let commands = host.take_commands();
    assert!(commands.iter().any(|command| command.ends_with("-- debian")), "{commands:?}");
    assert_eq!(commands.last().map(String::as_str), Some("chpasswd"));
}

/// The fixture `record.json` was written at commit c2e32be, when it applied `document.yaml`. Never change them.
#[test]
fn record_of_the_release_prevents_a_second_run_of_commands() {
    let host = FakeHost::new();
    host.put("/etc/log", "line\n");
    let record = include_str!("fixtures/c2e32be/record.json");
    host.put("/var/lib/mesoform/cloud-config/record.json", record);
    let (changes, outcome) = host.apply(include_str!("fixtures/c2e32be/document.yaml"));
    assert_eq!(outcome, Outcome::Done { changed: changes.len() });
    assert!(changes.iter().all(|change| !change.starts_with("run command")), "{changes:#?}");
    assert_eq!(host.read("/etc/log"), "line\n");
}
