//! Runs `apt-get` for tasks, and updates its package lists.

use crate::error::Result;
use crate::{Arguments, Command, ModuleError, Output, System};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::SystemTime;

/// The folder of the package lists.
const LISTS: &str = "/var/lib/apt/lists";

/// Converts a package spec to `apt-get` syntax, which has no minimum versions: `jq>=1.6` becomes `jq`, which installs
/// the newest version.
fn apt_get_name(name: &str) -> String {
    match name.split_once(">=") {
        Some((package, _)) => package.trim().to_owned(),
        None => name.replace("==", "="),
    }
}

/// Runs `apt-get` with the options of the task. `verb` is a subcommand such as `install`, with its options. Returns
/// whether packages have changed, and the output.
pub fn apt_get(
    verb: &[&str],
    names: &[String],
    arguments: &Arguments,
    system: &System,
) -> Result<(bool, Output)> {
    let mut args: Vec<String> = vec!["-y".into()];
    for option in arguments.value("dpkg_options").split(',').filter(|option| !option.is_empty()) {
        args.extend(["-o".into(), format!("Dpkg::Options::=--{option}")]);
    }
    let wait = arguments.integer("lock_timeout").unwrap_or(60);
    args.extend(["-o".into(), format!("DPkg::Lock::Timeout={wait}")]);
    for (name, option) in [
        ("allow_unauthenticated", "--allow-unauthenticated"),
        ("allow_downgrade", "--allow-downgrades"),
        ("allow_change_held_packages", "--allow-change-held-packages"),
        ("only_upgrade", "--only-upgrade"),
        ("force", "--force-yes"),
    ] {
        args.extend(arguments.flag(name).then(|| option.to_owned()));
    }
    args.extend(
        arguments
            .optional_flag("install_recommends")
            .map(|yes| format!("--{}install-recommends", if yes { "" } else { "no-" })),
    );
    args.extend(arguments.text("default_release").into_iter().flat_map(|r| ["-t".into(), r]));
    if arguments.flag("autoremove") && verb.first() != Some(&"autoremove") {
        args.push("--auto-remove".into());
    }
    let is_removal = matches!(verb.first(), Some(&"remove" | &"autoremove"));
    if arguments.flag("fail_on_autoremove") && !is_removal {
        args.push("--no-remove".into());
    }
    if arguments.flag("purge") && is_removal {
        args.push("--purge".into());
    }
    // In check mode, apt only simulates.
    args.extend(system.check.then(|| "--simulate".to_owned()));
    let command = Command::new("apt-get")
        .args(&args)
        .args(verb)
        .args(names.iter().map(|name| apt_get_name(name)))
        .env("DEBIAN_FRONTEND", "noninteractive")
        .env("DEBIAN_PRIORITY", "critical")
        .env("LC_ALL", "C");
    let run = || system.run_package_manager(&command, Some(wait));
    let output = match arguments.integer("policy_rc_d").filter(|_| !system.check) {
        Some(code) => with_policy_rc_d(code, run)?,
        None => run()?,
    };
    if !output.is_success() {
        let stderr = output.error_text();
        if system.check && is_not_found(&stderr) {
            return Ok((true, output));
        }
        let message = format!("'apt-get {}' failed: {}", verb.join(" "), stderr.trim());
        return Err(ModuleError::new(message)
            .with("rc", output.code)
            .with("stdout", output.text())
            .with("stderr", stderr));
    }
    Ok((!has_no_changes(&output.text()), output))
}

/// Calls `run` with a temporary `policy-rc.d` that exits with `code`. Packages run this program
/// through `invoke-rc.d` to check whether they may start services. Exit code 101 forbids that.
fn with_policy_rc_d<T>(code: i64, run: impl FnOnce() -> Result<T>) -> Result<T> {
    let path = Path::new("/usr/sbin/policy-rc.d");
    let write_error = || ModuleError::io("cannot write", path);
    let mode = fs::metadata(path).map_or(0o755, |found| found.mode() & 0o7777);
    let old = match fs::read(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
        old => Some(old.map_err(ModuleError::io("cannot read", path))?),
    };
    let text = format!("#!/bin/sh\nexit {code}\n");
    mesoform_files::write_atomic(path, text.as_bytes(), 0o755).map_err(write_error())?;
    let result = run();
    let restored = match old {
        Some(old) => mesoform_files::write_atomic(path, &old, mode),
        None => fs::remove_file(path),
    };
    restored.map_err(write_error())?;
    result
}

/// Whether apt's summary lists no changes. Matches the start of the line, since `10 upgraded`
/// contains `0 upgraded`.
fn has_no_changes(text: &str) -> bool {
    text.lines().any(|line| line.starts_with("0 upgraded, 0 newly installed, 0 to remove"))
}

/// Whether apt does not know the package or its version. This is expected in check mode, where
/// earlier tasks have not added the package's repository or updated the package lists.
fn is_not_found(stderr: &str) -> bool {
    ["Unable to locate package", "has no installation candidate", "' was not found"]
        .iter()
        .any(|cause| stderr.contains(cause))
}

/// When the package lists were last updated, as a Unix timestamp.
pub fn cache_time() -> Option<i64> {
    let stamps = ["/var/lib/apt/periodic/update-success-stamp", LISTS];
    stamps.iter().find_map(|path| fs::metadata(path).ok()).map(|found| found.mtime())
}

/// The command that updates the package lists. apt itself retries failed downloads, with backoff.
fn update_command(arguments: &Arguments) -> Command {
    let mut command = Command::new("apt-get").args(["update"]).env("LC_ALL", "C");
    for (option, argument, default) in [
        ("DPkg::Lock::Timeout", "lock_timeout", 60),
        ("Acquire::Retries", "update_cache_retries", 5),
        ("Acquire::Retries::Delay::Maximum", "update_cache_retry_max_delay", 12),
    ] {
        let value = arguments.integer(argument).unwrap_or(default);
        command = command.args(["-o", &format!("{option}={value}")]);
    }
    command
}

/// Updates the package lists if the task requires it and they are older than `cache_valid_time`. Returns whether they
/// have changed, which Ansible also decides by [`cache_time`].
pub fn update_cache(arguments: &Arguments, system: &System) -> Result<bool> {
    let max_age = arguments.integer("cache_valid_time").unwrap_or(0);
    // As in Ansible, `cache_valid_time` implies `update_cache`.
    if !arguments.flag("update_cache") && max_age <= 0 {
        return Ok(false);
    }
    let now =
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
    let previous = cache_time();
    let age = i64::try_from(now).unwrap_or(i64::MAX) - previous.unwrap_or_default();
    // Without package lists, the folder has only `lock` and `partial`.
    let is_empty = system.names(Path::new(LISTS)).map_or(0, |names| names.len()) < 3;
    if age < max_age && !is_empty {
        return Ok(false);
    }
    // Without this option, apt-get keeps old lists and succeeds if it cannot reach a server.
    let command = update_command(arguments).args(["-o", "APT::Update::Error-Mode=any"]);
    system
        .change_packages(&command, arguments.integer("lock_timeout"))
        .map_err(|error| ModuleError::new(format!("Failed to update apt cache: {error}")))?;
    Ok(system.check || cache_time() != previous)
}

#[cfg(test)]
mod tests {
    use super::has_no_changes;

    #[test]
    fn only_a_summary_with_all_zero_counts_means_no_changes() {
        let summary = |begin: &str| {
            format!(
                "Reading package lists...\n{begin} upgraded, 0 newly installed, 0 to remove and 2 not upgraded.\n"
            )
        };
        assert!(has_no_changes(&summary("0")));
        assert!(!has_no_changes(&summary("10")) && !has_no_changes(""));
    }
}
