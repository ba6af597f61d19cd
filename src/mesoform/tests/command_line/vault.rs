//! `mesoform vault`, alone and in turn with `ansible-vault`.

use crate::kit::{CommandOutput, Folder, REFUSED};
use std::fs;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::process::Command;

fn folder() -> Folder {
    let folder = Folder::empty();
    for (name, text) in
        [("old", "sesame\n"), ("new", "mellon\n"), ("a.yml", "a: 1\n"), ("b.yml", "b: 2\n")]
    {
        folder.write(name, text.as_bytes());
    }
    fs::create_dir(folder.path().join("tmp")).unwrap();
    folder
}

/// `script` is the editor.
fn edit(folder: &Folder, line: &str, script: &str) -> CommandOutput {
    folder.write("editor", script.as_bytes());
    let mut command = folder.command(line);
    CommandOutput::of(command.env("EDITOR", "sh editor").env("TMPDIR", folder.path().join("tmp")))
}

#[test]
#[ignore = "needs ansible"]
fn both_programs_read_the_files_of_the_other() {
    let Some(programs) = mesoform_skip::installed_by("ansible.sh") else { return };
    let ours = format!("{} vault", env!("CARGO_BIN_EXE_mesoform"));
    let theirs = programs.join("ansible-vault").display().to_string();
    let script = r#"
        export EDITOR='cp a.yml'
        for size in 0 15 16 1000; do head -c $size /dev/urandom | tee $size.plain >$size; done
        $1 encrypt --vault-password-file old 0 15 16 1000
        $2 rekey --vault-id old --new-vault-id prod@new 0 15 16 1000
        head -n 1 16; wc -c 0 15 16 1000
        $1 decrypt --vault-id old --vault-id prod@new 0 15 16 1000
        for size in 0 15 16 1000; do cmp $size $size.plain; done
        $1 create --skip-tty-check --vault-id dev@old --vault-id prod@new --encrypt-vault-id prod vars/c.yml
        EDITOR='cp b.yml' $2 edit --vault-id old --vault-id new vars/c.yml
        head -n 1 vars/c.yml; stat -c %a 16 vars/c.yml
        $1 view --vault-id new vars/c.yml
        printf 'pä ss' | $1 encrypt_string --vault-id old --stdin-name word >word.yml
        head -n 2 word.yml
        tail -n +2 word.yml | tr -d ' ' | $2 decrypt --vault-id old"#;
    let [first, second] = [[&ours, &theirs], [&theirs, &ours]].map(|programs| {
        let (folder, mut shell) = (folder(), Command::new("sh"));
        shell.args(["-ec", script, "sh"]).args(programs).current_dir(folder.path());
        shell.env("HOME", folder.path()).env("LC_ALL", "C.UTF-8");
        CommandOutput::of(&mut shell).expect_code(0).expect_text("b: 2\n").expect_text("pä ss")
    });
    assert_eq!(first.stdout, second.stdout);
}

#[test]
fn one_bad_file_leaves_all_files_unchanged() {
    let folder = folder();
    folder.call("vault encrypt --vault-id old a.yml").expect_code(0);
    let refused =
        folder.call("vault encrypt --vault-id old b.yml a.yml c.yml").expect_code(REFUSED);
    refused.expect_text("a.yml: it is already encrypted").expect_text("c.yml: No such file");
    let refused = folder.call("vault encrypt --vault-id x@old --vault-id y@new b.yml");
    refused.expect_code(REFUSED).expect_text("--encrypt-vault-id");
    assert_eq!(folder.read("b.yml"), "b: 2\n");

    folder.call("vault encrypt --vault-id new b.yml").expect_code(0);
    let before = (folder.read("a.yml"), folder.names());
    for action in ["decrypt", "rekey --new-vault-id new"] {
        let refused = folder.call(&format!("vault {action} --vault-id old a.yml b.yml"));
        refused.expect_code(REFUSED).expect_text("b.yml: none of the vault passwords");
    }
    assert_eq!((folder.read("a.yml"), folder.names()), before);
}

#[test]
fn failed_edit_leaves_the_old_file_and_no_plain_text() {
    let (folder, line) = (folder(), "vault edit --vault-id old a.yml");
    folder.call("vault encrypt --vault-id old a.yml").expect_code(0);
    let before = folder.read("a.yml");
    let left = || Vec::from_iter(fs::read_dir(folder.path().join("tmp")).unwrap().flatten());
    for (script, code) in [
        ("cp $1 $1.swp", 0),
        ("echo x >$1; exit 3", REFUSED),
        ("rm $1", REFUSED),
        ("echo x >$1; kill -TERM $PPID; exec sleep 600", 130),
        ("echo x >$1; kill -HUP $PPID; exec sleep 600", 130),
    ] {
        edit(&folder, line, script).expect_code(code);
        assert_eq!((folder.read("a.yml"), left().len()), (before.clone(), 0), "{script}");
    }

    let conflict = edit(&folder, line, "echo mine >$1; echo pulled >a.yml");
    conflict.expect_code(REFUSED).expect_text("another program has changed a.yml");
    assert_eq!(folder.read("a.yml"), "pulled\n");
    let saved = folder.call(&format!("vault view --vault-id old {}", left()[0].path().display()));
    assert_eq!(saved.stdout, "mine\n");
}

#[test]
fn links_and_files_from_windows_are_handled() {
    let folder = folder();
    symlink("a.yml", folder.path().join("link")).unwrap();
    folder.write(
        "ansible.cfg",
        b"[defaults]\nvault_identity_list = x@old, y@new\nvault_encrypt_identity = y\n",
    );
    folder.call("vault encrypt link").expect_code(0);
    assert!(folder.read("a.yml").starts_with("$ANSIBLE_VAULT;1.2;AES256;y\n"));
    folder.write(
        "b.yml",
        format!("\u{feff}{}", folder.read("a.yml").replace('\n', "\r\n")).as_bytes(),
    );
    folder.call("vault encrypt b.yml").expect_code(REFUSED);
    folder.call("vault decrypt b.yml").expect_code(0);
    assert_eq!(folder.read("b.yml"), "a: 1\n");
    assert_eq!(folder.path().join("b.yml").metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn configured_identity_does_not_silently_replace_the_given_one() {
    let folder = folder();
    let mut command = folder.command("vault encrypt --vault-id prod@new a.yml");
    command
        .env("ANSIBLE_VAULT_IDENTITY_LIST", "test@old")
        .env("ANSIBLE_VAULT_ENCRYPT_IDENTITY", "test");
    CommandOutput::of(&mut command).expect_code(REFUSED).expect_text("--encrypt-vault-id");
    assert_eq!(folder.read("a.yml"), "a: 1\n");
}
