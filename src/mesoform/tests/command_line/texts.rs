//! Help texts, completions and the manual page.

use crate::kit::{Folder, mesoform};

/// Snapshots of all help texts, since changes affect users.
#[test]
fn help_texts_match_snapshots() {
    for command in [
        "",
        "up",
        "status",
        "compose",
        "compose up",
        "app",
        "app deploy",
        "app rollback",
        "app logs",
        "app exec",
        "job",
        "job run",
        "ui",
        "restart",
        "down",
        "vagrant",
        "drain",
        "undrain",
        "adopt",
        "backup",
        "restore",
        "render",
        "serve",
        "push",
        "play",
        "run",
        "apply",
        "inventory",
        "hosts",
        "hosts list",
        "hosts events",
        "hosts power",
        "hosts reinstall",
        "hosts rescue",
        "hosts delete",
        "completions",
        "man",
    ] {
        let help = mesoform(&format!("{command} --help")).expect_code(0);
        assert_eq!(help.stderr, "");
        insta::assert_snapshot!(format!("help {command}").trim(), help.stdout);
    }
}

#[test]
fn version_is_printed() {
    let version = mesoform("--version").expect_code(0).stdout;
    let mut git = std::process::Command::new("git");
    let head = git.args(["rev-parse", "HEAD"]).output().map(|it| it.stdout).unwrap_or_default();
    let commit = std::str::from_utf8(&head).unwrap().get(..8).unwrap_or("unknown");
    let start = format!("mesoform {} (commit {commit}, profile ", env!("CARGO_PKG_VERSION"));
    let profile = version.strip_prefix(&start).and_then(|rest| rest.strip_suffix(")\n"));
    assert!(matches!(profile, Some("dev" | "full" | "release" | "dist")), "{version}");
}

#[test]
fn completions_and_manual_are_printed() {
    for (shell, word) in [("bash", "complete -F _mesoform"), ("zsh", "#compdef mesoform")] {
        let script = mesoform(&format!("completions {shell}")).expect_code(0).stdout;
        assert!(script.contains(word), "{script}");
    }
    let page = mesoform("man").expect_code(0).stdout;
    assert!(page.contains(".TH mesoform 1"), "{page}");
}

#[test]
fn closed_output_is_not_an_error() {
    let folder = Folder::with_inventory("[masters]\na\n");
    for line in ["completions bash", "man", "inventory -i hosts.ini", "--help"] {
        assert_eq!(folder.call_with_closed_stdout(line), 0, "{line}");
    }
}
