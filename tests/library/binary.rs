//! Paths of the tested binaries, which `tests/run --all` builds.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::run::run;

/// The tested binary, which tests run on the operator's machine.
#[track_caller]
pub(crate) fn tested() -> PathBuf {
    let named = std::env::var_os("MESOFORM_BIN");
    named.expect("MESOFORM_BIN names the mesoform to test; tests/run --all sets it").into()
}

/// Creates an overlayfs layer for the hosts' disks. It contains the tested binary at the path where
/// `up` installs it, so that `up` skips the upload.
#[track_caller]
pub(crate) fn write_layer(layer: &Path) -> PathBuf {
    let binary = tested();
    // `openssl` is five times as fast as Debian's `sha256sum`, which does not use the CPU's
    // instructions for SHA-256.
    let mut hash = Command::new("openssl");
    hash.args(["dgst", "-sha256", "-r"]).arg(&binary);
    let sum = run(&mut hash, Duration::from_secs(60)).expect_success();
    let version = layer.join("opt/mesoform/versions").join(&sum.text()[..16]);
    fs::create_dir_all(&version).unwrap();
    let file = version.join("mesoform");
    // With a hard link, all hosts share one copy in memory. Across file systems, the file is copied.
    fs::hard_link(&binary, &file).or_else(|_| fs::copy(&binary, &file).map(drop)).unwrap();
    layer.to_owned()
}

/// The release for aarch64, which `mesoform bundle` writes next to the tested binary.
#[track_caller]
pub(crate) fn for_aarch64() -> PathBuf {
    let folder = tested().parent().unwrap().to_owned();
    let files = fs::read_dir(&folder).unwrap().flatten().map(|file| file.path());
    let is_aarch64 =
        |path: &PathBuf| path.to_string_lossy().ends_with("-aarch64-unknown-linux-musl");
    let missing = || {
        let folder = folder.display();
        panic!("there is no binary for aarch64 in {folder}: `cargo run -- bundle` makes it")
    };
    files.into_iter().find(is_aarch64).unwrap_or_else(missing)
}
