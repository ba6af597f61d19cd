//! For the tests of all crates: reports tests that cannot run here, finds third-party files, and reserves ports.
//!
//! A test that needs root or another project's program has `#[ignore = "needs …"]`, so that only `tests/run --all`
//! runs it. [`needs`] checks this.
//!
//! A test that returns early counts as passed. So it calls a function of this crate first, which
//! adds a line to the file in `MESOFORM_SKIPPED`. `tests/run` lists these lines in its summary.

#![allow(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a library for tests, in which a panic is a failure"
)]

mod port;

pub use port::Port;

use std::env;
use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Declares that the current test needs more than Rust and a C compiler.
///
/// # Panics
/// The test is not marked with `#[ignore]`, so a plain `cargo test` would run it. Stories need no mark, since only the
/// feature `hosts` builds them.
#[track_caller]
pub fn needs(what: &str) {
    // nextest passes `--ignored` only to the marked tests.
    let runs_ignored = env::args().any(|it| it == "--ignored" || it == "--include-ignored");
    let is_story = env::var_os("MESOFORM_BIN").is_some();
    assert!(runs_ignored || is_story, "mark this test with #[ignore = \"needs {what}\"]");
}

/// Whether a program is in `PATH`. If not, this calls [`skip_outside_ci`].
#[track_caller]
pub fn has_program(name: &str) -> bool {
    needs(name);
    let path = env::var_os("PATH").unwrap_or_default();
    let is_found = env::split_paths(&path).any(|folder| folder.join(name).is_file());
    if !is_found {
        skip_outside_ci(format_args!("{name} is not installed"));
    }
    is_found
}

/// Reports that the current test, or a part of it, does not run.
pub fn skip(reason: impl Display) {
    let (test, reason) = (current_test(), reason.to_string().replace(['\t', '\n'], " "));
    eprintln!("SKIPPED {test}: {reason}");
    if let Some(path) = env::var_os("MESOFORM_SKIPPED") {
        let mut file = OpenOptions::new().create(true).append(true).open(path).unwrap();
        // A single write, since other tests append at the same time.
        file.write_all(format!("{test}\t{reason}\n").as_bytes()).unwrap();
    }
}

/// Like [`skip`], for a program or a permission that CI must have: with `CI=true`, the test fails.
#[track_caller]
pub fn skip_outside_ci(reason: impl Display) {
    assert!(!env::var("CI").is_ok_and(|ci| ci == "true"), "{reason}");
    skip(reason);
}

/// The path of a third-party file or folder in `../shared`, or in the folder that `MESOFORM_SHARED`
/// names. That folder is no part of the repository: without it, this skips the test, also in CI.
///
/// # Panics
/// The folder exists, but does not contain `path`.
#[track_caller]
pub fn shared(path: &str) -> Option<PathBuf> {
    let folder = env::var_os("MESOFORM_SHARED").unwrap_or_else(|| "../shared".into());
    // Tests run in the folders of their crates, but a relative path starts at the repository.
    let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let found = find_in(&repository.join(&folder), path);
    if found.is_none() {
        skip(format_args!("the folder {} is missing", folder.display()));
    }
    found
}

/// The path of a Python that can import `marathon`, `chronos`, `cronsim` and `consul`. If
/// `tests/oracles/python_clients.sh` cannot install them, this calls [`skip_outside_ci`].
#[track_caller]
pub fn python_with_clients() -> Option<PathBuf> {
    installed_by("python_clients.sh")
}

/// Runs a script of `tests/oracles`, and returns the path that it prints. If it fails, this calls [`skip_outside_ci`].
/// Arguments may follow the name.
#[track_caller]
pub fn installed_by(name: &str) -> Option<PathBuf> {
    let (script, args) = name.split_once(' ').unwrap_or((name, ""));
    needs(script.trim_end_matches(".sh"));
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../oracles").join(script);
    let output = Command::new(script).args(args.split_whitespace()).output().unwrap();
    if !output.status.success() {
        let cause = String::from_utf8_lossy(&output.stderr);
        skip_outside_ci(format_args!("tests/oracles/{name} has failed: {cause}"));
        return None;
    }
    Some(String::from_utf8(output.stdout).unwrap().trim_end().into())
}

#[track_caller]
fn find_in(folder: &Path, path: &str) -> Option<PathBuf> {
    if !folder.try_exists().unwrap() {
        return None;
    }
    let path = folder.canonicalize().unwrap().join(path);
    assert!(path.exists(), "{} is missing", path.display());
    Some(path)
}

/// The package and the name of the test. Cargo's test harness names each thread after its test.
fn current_test() -> String {
    let thread = || std::thread::current().name().unwrap_or("a test").to_owned();
    let test = env::var("NEXTEST_TEST_NAME").unwrap_or_else(|_| thread());
    match env::var("CARGO_PKG_NAME") {
        Ok(package) => format!("{package} {test}"),
        Err(_) => test,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_missing_folder_gives_no_path() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().canonicalize().unwrap().join("files");
        assert_eq!(find_in(&folder, "apps"), None);
        std::fs::create_dir_all(folder.join("apps")).unwrap();
        assert_eq!(find_in(&folder, "apps"), Some(folder.join("apps")));
    }

    #[test]
    #[should_panic(expected = "/apps is missing")]
    fn missing_file_in_the_folder_is_a_failure() {
        find_in(tempfile::tempdir().unwrap().path(), "apps");
    }
}
