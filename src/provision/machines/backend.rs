use crate::MachineError;
use futures::future::BoxFuture;
use std::net::Ipv4Addr;
use std::path::PathBuf;

/// The future that an operation of a [`Backend`] returns.
pub type BackendFuture<'a, T> = BoxFuture<'a, Result<T, MachineError>>;

/// A callback for the progress of an operation.
pub type Report<'a> = &'a (dyn Fn(Event) + Send + Sync);

/// Creates and removes the machines of one [`crate::Folder`].
pub trait Backend: Send + Sync {
    /// Checks the configuration, and whether the programs for `start` are installed.
    fn validate(&self) -> BackendFuture<'_, ()>;

    /// All machines of the cluster, including missing ones.
    fn machines(&self) -> BackendFuture<'_, Vec<Machine>>;

    /// Creates missing machines, starts stopped ones, and waits until sshd answers on all of them.
    /// Does not change running machines. The backend installs `binary` on new machines if it can
    /// write to their disks.
    fn start<'a>(
        &'a self,
        machines: &'a [Machine],
        binary: Option<&'a Binary>,
        report: Report<'a>,
    ) -> BackendFuture<'a, ()>;

    /// An ssh_config with a `Host` block for each machine. The machines must be running.
    fn ssh_config(&self) -> BackendFuture<'_, String>;

    /// Shuts the machines down, and keeps their disks.
    fn halt<'a>(&'a self, report: Report<'a>) -> BackendFuture<'a, ()>;

    /// Removes the machines with their disks, and everything that `start` created outside of the folder.
    fn destroy<'a>(&'a self, report: Report<'a>) -> BackendFuture<'a, ()>;
}

/// A machine of the cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct Machine {
    pub name: String,
    /// The address at which the other machines reach it.
    pub address: Ipv4Addr,
    pub state: State,
    /// The resources that the machine's agent offers. Only set for containers, whose agents would
    /// otherwise detect the resources of the host.
    pub resources: Option<Resources>,
}

/// The mesoform binary to preinstall on machines, so that `mesoform up` need not upload it.
#[derive(Debug, Clone)]
pub struct Binary {
    /// The binary's path on this computer.
    pub file: PathBuf,
    /// The binary's path on the machines.
    pub installed: PathBuf,
}

/// Resources of a machine.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Resources {
    pub cpus: u16,
    /// In MiB.
    pub memory: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    Missing,
    Running,
    /// Contains the backend's name for the state.
    Stopped(String),
}

impl std::fmt::Display for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Missing => "not created",
            Self::Running => "running",
            Self::Stopped(state) => state,
        })
    }
}

/// Progress of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A step for one machine, or for a shared resource such as the base image.
    Progress {
        name: String,
        text: String,
    },
    Notice(String),
}

impl Event {
    pub(crate) fn progress(name: &str, text: impl Into<String>) -> Self {
        Self::Progress { name: name.to_owned(), text: text.into() }
    }
}
