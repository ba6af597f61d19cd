//! Common parts of all commands with an inventory.

use super::load::{load, load_with};
use super::login;
use super::machines::{CreationOptions, CreationResult, Machines};
use crate::cli::{InventoryOptions, OutputFormat, OutputOptions};
use crate::exit::{CommandError, Exit};
use crate::render;
use anyhow::{Context as _, bail};
use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{
    ClusterSpec, NewHost, OperatorDir, Run, RunError, RunEvent, RunObserver, RunOptions,
    RunSummary, Service, SpecErrors, check_keys, ignored_settings, new_host_lines, resolve,
};
use mesoform_inventory::Inventory;
use mesoform_provider::counted_hosts;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The subfolder with the logs of runs. It is in the operator's folder: the folder on this machine
/// with the cluster's CA and credentials.
const RUN_LOGS: &str = "runs";

/// Loads the inventory of `-i`.
pub fn inventory(sources: &[String], extra_vars: &[String]) -> anyhow::Result<Inventory> {
    Ok(load(sources, extra_vars)?.map_err(|(errors, _)| errors)?)
}

/// Loads the inventory, and reports its notices. The error contains all errors in the inventory, and in the cluster
/// that it describes.
pub fn checked_inventory(
    sources: &[String],
    extra_vars: &[String],
    observer: &dyn RunObserver,
) -> anyhow::Result<Inventory> {
    let report_notices = |inventory: &Inventory| {
        for notice in inventory.notices() {
            observer.on_event(RunEvent::Notice { message: notice.to_string() });
        }
    };
    let inventory = load(sources, extra_vars)?.map_err(|(errors, readable_part)| {
        // Also report mistakes in the part of the inventory that could be read.
        let Some(inventory) = readable_part else { return SpecErrors::default().with(errors) };
        report_notices(&inventory);
        let spec_errors = match resolve(&inventory) {
            Ok(spec) => {
                SpecErrors { notes: ignored_settings(&inventory, &spec), ..SpecErrors::default() }
            }
            Err(spec_errors) => spec_errors,
        };
        spec_errors.with(errors)
    })?;
    report_notices(&inventory);
    Ok(inventory)
}

/// The inventory with the addresses of these machines.
pub fn with_addresses(
    inventory: &Inventory,
    machines: &Machines,
    options: &InventoryOptions,
) -> anyhow::Result<Inventory> {
    let lines = machines.inventory_lines(inventory);
    load_with(inventory, &options.inventory, &options.extra_vars, &lines)
}

/// Inventory lines with the addresses that cloud providers know.
async fn address_lines(
    inventory: &Inventory,
    observer: &dyn RunObserver,
) -> anyhow::Result<String> {
    let Some(machines) = Machines::find(inventory).await? else { return Ok(String::new()) };
    machines.report_missing(observer);
    Ok(machines.address_lines(inventory))
}

/// The cluster of an inventory, for commands that contact no host.
///
/// # Errors
/// All errors in the inventory, or the error of a provider.
pub async fn cluster(
    sources: &[String],
    extra_vars: &[String],
    observer: &dyn RunObserver,
) -> anyhow::Result<ClusterSpec> {
    let mut inventory = checked_inventory(sources, extra_vars, observer)?;
    let lines = address_lines(&inventory, observer).await?;
    if !lines.is_empty() {
        inventory = load_with(&inventory, sources, extra_vars, &lines)?;
    }
    let spec = resolve(&inventory)?;
    report_ignored_settings(&inventory, &spec, observer);
    Ok(spec)
}

fn report_ignored_settings(inventory: &Inventory, spec: &ClusterSpec, observer: &dyn RunObserver) {
    for message in ignored_settings(inventory, spec) {
        observer.on_event(RunEvent::Notice { message });
    }
}

/// Same as [`cluster`], with additional hosts. Also returns the INI lines that were added to the inventory for
/// `mesoform_count` and for the addresses that cloud providers know.
///
/// # Errors
/// Same as [`cluster`].
pub async fn cluster_with(
    sources: &[String],
    extra_vars: &[String],
    observer: &dyn RunObserver,
    new_hosts: impl FnOnce(&Inventory) -> anyhow::Result<Vec<NewHost>>,
) -> anyhow::Result<(ClusterSpec, String)> {
    let inventory = checked_inventory(sources, extra_vars, observer)?;
    let addresses = address_lines(&inventory, observer).await?;
    let host_lines = new_host_lines(&inventory, &new_hosts(&inventory)?);
    let extended = load_with(&inventory, sources, extra_vars, &(addresses.clone() + &host_lines))?;
    let spec = resolve(&extended)?;
    report_ignored_settings(&extended, &spec, observer);
    Ok((spec, counted_hosts(&inventory)? + &addresses))
}

/// The cluster of an inventory, and the hosts that the command may change.
pub struct Scope {
    pub spec: ClusterSpec,
    /// The hosts that are machines of cloud providers.
    pub machines: Option<Machines>,
    limit: Option<BTreeSet<String>>,
}

/// The hosts of `up` after their machines were created.
pub struct CreatedScope {
    /// The name of the cluster.
    pub cluster: String,
    /// With `--check`, excludes hosts whose machine is missing or new, since their changes cannot
    /// be computed. `None` if no host remains.
    pub scope: Option<Scope>,
    /// With `--check`, the number of machines that would be created.
    pub to_create: usize,
}

impl Scope {
    /// Loads the inventory and applies `--limit`. Asks the cloud providers for the addresses of
    /// hosts that are cloud machines.
    ///
    /// # Errors
    /// All errors in the inventory and the pattern, or the error of a provider.
    pub async fn of(
        options: &InventoryOptions,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<Self> {
        let inventory = checked_inventory(&options.inventory, &options.extra_vars, observer)?;
        let scope = match Machines::find(&inventory).await? {
            Some(machines) => {
                machines.report_missing(observer);
                let scope = Self::with_machines(&machines, &inventory, options)?;
                Self { machines: Some(machines), ..scope }
            }
            None => Self::read(&inventory, options)?,
        };
        report_ignored_settings(&inventory, &scope.spec, observer);
        Ok(scope)
    }

    /// Same as [`Self::of`], but first creates missing machines. `machines` are the existing
    /// machines of the inventory, and `binaries` are the binaries from `--binary`.
    ///
    /// # Errors
    /// Same as [`Self::of`], or machines cannot be created.
    pub async fn after_creating_machines(
        inventory: Inventory,
        machines: Option<Machines>,
        options: &InventoryOptions,
        creation: CreationOptions,
        binaries: &ExplicitBinaries,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<CreatedScope> {
        let Some(machines) = machines else {
            let scope = Self::read(&inventory, options)?;
            report_ignored_settings(&inventory, &scope.spec, observer);
            let cluster = scope.spec.name.clone();
            return Ok(CreatedScope { cluster, scope: Some(scope), to_create: 0 });
        };
        if !creation.check && (creation.replace_failed || !machines.found.missing().is_empty()) {
            // Report mistakes in keys, passwords and `--limit` before creating machines that cost
            // money.
            Self::read(&inventory, options)?;
        }
        let has_limit = options.limit.is_some();
        let CreationResult { machines, to_create } =
            machines.create_missing(creation, has_limit, binaries, observer).await?;
        let mut scope = Self::with_machines(&machines, &inventory, options)?;
        report_ignored_settings(&inventory, &scope.spec, observer);
        let cluster = scope.spec.name.clone();
        if creation.check {
            let scope = scope.without(&machines.not_comparable());
            return Ok(CreatedScope { cluster, scope, to_create });
        }
        machines.check_private_addresses(&inventory)?;
        // Replaces the host keys of new machines.
        let machines = machines.log_in(&scope.spec, observer).await?;
        machines.put_host_keys(&mut scope.spec);
        Ok(CreatedScope { cluster, scope: Some(scope), to_create })
    }

    /// Excludes these hosts. Returns `None` if no host remains.
    fn without(mut self, hosts: &BTreeSet<String>) -> Option<Self> {
        if hosts.is_empty() {
            return Some(self);
        }
        // The plans of the remaining hosts contain the addresses of the excluded ones.
        Machines::put_placeholders(&mut self.spec);
        let names = self.spec.hosts.iter().map(|host| host.name.clone());
        let limit = self.limit.take();
        let remains = |name: &String| {
            !hosts.contains(name) && limit.as_ref().is_none_or(|limit| limit.contains(name))
        };
        let remaining: BTreeSet<String> = names.filter(remains).collect();
        if remaining.is_empty() {
            return None;
        }
        self.limit = Some(remaining);
        Some(self)
    }

    /// Same as [`Self::read`], with the addresses and host keys of these machines.
    fn with_machines(
        machines: &Machines,
        inventory: &Inventory,
        options: &InventoryOptions,
    ) -> anyhow::Result<Self> {
        let inventory = with_addresses(inventory, machines, options)?;
        let mut scope = Self::read(&inventory, options)?;
        machines.put_host_keys(&mut scope.spec);
        Ok(scope)
    }

    /// The cluster of a complete inventory, with the login options and `--limit` of the command line.
    fn read(inventory: &Inventory, options: &InventoryOptions) -> anyhow::Result<Self> {
        let selected = options.limit.as_ref().map(|pattern| inventory.select(pattern)).transpose();
        let (spec, limit) = match (resolve(inventory), selected) {
            (Ok(mut spec), Ok(limit)) => {
                login::apply_login_options(&mut spec, inventory, &options.login)?;
                (spec, limit)
            }
            (Err(spec_errors), Err(errors)) => bail!("{spec_errors}\n{errors}"),
            (Err(spec_errors), Ok(_)) => return Err(spec_errors.into()),
            (Ok(_), Err(errors)) => return Err(errors.into()),
        };
        let limit: Option<BTreeSet<String>> = limit.map(|hosts| hosts.into_iter().collect());
        let is_selected = |name: &String| limit.as_ref().is_none_or(|limit| limit.contains(name));
        if !spec.hosts.iter().any(|host| is_selected(&host.name)) {
            bail!(
                "--limit selects no host of the cluster; `mesoform inventory --graph` lists all \
                 hosts"
            );
        }
        let spec_errors = check_keys(inventory, &spec, |host| is_selected(&host.to_owned()));
        if !spec_errors.errors.is_empty() {
            return Err(spec_errors.into());
        }
        Ok(Self { spec, machines: None, limit })
    }

    /// The same cluster without a limit.
    pub fn without_limit(&self) -> Self {
        Self { spec: self.spec.clone(), machines: None, limit: None }
    }

    /// The hosts that `--limit` selects; `None` if it excludes no host of the cluster.
    pub fn selected_hosts(&self) -> Option<Vec<String>> {
        let limit = self.limit.as_ref()?;
        let (selected, others): (Vec<_>, Vec<_>) =
            self.spec.hosts.iter().partition(|host| limit.contains(&host.name));
        let names = || selected.into_iter().map(|host| host.name.clone()).collect();
        (!others.is_empty()).then(names)
    }

    /// The agents that `--limit` selects; empty without `--limit`, or if it selects all agents.
    pub fn selected_agents(&self) -> Vec<String> {
        let Some(limit) = &self.limit else { return Vec::new() };
        let agents = self.spec.hosts.iter().filter(|host| host.runs(Service::Agent));
        let (selected, others): (Vec<_>, Vec<_>) =
            agents.partition(|host| limit.contains(&host.name));
        if others.is_empty() {
            return Vec::new();
        }
        selected.into_iter().map(|host| host.name.clone()).collect()
    }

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
        interrupted = tokio::signal::ctrl_c() => interrupted,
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
