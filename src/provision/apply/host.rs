use crate::Result;
use crate::commands::{CommandRunner, SystemCommands};
use crate::package_runner::PackageRunner;
use crate::rootfs::RootFs;
use crate::systemd::Systemd;
use std::path::Path;
use std::time::Duration;

/// The host to change: this machine or, in tests, a root folder with a fake command runner.
pub struct Host {
    pub(crate) tree: RootFs,
    pub(crate) commands: Box<dyn CommandRunner>,
    /// Whether systemd still has to reload changed unit files.
    pub(crate) needs_reload: bool,
    /// How long to wait while another process holds the package manager's lock.
    pub(crate) package_lock_timeout: Duration,
}

impl Host {
    /// This machine.
    ///
    /// # Errors
    /// `/` cannot be opened.
    pub fn of_this_machine() -> Result<Self> {
        Ok(Self::new(RootFs::of_this_machine()?, Box::new(SystemCommands)))
    }

    /// Uses the folder `root` as `/`, and `commands` to run programs.
    ///
    /// # Errors
    /// `root` cannot be opened.
    pub fn in_folder(root: &Path, commands: Box<dyn CommandRunner>) -> Result<Self> {
        Ok(Self::new(RootFs::in_folder(root)?, commands))
    }

    fn new(tree: RootFs, commands: Box<dyn CommandRunner>) -> Self {
        let package_lock_timeout = PackageRunner::DEFAULT.lock_timeout;
        Self { tree, commands, needs_reload: false, package_lock_timeout }
    }

    pub(crate) fn systemd(&self) -> Systemd<'_> {
        Systemd(self.commands.as_ref())
    }
}
