//! Failed and repeated runs, symlinks that root does not own, and differences between
//! distributions.

use super::fake::FakeHost;
use crate::{ApplyContext, ApplyOptions, Document, apply};
use mesoform_plan::{Event, Outcome};

fn failure_text(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Failed { failure, .. } => failure.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn restricted_files_have_no_diff() {
    let text = "#cloud-config\nwrite_files: [{path: /etc/a, content: key, permissions: '0640'}]\n";
    let (changes, _) = FakeHost::new().apply(text);
    assert_eq!(changes, ["create file /etc/a"]);
}

#[test]
fn dry_run_of_write_files_needs_no_access_to_shadow() {
    let host = FakeHost::new();
    host.forbid_reading("/etc/shadow");
    host.put("/etc/a", "old");
    let text = "#cloud-config\nwrite_files: [{path: /etc/a, content: new}]\n";
    let checked = host.apply_as(text, ApplyOptions { check: true, diff: false });
    let changes = vec!["update file /etc/a (content)".to_owned()];
    assert_eq!(checked, (changes, Outcome::Done { changed: 1 }));
}

#[test]
fn dry_run_predicts_missing_owners() {
    let check = |keys: &str, file: &str| {
        let text = format!("#cloud-config\n{keys}\nwrite_files: [{{path: /srv/a, {file}}}]\n");
        FakeHost::new().apply_as(&text, ApplyOptions { check: true, diff: false })
    };
    let users = "users: [{name: shop}]";
    for (file, cause) in [
        ("owner: 'shop:shop'", r#"the user "shop" does not exist"#),
        ("owner: 'admin:shop'", r#"the group "shop" does not exist"#),
        ("owner: 'shop:staff', defer: true", r#"the group "staff" does not exist"#),
    ] {
        let failure = failure_text(&check(users, file).1);
        assert!(failure.contains(cause), "{file}: {failure}");
    }
    let (changes, outcome) = check(users, "owner: 'shop:shop', defer: true");
    assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
    assert!(!changes.concat().contains("unless"), "{changes:?}");
    for keys in ["bootcmd: [useradd shop]", "packages: [shop]"] {
        let (changes, outcome) = check(keys, "owner: shop, defer: true");
        assert!(matches!(outcome, Outcome::Done { .. }), "{keys}: {outcome:?}");
        assert!(changes.concat().contains("/srv/a cannot be written unless"), "{changes:?}");
    }
}

#[test]
fn symlinks_not_owned_by_root_are_not_followed() {
    let text = "#cloud-config\nusers: [{name: admin, ssh_authorized_keys: [ssh-rsa AAAA]}]\n";
    for (link, target) in
        [("/home/admin/.ssh/authorized_keys", "/etc/secret"), ("/home/admin/.ssh", "/etc")]
    {
        let host = FakeHost::new();
        host.put("/etc/secret", "private data");
        host.link_of_admin(link, target);
        let (changes, outcome) = host.apply_as(text, ApplyOptions { check: true, diff: true });
        assert!(!changes.join("\n").contains("private"), "{changes:#?}");
        assert!(failure_text(&outcome).contains("a link that root does not own"), "{outcome:?}");
    }
}

#[test]
fn document_overrides_settings_of_default_user() {
    let user_settings = |user: &str| {
        let host = FakeHost::new();
        let (_, outcome) = host.apply(&format!("#cloud-config\n{user}\n"));
        assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
        let useradd =
            host.take_commands().into_iter().find(|line| line.starts_with("useradd")).unwrap();
        (useradd.contains("adm,"), host.read("/etc/sudoers.d/90-cloud-init-users"))
    };
    let (has_default_groups, rules) = user_settings("user: {name: x1}");
    assert!(has_default_groups && rules.contains("x1 ALL=(ALL) NOPASSWD:ALL"), "{rules}");
    for sudo in ["false", "~", "''", "[]"] {
        let result = user_settings(&format!("user: {{name: x1, sudo: {sudo}, groups: [games]}}"));
        assert_eq!(result, (false, String::new()), "{sudo}");
    }
    let (has_default_groups, rules) = user_settings("users: [{name: default, groups: [games]}]");
    assert!(!has_default_groups && rules.contains("debian ALL=(ALL) NOPASSWD:ALL"), "{rules}");
    let twice = "#cloud-config\nusers: [default, {name: debian, shell: /bin/sh}]\n";
    assert!(
        failure_text(&FakeHost::new().apply(twice).1).contains("debian: the user is defined twice")
    );
}

#[test]
fn content_is_appended_once_despite_failures() {
    let text = "#cloud-config\nwrite_files:\n  - {path: /etc/log, content: \"a\\n\", append: true}\n  \
                - {path: /etc/log, content: \"a\\n\", append: true}\n  - {path: /opt/link}\n";
    let host = FakeHost::new();
    host.link_of_admin("/opt/link", "/etc/passwd");
    for _ in 0..2 {
        assert!(failure_text(&host.apply(text).1).contains("a link"));
        assert_eq!(host.read("/etc/log"), "a\na\n");
    }
    host.unlink("/opt/link");
    assert_eq!(host.apply(text).1, Outcome::Done { changed: 1 });
    // The appended content is still recognized after its items have moved within `write_files`.
    let text = text.replace("write_files:\n", "write_files:\n  - {path: /opt/first}\n");
    assert_eq!(host.apply(&text).1, Outcome::Done { changed: 1 });
    assert_eq!(host.read("/etc/log"), "a\na\n");
}

/// If a power failure lost the record, the next run would append the content again.
#[test]
fn the_record_of_appended_content_is_flushed_at_once() {
    let text = "#cloud-config\nwrite_files: [{path: /etc/log, content: a, append: true}, {path: /etc/b}]\n";
    let document = Document::parse("d.yaml", text, &FakeHost::new()).unwrap();
    let host = FakeHost::new();
    let mut unflushed = Vec::new();
    let mut on_event = |event: Event| {
        if matches!(event, Event::ChangeDone { .. }) {
            unflushed.push(host.unflushed());
        }
    };
    let (options, report) = (ApplyOptions::default(), &mut on_event);
    let context = ApplyContext { reader: &host, writer: &mut host.clone(), options, report };
    assert_eq!(apply(&document, context), Outcome::Done { changed: 2 });
    assert_eq!(unflushed, [0, 1], "number of unflushed files after each change");
}

#[test]
fn power_state_condition_is_run_by_the_shell() {
    let host = FakeHost::new();
    host.put("/run/systemd/system", "");
    let state = "power_state: {mode: reboot, condition: '[ \"${x}\" = 1 ]', message: $HOME}\n";
    let text = format!("#cloud-config\n{state}");
    host.set_broken("systemd-run", true);
    let (_, outcome) = host.apply(&text);
    assert!(failure_text(&outcome).contains("it fails"));
    let commands = host.take_commands().join("\n");
    assert!(
        commands.contains("[ \"$${x}\" = 1 ]") && commands.ends_with("-r now $$HOME"),
        "{commands}"
    );
    host.set_broken("systemd-run", false);
    // The next run schedules the reboot, and the run after it does not schedule it again.
    assert_eq!(host.apply(&text).1, Outcome::Done { changed: 1 });
    assert_eq!(host.apply(&text).1, Outcome::Done { changed: 0 });
}

#[test]
fn installation_is_attempted_after_failed_list_update() {
    let host = FakeHost::new();
    host.set_broken("apt-get", true);
    let text = "#cloud-config\npackage_reboot_if_required: true\npackages: [a]\n";
    assert!(failure_text(&host.apply(text).1).contains("apt-get (lists)"));
    let commands = host.take_commands();
    let ends = |end: &str| commands.iter().filter(|line| line.ends_with(end)).count();
    assert_eq!((commands.len(), ends(" update"), ends(" install a")), (2, 1, 1), "{commands:#?}");
}

#[test]
fn password_is_set_in_next_run_after_chpasswd_failed() {
    let text =
        "#cloud-config\nusers: [{name: web, passwd: $6$hash}, {name: admin, passwd: $6$other}]\n";
    let host = FakeHost::new();
    host.set_broken("chpasswd", true);
    assert!(failure_text(&host.apply(text).1).contains("it fails"));
    host.put(
        "/etc/passwd",
        "admin:x:1000:1000::/home/admin:/bin/sh\nweb:x:1001:1001::/home/web:/bin/sh\n",
    );
    host.put("/etc/shadow", "admin:!$6$x:1::::::\nweb:!:1::::::\n");
    host.set_broken("chpasswd", false);
    host.take_commands();
    host.apply(text);
    assert_eq!(
        host.take_commands(),
        ["chpasswd -e", "passwd -l web"],
        "existing users keep their passwords"
    );
    host.put("/etc/shadow", "admin:!$6$x:1::::::\nweb:!$6$own:1::::::\n");
    host.apply(&format!("{text}locale: C\n"));
    assert!(
        !host.take_commands().iter().any(|line| line.starts_with("chpasswd")),
        "`passwd` is not applied to a user that is completely set up"
    );
}

#[test]
fn swap_file_that_is_not_created_gets_no_fstab_entry() {
    let host = FakeHost::new();
    let (changes, _) = host.apply("#cloud-config\nswap: {size: 1000}\n");
    assert_eq!(changes, ["note: no swap file is created, since there is not enough space"]);
    assert_eq!(host.read("/etc/fstab"), "");
}

#[test]
fn reboot_for_packages_comes_last() {
    let host = FakeHost::new();
    host.put("/run/reboot-required", "");
    let text = "#cloud-config\npackage_reboot_if_required: true\npackages: [a]\nruncmd: [b]\n";
    let (changes, _) = host.apply(text);
    assert_eq!(changes.last().unwrap(), "run command reboot (a package requests it)");
    assert!(host.take_commands().last().unwrap().ends_with("shutdown -r now"));
    let (changes, _) = host.apply(&format!("{text}power_state: {{mode: poweroff}}\n"));
    assert_eq!(changes.last().unwrap(), "run command poweroff (now)");
}

#[test]
fn alpine_uses_its_shutdown_commands() {
    let host = FakeHost::new();
    host.put("/etc/os-release", "ID=alpine\n");
    host.apply("#cloud-config\npower_state: {mode: reboot, delay: 2, message: bye}\n");
    assert!(host.take_commands().last().unwrap().ends_with(" reboot -d 120"));
}

#[test]
fn bootcmd_runs_at_each_boot() {
    let host = FakeHost::new();
    host.put("/run/systemd/system", "");
    host.apply("#cloud-config\nbootcmd: [a]\n");
    let unit = host.read("/etc/systemd/system/mesoform-bootcmd.service");
    assert!(unit.contains("ExecStart=/bin/sh /var/lib/mesoform/cloud-config/bootcmd\n"), "{unit}");
    let condition =
        "ExecCondition=/bin/grep -qF '\"bootcmd\"' /var/lib/mesoform/cloud-config/record.json\n";
    assert!(unit.contains(condition), "{unit}");
    let record = || host.read("/var/lib/mesoform/cloud-config/record.json");
    assert!(record().contains("\"bootcmd\""));
    for without_bootcmd in ["runcmd: [a]", "{}", "timezone: Europe/Nowhere"] {
        host.apply("#cloud-config\nbootcmd: [a]\n");
        host.apply_as(
            &format!("#cloud-config\n{without_bootcmd}\n"),
            ApplyOptions { check: true, diff: false },
        );
        assert!(record().contains("\"bootcmd\""), "a check changes nothing");
        host.apply(&format!("#cloud-config\n{without_bootcmd}\n"));
        assert!(!record().contains("\"bootcmd\""), "{without_bootcmd}");
    }
}
