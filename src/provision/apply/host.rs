use crate::Result;
use crate::commands::{CommandRunner, SystemCommands};
use crate::engine_api::Engine;
use crate::package_runner::PackageRunner;
use crate::rootfs::RootFs;
use crate::systemd::Systemd;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The host to change: this machine or, in tests, a root folder with a fake command runner.
pub struct Host {
    pub(crate) tree: RootFs,
    /// The path of `tree`.
    pub(super) root: PathBuf,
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
        Ok(Self::new(RootFs::of_this_machine()?, Path::new("/"), Box::new(SystemCommands)))
    }

    /// Uses the folder `root` as `/`, and `commands` to run programs.
    ///
    /// # Errors
    /// `root` cannot be opened.
    pub fn in_folder(root: &Path, commands: Box<dyn CommandRunner>) -> Result<Self> {
        Ok(Self::new(RootFs::in_folder(root)?, root, commands))
    }

    fn new(tree: RootFs, root: &Path, commands: Box<dyn CommandRunner>) -> Self {
        let package_lock_timeout = PackageRunner::DEFAULT.lock_timeout;
        Self { tree, root: root.to_owned(), commands, needs_reload: false, package_lock_timeout }
    }

    /// The container engines that run.
    pub(crate) fn engines(&self) -> Vec<Engine> {
        Engine::all(&self.root)
    }

    pub(crate) fn systemd(&self) -> Systemd<'_> {
        Systemd(self.commands.as_ref())
    }
}
