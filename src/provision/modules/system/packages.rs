use super::{CHANGE_TIMEOUT, Command, Output, System};
use crate::error::Result;
use mesoform_apply::{PackageRunner, PackageStep};
use std::time::Duration;

/// How long to wait for a lock in modules without the argument `lock_timeout`, in seconds.
const DEFAULT_LOCK_TIMEOUT: i64 = 60;

impl System {
    /// Runs a package manager, even in check mode. Waits `lock_timeout` seconds for its lock.
    ///
    /// # Errors
    /// As [`Self::run`].
    pub fn run_package_manager(
        &self,
        command: &Command,
        lock_timeout: Option<i64>,
    ) -> Result<Output> {
        let seconds = lock_timeout.unwrap_or(DEFAULT_LOCK_TIMEOUT).try_into().unwrap_or(0);
        let lock_timeout = self.remaining_time(Some(Duration::from_secs(seconds)));
        let runner = PackageRunner {
            lock_timeout: lock_timeout.unwrap_or_default(),
            repairs_dpkg: !self.check,
        };
        let command = command.clone().timeout(CHANGE_TIMEOUT);
        runner.run(
            |step| match step {
                PackageStep::Command => self.run(&command),
                PackageStep::Repair { program, args } => {
                    let repair = Command {
                        program: program.to_owned(),
                        args: Vec::new(),
                        ..command.clone()
                    };
                    self.run(&repair.args(args))
                }
            },
            |output| (!output.is_success()).then(|| output.error_text()),
        )
    }

    /// As [`Self::run_change`], for a package manager.
    ///
    /// # Errors
    /// As [`Self::run_change`].
    pub fn change_packages(&self, command: &Command, lock_timeout: Option<i64>) -> Result<Output> {
        if self.check {
            return Ok(Output::default());
        }
        command.succeeded(self.run_package_manager(command, lock_timeout)?)
    }
}
