use crate::host::HostReader;
use crate::{Action, Command};
use mesoform_plan::{ChangeKind, PackageManager, PackageState, ResourceKind};
use std::time::Duration;

/// Time limit for each command. Networks and disks may be slow.
const TIMEOUT: Duration = Duration::from_secs(3600);

/// A package with an optional version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Package {
    pub name: String,
    pub version: Option<String>,
}

/// Actions for the package manager of a host, with the command lines from [`PackageManager`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackageActions(PackageManager);

impl PackageActions {
    pub fn of(reader: &dyn HostReader) -> Option<Self> {
        // Only the program matters, since documents name their packages themselves.
        let is_installed = |manager: &PackageManager| {
            manager.release_file().is_none() && reader.which(manager.program()).is_some()
        };
        PackageManager::ALL.into_iter().find(is_installed).map(Self)
    }

    /// Updates the package lists.
    pub fn update(self) -> Action {
        self.command(ChangeKind::Update, "lists", &self.0.update_arguments())
    }

    pub fn upgrade(self) -> Action {
        self.command(ChangeKind::Install, "upgrades", &self.0.upgrade_arguments())
    }

    pub fn install(self, packages: &[String]) -> Action {
        self.command(ChangeKind::Install, &packages.join(" "), &self.0.install_arguments(packages))
    }

    /// Installs `package` unless the host has `program`.
    pub fn provide(self, reader: &dyn HostReader, program: &str, package: &str) -> Vec<Action> {
        match reader.which(program) {
            Some(_) => Vec::new(),
            None => vec![self.update(), self.install(&[package.to_owned()])],
        }
    }

    fn command(self, kind: ChangeKind, subject: &str, arguments: &[String]) -> Action {
        let command = Command::new(kind, ResourceKind::Package, subject);
        let command = command.program(self.0.program(), arguments).with_timeout(TIMEOUT);
        // Later commands still run after a failure: if the list of one repository cannot be updated, packages of the
        // others can be installed.
        let command = command.continue_on_error();
        let (name, value) = PackageManager::ENVIRONMENT;
        Action::Run(command.with_env(name, value))
    }

    /// The argument for the package manager.
    pub fn argument(self, package: &Package) -> String {
        match (&package.version, self.0) {
            (None, _) => package.name.clone(),
            (Some(version), PackageManager::Dnf | PackageManager::Yum) => {
                format!("{}-{version}", package.name)
            }
            (Some(version), _) => format!("{}={version}", package.name),
        }
    }

    pub fn is_installed(self, reader: &dyn HostReader, package: &Package) -> bool {
        let query = self.0.query_command(&package.name);
        let args: Vec<&str> = query.iter().map(String::as_str).collect();
        let Some((program, arguments)) = args.split_first() else { return false };
        let state = reader.query(program, arguments).map(|output| self.0.parse_state(&output));
        let Some(PackageState::Installed(version)) = state else { return false };
        // apk does not print the version, so a package with a requested version never counts as installed.
        package.version.as_ref().is_none_or(|wanted| *wanted == version)
    }
}
