//! Passes the commit and the profile of this build to `version.rs`.

#![allow(clippy::print_stdout, reason = "cargo reads standard output")]

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = commit().unwrap_or_else(|| "unknown".to_owned());
    let profile = profile().unwrap_or_else(|| "unknown".to_owned());
    println!("cargo::rustc-env=MESOFORM_BUILD=commit {commit}, profile {profile}");
    println!("cargo::rustc-env=MESOFORM_OPT_LEVEL={}", env::var("OPT_LEVEL").unwrap_or_default());
}

/// `None` without git, and for sources that were unpacked into another project's repository.
fn commit() -> Option<String> {
    if git(&["rev-parse", "--show-prefix"])? != "src/mesoform/" {
        return None;
    }
    // A commit or a checkout changes one of these. Cargo would always rebuild for a missing one.
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    for name in ["HEAD", "logs/HEAD"].into_iter().chain(branch.as_deref()) {
        let path = git(&["rev-parse", "--git-path", name]);
        if let Some(path) = path.and_then(|path| Path::new(&path).canonicalize().ok()) {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    // The length of git's own abbreviation depends on the clone, and releases are reproducible.
    Some(git(&["rev-parse", "HEAD"])?.get(..8)?.to_owned())
}

/// Cargo's variable `PROFILE` knows only `debug` and `release`, so the name comes from the output
/// folder, `target/PROFILE/build/…`.
fn profile() -> Option<String> {
    let output = PathBuf::from(env::var_os("OUT_DIR")?);
    let build = output.ancestors().find(|folder| folder.ends_with("build"))?;
    let name = build.parent()?.file_name()?.to_str()?;
    Some(if name == "debug" { "dev" } else { name }.to_owned())
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
    Some(text.trim().to_owned())
}
