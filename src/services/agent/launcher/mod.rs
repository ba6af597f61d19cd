//! Starts executors so that they outlive the agent.
//! To add a launcher, implement [`Launcher`] in a new module here, give it a name in
//! `mesoform_settings::Launcher`, and select it in [`of`]. A launcher must start `program executor
//! --dir DIR` so that the executor is not stopped with the agent, the agent's unit or its session.
//! The launcher must return soon: the agent then connects to the executor's Unix socket to find out
//! whether the executor runs.
//!
//! In clusters without systemd, mesoform's own supervisor (the crate `supervise`) starts the agent.
//! `MESOFORM_LIFELINE_FD` is then the number of a file descriptor that executors must inherit. When
//! an executor reads EOF from this descriptor, the supervisor is gone, and the executor ends its
//! task.

mod process;
mod systemd;

pub use process::ProcessLauncher;
pub use systemd::{SystemdLauncher, unit_name};
pub use systemd::{set_container_weight, stop_all_tasks, write_kernel_setting};

use futures::future::BoxFuture;
use mesoform_mesos::Resource;
use mesoform_settings::AgentSettings;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;

/// The settings with which a launcher starts an executor.
#[derive(Debug, Clone, PartialEq)]
pub struct LaunchSettings {
    /// The task's short name (`TaskKey::short_name`).
    pub short_name: String,
    /// The task's folder.
    pub dir: PathBuf,
    /// Reserved cores, from which the CPU weight is computed; 0: the default weight.
    pub cpus: f64,
    /// Maximum number of cores; `None`: unlimited.
    pub cpu_limit: Option<f64>,
    /// Memory limit in MiB; 0: unlimited.
    pub mem: f64,
    pub forbids_swap: bool,
    /// Time between SIGTERM and SIGKILL.
    pub grace: Duration,
    /// Bind mounts for host paths that the executor needs, and that its unit would otherwise hide.
    pub binds: Vec<Bind>,
    /// Whether the task runs in a container, so that the executor needs the engine until the end.
    pub needs_engine: bool,
    /// Whether the executor's systemd unit must hide the agent's files. This is needed if the
    /// task's commands run in the unit, or if the executor fetches files for the task.
    pub hides_agent_files: bool,
}

/// A bind mount.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bind {
    pub source: PathBuf,
    pub target: PathBuf,
    pub read_only: bool,
}

/// Starts executors, see the header of this module.
pub trait Launcher: Send + Sync {
    fn launch<'a>(&'a self, settings: &'a LaunchSettings)
    -> BoxFuture<'a, Result<(), LaunchError>>;

    /// Changes the weight and the memory limit in MiB of a running executor, if this launcher sets any.
    fn resize<'a>(
        &'a self,
        _short_name: &'a str,
        _cpus: f64,
        _mem: f64,
    ) -> BoxFuture<'a, Result<(), LaunchError>> {
        Box::pin(async { Ok(()) })
    }
}

/// Why an executor was not started. After a [`LaunchError::TimeOut`], the executor may still have started.
#[derive(Debug, Error)]
pub enum LaunchError {
    #[error("{program}: cannot be run: {source}")]
    Spawn { program: String, source: std::io::Error },
    #[error("{program} ended with {status}: {message}")]
    Systemd { program: &'static str, status: std::process::ExitStatus, message: String },
    #[error("the agent ended before the executor was started")]
    Abandoned,
    #[error("systemd did not start the executor within {limit:?}")]
    TimeOut { limit: Duration },
    #[error("{}: cannot be written: {source}", path.display())]
    Log { path: PathBuf, source: std::io::Error },
}

/// The executor's program, and the arguments before `--dir DIR`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExecutorCommand {
    pub program: PathBuf,
    pub arguments: Vec<String>,
}

impl ExecutorCommand {
    /// The current executable. Symlinks are resolved up front, so that an upgrade, which changes a symlink,
    /// does not mix versions while the agent runs.
    /// # Errors
    /// The path of the executable is unknown.
    pub fn of_this_program() -> std::io::Result<Self> {
        let program = std::env::current_exe()?;
        Ok(Self { program, arguments: vec!["executor".into()] })
    }
}

/// Creates the launcher that the settings select.
pub fn of(settings: &AgentSettings, command: ExecutorCommand) -> Arc<dyn Launcher> {
    match settings.launcher {
        mesoform_settings::Launcher::Systemd => {
            Arc::new(SystemdLauncher::new(command, settings.hidden.clone()))
        }
        mesoform_settings::Launcher::Process => Arc::new(ProcessLauncher::new(command)),
    }
}

/// The total amount of a scalar resource.
pub fn amount(resources: &[Resource], name: &str) -> f64 {
    let named = resources.iter().filter(|resource| resource.name == name);
    named.filter_map(|resource| resource.scalar).map(|scalar| scalar.value).sum()
}

/// A variable of executors. With huge pages, their small heap would take 8 MiB.
const NO_HUGE_PAGES: (&str, &str) = ("MIMALLOC_ALLOW_THP", "0");
