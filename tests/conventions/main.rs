//! Rules of the repository: allowed dependencies between crates, banned libraries, and documents
//! that match the code.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

mod build_time;
mod dependencies;
mod documents;
mod layers;
mod markdown;
mod modules;
mod skips;
mod stories;
mod variables;

use std::process::Command;

#[test]
#[ignore = "needs cargo-deny"]
fn licences_and_libraries_are_allowed() {
    let Some(program) = mesoform_skip::installed_by("cargo_deny.sh") else { return };
    let arguments = ["--workspace", "--locked", "check", "licenses", "bans"];
    let output = Command::new(program).args(arguments).current_dir(repository()).output().unwrap();
    assert!(output.status.success(), "see deny.toml:\n{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "needs actionlint"]
fn release_workflow_and_scripts_pass_their_linters() {
    let Some(folder) = mesoform_skip::installed_by("actionlint.sh") else { return };
    let mut workflow = Command::new(folder.join("actionlint"));
    let files = repository().join(".github/workflows").read_dir().unwrap();
    workflow.arg("-shellcheck").arg(folder.join("shellcheck"));
    workflow.args(files.map(|file| file.unwrap().path()));
    let mut scripts = Command::new(folder.join("shellcheck"));
    scripts.args(["release/build", "release/install.sh", ".ci/run", ".ci/clippy"]);
    for mut linter in [workflow, scripts] {
        let output = linter.current_dir(repository()).output().unwrap();
        let findings = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&findings));
    }
}

fn cargo(arguments: &[&str]) -> String {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned());
    let output = Command::new(cargo).args(arguments).current_dir(repository()).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "cargo {arguments:?}: {stderr}");
    String::from_utf8(output.stdout).unwrap()
}

fn repository() -> &'static std::path::Path {
    std::path::Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}
