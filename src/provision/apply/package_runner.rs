//! Runs package managers for plans, `#cloud-config` documents and playbooks: waits for their locks, and repairs an
//! interrupted installation. Each caller starts the processes itself, since it has its own place for their output.

use mesoform_backoff::Backoff;
use std::time::{Duration, Instant};

/// The pause before the next attempt to get a lock doubles from the first to the second value.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(3));
const REPAIR: PackageStep =
    PackageStep::Repair { program: "dpkg", args: &["--force-confold", "--configure", "-a"] };

#[derive(Debug, Clone, Copy)]
pub struct PackageRunner {
    /// How long to wait while another process holds the package manager's lock.
    pub lock_timeout: Duration,
    /// False for simulations, which must not change the host.
    pub repairs_dpkg: bool,
}

/// The program that the caller of [`PackageRunner::run`] must run next.
#[derive(Debug, Clone, Copy)]
pub enum PackageStep {
    /// The caller's command.
    Command,
    /// Another program, in the environment of the command.
    Repair { program: &'static str, args: &'static [&'static str] },
}

impl PackageRunner {
    /// Waits as long as the commands of a plan tell apt to wait, with `DPkg::Lock::Timeout`.
    pub const DEFAULT: Self = Self { lock_timeout: Duration::from_secs(300), repairs_dpkg: true };

    /// Returns the result of the last step. `error_output` returns the output of a failed step, and `None` for a
    /// successful one.
    ///
    /// # Errors
    /// `run` returns an error.
    pub fn run<T, E>(
        self,
        mut run: impl FnMut(PackageStep) -> Result<T, E>,
        error_output: impl Fn(&T) -> Option<String>,
    ) -> Result<T, E> {
        let error_of = |result: &T| PackageError::from_output(&error_output(result)?);
        let mut run_when_unlocked = |step| {
            let (started, mut backoff) = (Instant::now(), BACKOFF);
            loop {
                let result = run(step)?;
                let remaining = self.lock_timeout.saturating_sub(started.elapsed());
                if error_of(&result) != Some(PackageError::Locked) || remaining.is_zero() {
                    return Ok(result);
                }
                std::thread::sleep(backoff.next_pause().min(remaining));
            }
        };
        let result = run_when_unlocked(PackageStep::Command)?;
        if !self.repairs_dpkg || error_of(&result) != Some(PackageError::Interrupted) {
            return Ok(result);
        }
        let repair_result = run_when_unlocked(REPAIR)?;
        match error_output(&repair_result) {
            None => run_when_unlocked(PackageStep::Command),
            Some(_) => Ok(repair_result),
        }
    }
}

/// Reasons why an installation fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PackageError {
    NotRoot,
    Locked,
    Interrupted,
    DiskFull,
    Network,
    UnmetDependencies,
    UnknownPackage,
}

/// Error strings of the package managers, by priority: an unreachable mirror also causes errors about
/// unknown packages.
const ERROR_TEXTS: [(PackageError, &[&str]); 7] = [
    (
        PackageError::NotRoot,
        &[
            "are you root?",
            "lock - open (13: Permission denied)",
            "Unable to lock database: Permission denied",
        ],
    ),
    (
        PackageError::Locked,
        &[
            "Could not get lock",
            "Unable to acquire the dpkg frontend lock",
            "Unable to lock",
            "holding the yum lock",
            "System management is locked",
            "unable to lock database",
        ],
    ),
    (PackageError::Interrupted, &["dpkg was interrupted"]),
    (PackageError::DiskFull, &["No space left", "enough free space", "more space needed"]),
    (
        PackageError::Network,
        &[
            "Could not resolve",
            "failure resolving",
            "Could not connect",
            "Unable to connect",
            "Network is unreachable",
            "No route to host",
            "Connection timed out",
            "Connection refused",
            "connection timed out",
            "Curl error",
            "Failed to download metadata",
            "Cannot find a valid baseurl",
            "temporary error",
            "network error",
            "Failed to fetch",
        ],
    ),
    (
        PackageError::UnmetDependencies,
        &["Unmet dependencies", "unmet dependencies", "held broken packages"],
    ),
    (
        PackageError::UnknownPackage,
        &[
            "Unable to locate package",
            "no installation candidate",
            "No match for argument",
            "Unable to find a match",
            "No package ",
            "unable to select packages",
        ],
    ),
];

impl PackageError {
    pub fn from_output(output: &str) -> Option<Self> {
        let matches_output = |(_, patterns): &&(Self, &[&str])| {
            patterns.iter().any(|pattern| output.contains(pattern))
        };
        ERROR_TEXTS.iter().find(matches_output).map(|(kind, _)| *kind)
    }

    pub fn remedy(self) -> &'static str {
        match self {
            Self::NotRoot => "run the command as root",
            Self::Locked => "wait until that process ends, then run the same command again",
            Self::Interrupted => "run `dpkg --configure -a` on the host",
            Self::DiskFull => "free some space (see `df -h`)",
            Self::Network => {
                "check that the host reaches the mirrors of its distribution (DNS, routes, \
                 proxy), or install the packages by hand"
            }
            Self::UnmetDependencies => "run `apt-get --fix-broken install` on the host",
            Self::UnknownPackage => {
                "check the package sources of the host, or install the packages by hand"
            }
        }
    }
}
