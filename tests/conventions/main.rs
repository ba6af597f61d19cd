//! Rules of the repository: allowed dependencies between crates, banned libraries, and documents
//! that match the code.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "tests fail by panicking"
)]

mod dependencies;
mod documents;
mod layers;
mod markdown;
mod modules;
mod skips;
mod variables;

use std::process::Command;

/// C and C++ libraries that do not fit into a static binary.
const BANNED: &[&str] = &["aws-lc-sys", "aws-lc-rs", "openssl-sys", "libsqlite3-sys"];

#[test]
fn banned_libraries_are_not_used() {
    let lock = std::fs::read_to_string(repository().join("Cargo.lock")).unwrap();
    for name in BANNED {
        // The lock file also contains crates for other platforms, so ask cargo.
        if lock.contains(&format!("name = \"{name}\"\n")) {
            let tree = cargo(&["tree", "--workspace", "-e", "normal,build,dev", "-i", name]);
            assert!(tree.trim().is_empty(), "{name} is in the tree:\n{tree}");
        }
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
