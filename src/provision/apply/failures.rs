//! Error messages: the location, cause and suggested fix of each error.

use crate::ApplyError;
use mesoform_plan::{Failure, paths};
use std::io;
use std::path::Path;

impl ApplyError {
    /// Converts the error to the form that is sent to the operator: location, cause and suggested fix.
    pub fn failure(&self) -> Failure {
        failure(self)
    }
}

fn failure(error: &ApplyError) -> Failure {
    match error {
        ApplyError::Io { action, path, source } => io_failure(action, path, source),
        ApplyError::ForeignLink { path, link } => Failure::new(
            path.display().to_string(),
            format!(
                "the link {} belongs neither to root nor to the owner of its target",
                link.display()
            ),
            "if it is right, give it one of these owners with `chown -h`, or run the task as its owner",
        ),
        ApplyError::UntrustedLink { path, link } => Failure::new(
            path.display().to_string(),
            format!("{} is a link that users other than root could have created", link.display()),
            "remove the link, or make root the owner of the link and its folder",
        ),
        ApplyError::UnknownAccount { kind, name } => Failure::new(
            name,
            format!("the host has no {kind} of this name"),
            "an earlier step should have created the account; check /etc/passwd and /etc/group",
        ),
        ApplyError::NoCommand { program } => Failure::new(
            program,
            "this command is not installed on the host",
            format!("install the package that contains {program}"),
        ),
        ApplyError::Command { command, cause } => {
            Failure::new(command, cause, "run the command by hand to see more")
        }
        ApplyError::NotUploaded { path, found } => not_uploaded(path, found.as_deref()),
        ApplyError::NoSecret { name } => Failure::new(
            name,
            "the plan needs this credential, which was not sent with it",
            "run the same command again",
        ),
        ApplyError::WrongSecret { name } => Failure::new(
            name,
            "the content of this credential does not match the plan",
            "run the same command again",
        ),
        ApplyError::MissingChain { step } => Failure::new(
            format!("step {step}"),
            "its certificate was not signed",
            "run the same command again",
        ),
        ApplyError::InvalidChain { step, cause } => Failure::new(
            format!("step {step}"),
            format!("the certificate is not valid: {cause}"),
            "check that the operator and the plan belong to the same cluster",
        ),
        other => run_failure(other),
    }
}

fn run_failure(error: &ApplyError) -> Failure {
    match error {
        ApplyError::OtherCluster { found, wanted } => Failure::new(
            paths::CLUSTER_FILE,
            format!("this host belongs to the cluster {found:?}, not to {wanted:?}"),
            "remove the host from the inventory, or from the other cluster with `mesoform down`",
        ),
        ApplyError::NeedsRoot { step, action } => Failure::new(
            format!("step {step}"),
            format!("only root can {action}"),
            "use an inventory (`mesoform up -i FILE`)",
        ),
        ApplyError::Plan(error) => Failure::new("plan", error.to_string(), ""),
        ApplyError::Identity(error) => Failure::new("certificate", error.to_string(), ""),
        ApplyError::Signing { role, cause } => {
            Failure::new(format!("certificate of {role}"), cause, "check the CA of the cluster")
        }
        ApplyError::UnitFailed { unit, cause, lines } => {
            let failure = Failure::new(unit, cause, format!("see `journalctl -u {unit}`"));
            Failure { lines: lines.clone(), ..failure }
        }
        ApplyError::UnitTimeout { unit, waited_ms, active, status, lines } => {
            let suffix = if status.is_empty() { String::new() } else { format!(": {status}") };
            let cause = format!("still {active} after {} s{suffix}", waited_ms / 1000);
            let remedy = format!("see `systemctl status {unit}`");
            Failure { lines: lines.clone(), ..Failure::new(unit, cause, remedy) }
        }
        other => session_failure(other),
    }
}

fn session_failure(error: &ApplyError) -> Failure {
    match error {
        ApplyError::InvalidRunId { id } => Failure::new(
            id,
            "this is not a valid run id",
            "use up to 64 letters, digits and '._-', starting with a letter, a digit or '_'; the id \
             `last` is reserved",
        ),
        ApplyError::RunExists { id } => {
            Failure::new(id, "a run with this id exists already", "use a new id for each run")
        }
        ApplyError::UnknownRun { id } => {
            let cause = format!("this run is not in {}", paths::RUNS_DIR);
            Failure::new(id, cause, "run the same command again; it makes the remaining changes")
        }
        ApplyError::JobStillRuns { id } => Failure::new(
            id,
            "a job of an earlier run is still active on this host",
            "wait until it ends, then run the same command again",
        ),
        ApplyError::JobNotStarted { id, waited_ms } => Failure::new(
            id,
            format!("the run's job reported nothing within {} s after its start", waited_ms / 1000),
            format!("see `systemctl status mesoform-run-{id}`"),
        ),
        ApplyError::NoLock => Failure::new(
            paths::LOCK_FILE,
            "this session does not hold the lock of the host",
            "take the lock first",
        ),
        ApplyError::LockLost { by: Some(lock) } => Failure::new(
            paths::LOCK_FILE,
            format!("the lock expired, and {} took it", lock.owner),
            "wait until that run ends, then run the same command again",
        ),
        ApplyError::LockLost { by: None } => {
            Failure::new(paths::LOCK_FILE, "the lock expired", "run the same command again")
        }
        ApplyError::LockBusy { lock, now_ms } => Failure::new(
            paths::LOCK_FILE,
            format!(
                "{} has been changing this host for {} s",
                lock.owner,
                now_ms.saturating_sub(lock.since_ms).max(0) / 1000
            ),
            "wait until that run ends; an aborted run loses the lock after 30 s",
        ),
        ApplyError::Protocol { cause } => {
            Failure::new("session", cause, "use the same version of mesoform on both sides")
        }
        ApplyError::Step { failure } => failure.clone(),
        // Only `Closed` remains.
        _ => Failure::new("session", "the connection to the operator was closed", ""),
    }
}

fn not_uploaded(path: &Path, found: Option<&str>) -> Failure {
    let cause = match found {
        None => "the binary was not uploaded to the host".to_owned(),
        Some(sha256) => format!("the binary on the host has another hash (SHA-256 {sha256})"),
    };
    Failure::new(path.display().to_string(), cause, "run the same command again")
}

fn io_failure(action: &str, path: &Path, source: &io::Error) -> Failure {
    use nix::errno::Errno;
    let errno = source.raw_os_error().map(Errno::from_raw);
    let (cause, remedy) = match errno {
        Some(Errno::ENOSPC) => ("the disk is full", "free some space (see `df -h` and `df -i`)"),
        Some(Errno::EDQUOT) => {
            ("the disk quota is exceeded", "free some space, or raise the quota")
        }
        Some(Errno::EROFS) => {
            ("the file system is read-only", "check dmesg for the reason, and mount it writable")
        }
        Some(Errno::EACCES) => ("permission denied", "connect as root, or set ansible_become"),
        Some(Errno::EPERM) => (
            "not permitted",
            "connect as root, or set ansible_become; `lsattr` shows an i for immutable files",
        ),
        // These actions create the path.
        Some(Errno::ENOENT) if matches!(action, "create" | "link" | "write") => {
            ("the parent folder does not exist", "create the parent folder first")
        }
        Some(Errno::ENOENT) => ("it does not exist", "check the path"),
        Some(Errno::ENOTDIR) => ("a file exists where a folder is needed", "move that file away"),
        Some(Errno::EISDIR | Errno::EEXIST) => {
            ("something else exists at this path", "move it away")
        }
        Some(Errno::ENOTEMPTY) => ("the folder is not empty", "remove its content by hand"),
        Some(Errno::EBUSY) => ("the path is in use or a mount point", "unmount it (see `findmnt`)"),
        _ => ("", "check dmesg for disk errors"),
    };
    let cause = if cause.is_empty() { source.to_string() } else { cause.to_owned() };
    Failure::new(path.display().to_string(), format!("cannot {action}: {cause}"), remedy)
}
