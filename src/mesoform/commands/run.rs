//! Starts and ends a run over the hosts of a cluster.

use super::spec::Scope;
use crate::cli::{InventoryOptions, OutputFormat, OutputOptions};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::{CommandError, Exit};
use crate::render;
use anyhow::{Context as _, bail};
use mesoform_cluster::{
    ClusterSpec, OperatorDir, Run, RunError, RunObserver, RunOptions, RunSummary,
};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The subfolder with the logs of runs. It is in the operator's folder: the folder on this machine
/// with the cluster's CA and credentials.
const RUN_LOGS: &str = "runs";

impl Scope {
    /// Creates a run over these hosts.
    ///
    /// # Errors
    /// The operator's folder of the cluster is not valid, or is missing although the command needs
    /// it.
    pub fn run(
        self,
        options: &InventoryOptions,
        observer: Arc<dyn RunObserver>,
        settings: RunSettings,
    ) -> anyhow::Result<Run> {
        let run_options = RunOptions {
            check: settings.check,
            diff: settings.diff,
            forks: options.forks.into(),
            limit: self.limit,
            deadline: settings.deadline,
        };
        let operator_dir = operator_dir(&self.spec, settings.operator_dir)?;
        if !settings.check
            && matches!(settings.operator_dir, OperatorDirUse::Create | OperatorDirUse::MustExist)
        {
            super::find_cluster::announce_change_of(&self.spec);
        }
        let state_dir = &self.spec.state_dir;
        let observer: Arc<dyn RunObserver> = match settings.operator_dir {
            OperatorDirUse::MayBeMissing | OperatorDirUse::Adopt => observer,
            OperatorDirUse::Create if !OperatorDir::exists(state_dir) => {
                let dir = state_dir.join(RUN_LOGS);
                Arc::new(render::RunLog::after_folder_exists(state_dir, &dir, observer))
            }
            OperatorDirUse::Create | OperatorDirUse::MustExist => {
                with_run_log(state_dir, observer)?
            }
        };
        Ok(Run::new(self.spec, operator_dir, run_options, observer))
    }
}

/// Writes a log of the run to the operator's folder `state_dir`, for commands that change hosts.
///
/// # Errors
/// The log cannot be created.
pub fn with_run_log(
    state_dir: &Path,
    observer: Arc<dyn RunObserver>,
) -> anyhow::Result<Arc<dyn RunObserver>> {
    let dir = state_dir.join(RUN_LOGS);
    let log = render::RunLog::begin(&dir, observer)
        .with_context(|| format!("cannot write the log of this run to {}", dir.display()))?;
    Ok(Arc::new(log))
}

fn operator_dir(spec: &ClusterSpec, dir_use: OperatorDirUse) -> anyhow::Result<OperatorDir> {
    let dir = &spec.state_dir;
    match dir_use {
        OperatorDirUse::Adopt => Ok(OperatorDir::placeholder(dir, &spec.name)?),
        OperatorDirUse::MustExist if !OperatorDir::exists(dir) => {
            bail!("{}", missing_credentials_message(dir, &spec.name))
        }
        OperatorDirUse::Create | OperatorDirUse::MayBeMissing | OperatorDirUse::MustExist => {
            // Without the folder, this creates a CA and a password in memory.
            Ok(OperatorDir::read(dir, &spec.name)?)
        }
    }
}

/// The error message if there are no credentials for the cluster, with hints on how to get them.
fn missing_credentials_message(dir: &Path, cluster: &str) -> String {
    let others = dir.parent().and_then(|all| std::fs::read_dir(all).ok()).into_iter().flatten();
    let others = others.filter_map(|entry| entry.ok().map(|entry| entry.path()));
    let mut others: Vec<String> = others
        .filter(|other| OperatorDir::exists(other))
        .filter_map(|other| Some(other.file_name()?.to_str()?.to_owned()))
        .collect();
    others.sort();
    let rename_hint = match others.as_slice() {
        [] => String::new(),
        [old] => format!(
            "if the inventory was renamed, set mesoform_cluster_name={old}; \
            otherwise "
        ),
        all => format!(
            "if the inventory was renamed, set mesoform_cluster_name to the old name ({}); \
             otherwise ",
            all.join(", ")
        ),
    };
    format!(
        "there are no credentials for the cluster {cluster:?} on this machine ({} is missing); \
         {rename_hint}`mesoform adopt` gets new ones from the cluster, or copy the folder from \
         another operator's machine",
        dir.display()
    )
}

/// Settings of a command for its run.
#[derive(Clone, Copy)]
pub struct RunSettings {
    pub check: bool,
    pub diff: bool,
    /// How long to wait for services to become ready, or for instances to move.
    pub deadline: Duration,
    pub operator_dir: OperatorDirUse,
}

impl RunSettings {
    /// For commands without the options `--check`, `--diff` and `--timeout`.
    pub fn new(operator_dir: OperatorDirUse) -> Self {
        let RunOptions { check, diff, deadline, .. } = RunOptions::default();
        Self { check, diff, deadline, operator_dir }
    }

    /// Applies `--timeout`.
    pub fn with_timeout(self, seconds: u64) -> Self {
        Self { deadline: Duration::from_secs(seconds), ..self }
    }
}

/// How a command uses the operator's folder of the cluster, which has its CA and credentials. Runs with `Create` and
/// `MustExist` write a log into it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OperatorDirUse {
    /// The run creates the folder after its checks have passed.
    Create,
    /// The command also works without the folder.
    MayBeMissing,
    /// The command fails without the folder.
    MustExist,
    /// The run starts with a placeholder CA and password, and `adopt` fills the folder.
    Adopt,
}

/// Waits for `work` or Ctrl-C.
///
/// # Errors
/// The error of `work`, which determines the exit code.
pub async fn until_interrupted<T>(
    run: &mut Run,
    work: impl AsyncFnOnce(&mut Run) -> Result<T, RunError>,
) -> anyhow::Result<T> {
    let interrupted = tokio::select! {
        result = work(run) => return Ok(result?),
        interrupted = ctrl_c() => interrupted,
    };
    interrupted.context("cannot wait for Ctrl-C")?;
    Err(CommandError::Interrupted(run.interruption_message()).into())
}

/// Prints the summary of a run, and returns the exit code. If the run succeeded but skipped
/// unreachable hosts, the exit code is [`Exit::Unreachable`].
pub fn finish(
    output: OutputOptions,
    summary: &RunSummary,
    json: &impl serde::Serialize,
    text: &str,
) -> anyhow::Result<Exit> {
    match output.output {
        OutputFormat::Json => render::json_line(json),
        OutputFormat::Text => render::print_result(text)?,
    }
    Ok(if summary.unreachable.is_empty() { Exit::Success } else { Exit::Unreachable })
}
