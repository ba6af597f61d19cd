//! `mesoform bundle` and `mesoform man`.

use super::kit::{CommandOutput, Folder, REFUSED, USAGE};
use std::process::Command;

#[test]
fn bundle_needs_a_checkout() {
    let folder = Folder::with_inventory("");
    let mut command = Command::new(folder.install_program());
    let result = CommandOutput::of(command.arg("bundle").current_dir(folder.path()));
    let message = result.expect_code(REFUSED).stderr;
    assert!(message.contains("is installed"), "{message}");
    assert!(message.contains("cargo run -- bundle"), "{message}");
}

#[test]
fn unknown_target_lists_valid_ones() {
    let result = Folder::with_inventory("").call("bundle --target riscv64gc-unknown-linux-gnu");
    assert_eq!(result.code, USAGE);
    assert!(result.stderr.contains("aarch64-unknown-linux-musl"), "{}", result.stderr);
}

#[test]
fn each_command_has_a_manual_page() {
    let folder = Folder::with_inventory("");
    let result = folder.call("man --output-dir pages");
    assert_eq!((result.code, result.stdout.as_str()), (0, ""), "{}", result.stderr);
    let page =
        |name: &str| std::fs::read_to_string(folder.path().join("pages").join(name)).unwrap();
    assert!(page("mesoform.1").contains("restart zookeeper"), "the main manual page has examples");
    assert!(page("mesoform-up.1").contains("inventory"));
    // Internal commands have no manual page.
    assert!(!folder.path().join("pages/mesoform-quorum.1").exists());
}
