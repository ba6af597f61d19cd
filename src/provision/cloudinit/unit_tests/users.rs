//! `system_info`, `ssh_import_id`, and keys without effect.

use super::fake::FakeHost;
use super::mistakes::errors;
use super::repositories::apply;
use mesoform_plan::Outcome;

#[test]
fn keys_without_effect_are_warnings() {
    let keys = "output: {all: '>> /log'}\ndebug: true\nusers: [{name: web, shel: sh}]\nssh_import_id: [ann]\n\
                system_info: {default_user: {name: ann}}\nwrite_files: [{path: /var/lib/cloud/scripts/per-boot/a}]";
    let changes = apply(&FakeHost::new(), keys);
    assert!((2..=7).all(|line| changes.contains(&format!("note: d.yaml:{line}: "))), "{changes}");
    assert!(changes.contains("did you mean shell?") && changes.contains("user web"), "{changes}");
}

#[test]
fn user_has_priority_over_system_info() {
    for (keys, name) in [("", "ann"), ("users: [default, default]", "ann"), ("user: bob", "bob")] {
        let host = FakeHost::new();
        apply(
            &host,
            &format!("system_info: {{default_user: {{name: ann, shell: /bin/zsh}}}}\n{keys}"),
        );
        let useradd =
            host.take_commands().into_iter().find(|line| line.starts_with("useradd")).unwrap();
        assert!(useradd.contains(name) && useradd.contains("/bin/zsh"), "{useradd}");
    }
}

#[test]
fn imported_keys_are_added_and_a_failed_download_is_repeated() {
    let (host, file) = (FakeHost::new(), "/home/admin/.ssh/authorized_keys");
    host.put(file, "no-pty ssh-rsa AAAA\n");
    let response = r#"[{"id": 1, "key": "ssh-rsa AAAA"}, {"id": 2, "key": "ssh-rsa BBBB"}]"#;
    host.set_output("GET https://api.github.com/users/ann/keys", response);
    let keys =
        "users: [default, {name: admin, ssh-import-id: ['gh:ann', bob]}]\nssh_import_id: bob";
    assert!(matches!(host.apply(&format!("#cloud-config\n{keys}\n")).1, Outcome::Failed { .. }));
    host.set_output("GET https://launchpad.net/~bob/+sshkeys", "ssh-rsa CCCC b\r\n\n");
    apply(&host, keys);
    let bob = "ssh-rsa CCCC b # ssh-import-id lp:bob\n";
    assert_eq!(
        host.read(file),
        format!("no-pty ssh-rsa AAAA\nssh-rsa BBBB ann@github/2 # ssh-import-id gh:ann\n{bob}")
    );
    assert_eq!(host.read("/home/debian/.ssh/authorized_keys"), bob);
    assert_eq!(errors("#cloud-config\nssh_import_id: ['gh:../a', 'xy:a']").len(), 2);
}
