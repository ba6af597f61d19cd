//! Creates the missing machines of cloud providers for `up`, and logs in to them.

use super::machines::{Machines, to_run_error};
use super::{Scope, SpecBuilder, select_in};
use crate::cli::InventoryOptions;
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::CommandError;
use anyhow::{Context as _, bail};
use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{ClusterSpec, RunError, RunEvent, RunObserver};
use mesoform_provider::{Estimate, Fleet, FleetError, FleetMachines, State};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Timeout for listing the machines after an error. The error may have been that the provider does
/// not answer.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);

/// How `up` treats machines that are missing or failed.
#[derive(Debug, Clone, Copy)]
pub struct CreationOptions {
    /// Only report what would be created.
    pub check: bool,
    pub replace_failed: bool,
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

/// The result of [`Machines::create_missing`].
struct CreationResult {
    machines: Machines,
    /// With `--check`: the number of machines that `up` would create.
    to_create: usize,
}

impl SpecBuilder {
    /// Creates the missing machines, runs [`Self::select`], and logs in to the new machines.
    /// `binaries` are the binaries from `--binary`.
    ///
    /// # Errors
    /// Same as [`Self::select`], or machines cannot be created.
    pub async fn create_machines(
        mut self,
        options: &InventoryOptions,
        creation: CreationOptions,
        binaries: &ExplicitBinaries,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<CreatedScope> {
        let mut to_create = 0;
        if let Some(machines) = self.machines.take() {
            let may_create = creation.replace_failed || !machines.found.missing().is_empty();
            if may_create && !creation.check {
                // Report mistakes in keys, passwords and `--limit` before creating machines that
                // cost money.
                select_in(&self.inventory, options)?;
            }
            let has_limit = options.limit.is_some();
            let created = machines.create_missing(creation, has_limit, binaries, observer).await?;
            if !creation.check {
                created.machines.check_private_addresses(&self.inventory)?;
            }
            (self.machines, to_create) = (Some(created.machines), created.to_create);
        }
        let mut scope = self.select(options, observer)?;
        let cluster = scope.spec.name.clone();
        let scope = match scope.machines.take() {
            None => Some(scope),
            Some(machines) if creation.check => scope.without(&machines.not_comparable()),
            Some(machines) => {
                // Replaces the host keys of new machines.
                let machines = machines.log_in(&scope.spec, observer).await?;
                machines.put_host_keys(&mut scope.spec);
                Some(Scope { machines: Some(machines), ..scope })
            }
        };
        Ok(CreatedScope { cluster, scope, to_create })
    }
}

impl Machines {
    /// Creates the missing machines, and waits until all are running. `binaries` are the binaries
    /// from `--binary`.
    ///
    /// # Errors
    /// The provider refuses, a machine failed, or Ctrl-C.
    async fn create_missing(
        self,
        creation: CreationOptions,
        has_limit: bool,
        binaries: &ExplicitBinaries,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<CreationResult> {
        self.report_surplus(observer);
        let missing = self.found.missing();
        if has_limit && !missing.is_empty() {
            bail!(
                "no machine exists for {}: run `up` without --limit first, since the settings of all hosts have the \
                 addresses of the others",
                missing.join(", ")
            );
        }
        if creation.check {
            return self.preview(creation, observer).await;
        }
        if has_limit && creation.replace_failed {
            let failed = self.fleet.failed(&self.found).await;
            if !failed.is_empty() {
                bail!(
                    "the machines of {} have failed: run `up --replace-failed` without --limit, since the settings of \
                     all hosts have the addresses of the others",
                    failed.join(", ")
                );
            }
        }
        let Self { fleet, found } = self;
        let work = async {
            let found = match creation.replace_failed {
                true => fleet.delete_failed(found, observer).await?,
                false => found,
            };
            fleet.create(&found, binaries, observer).await
        };
        let found = run_phase("create", "Create missing machines", observer, work).await?;
        Ok(CreationResult { machines: Self { fleet, found }, to_create: 0 })
    }

    /// Reports which machines would be created.
    async fn preview(
        self,
        creation: CreationOptions,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<CreationResult> {
        let failed = self.fleet.failed(&self.found).await;
        let replaced = if creation.replace_failed { &failed[..] } else { &[] };
        let hosts: Vec<&str> =
            self.found.missing().iter().chain(replaced).map(String::as_str).collect();
        let estimates = self.fleet.estimates(&hosts).await.map_err(to_run_error)?;
        self.fleet.protect(&self.found, true, observer).await.map_err(to_run_error)?;
        let to_create = estimates.len();
        for Estimate { host, text } in estimates {
            let change = match replaced.contains(&host) {
                true => format!("delete the machine that failed, and create one at {text}"),
                false => format!("create a machine at {text}"),
            };
            observer.on_event(RunEvent::Change { host, change, diff: None });
        }
        if !failed.is_empty() && replaced.is_empty() {
            let hosts = failed.join(", ");
            let message = format!(
                "the machines of these hosts have failed: {hosts}; `mesoform up --replace-failed` replaces them"
            );
            observer.on_event(RunEvent::Notice { message });
        }
        let has_failed = |host: &&str| failed.iter().any(|failed| failed == host);
        let new: Vec<&str> = self.new_hosts().filter(|host| !has_failed(host)).collect();
        if !new.is_empty() {
            let hosts = new.join(", ");
            let message = format!(
                "not compared, since `up` has not logged in to their machines yet: {hosts}"
            );
            observer.on_event(RunEvent::Notice { message });
        }
        Ok(CreationResult { machines: self, to_create })
    }

    /// Hosts whose machine does not run, or was never logged in to.
    fn new_hosts(&self) -> impl Iterator<Item = &str> {
        let new = self.found.hosts().filter(|(_, _, device)| {
            device.state != State::Active || device.labels.keys.permanent.is_none()
        });
        new.map(|(_, host, _)| host)
    }

    /// Hosts for which `--check` cannot compute changes, since their machine is missing or new.
    fn not_comparable(&self) -> BTreeSet<String> {
        let missing = self.found.missing().iter().map(String::as_str);
        missing.chain(self.new_hosts()).map(str::to_owned).collect()
    }

    /// Logs in to new machines. Replaces the one-time host keys from their user data, or fetches
    /// the host keys that the machines have reported to the provider.
    ///
    /// # Errors
    /// A login failed, or Ctrl-C.
    async fn log_in(self, spec: &ClusterSpec, observer: &dyn RunObserver) -> anyhow::Result<Self> {
        let Self { fleet, found } = self;
        if found.hosts().all(|(_, _, device)| device.labels.keys.permanent.is_some()) {
            return Ok(Self { fleet, found });
        }
        let connections =
            spec.hosts.iter().map(|host| (host.name.clone(), host.connection.clone())).collect();
        let work = fleet.log_in(found, &connections, observer);
        let found = run_phase("log-in", "Log in to the new machines", observer, work).await?;
        Ok(Self { fleet, found })
    }

    /// Reports machines of the cluster that belong to no host of the inventory.
    fn report_surplus(&self, observer: &dyn RunObserver) {
        let surplus = self.found.surplus();
        let surplus: Vec<String> =
            surplus.map(|device| format!("{} ({})", device.labels.host, device.id)).collect();
        if !surplus.is_empty() {
            let message = format!(
                "these machines belong to no host of the inventory, and cost money: {}; `mesoform hosts delete ID` deletes \
                 one",
                surplus.join(", ")
            );
            observer.on_event(RunEvent::Notice { message });
        }
    }
}

/// Runs `work` as a phase that is reported to `observer`, and stops it on Ctrl-C.
async fn run_phase<T>(
    name: &'static str,
    title: &'static str,
    observer: &dyn RunObserver,
    work: impl Future<Output = Result<T, FleetError>>,
) -> anyhow::Result<T> {
    observer.on_event(RunEvent::Phase { phase: name, title });
    let started_at = Instant::now();
    let result = tokio::select! {
        result = work => result.map_err(to_run_error)?,
        interrupted = ctrl_c() => {
            interrupted.context("cannot wait for Ctrl-C")?;
            let message = "interrupted; the next `mesoform up` uses the machines that were ordered";
            return Err(CommandError::Interrupted(message.to_owned()).into());
        }
    };
    let millis = u64::try_from(started_at.elapsed().as_millis()).unwrap_or(u64::MAX);
    observer.on_event(RunEvent::PhaseDone { phase: name, title, millis });
    Ok(result)
}

/// Appends the list of existing machines to an error of `up`, if the run has changed machines. The
/// exit code must then not mean "nothing was changed", and the operator must learn which machines
/// cost money.
pub async fn with_existing_machines(error: anyhow::Error, fleet: &Fleet) -> anyhow::Error {
    let is_interrupted = matches!(error.downcast_ref(), Some(CommandError::Interrupted(_)));
    if is_interrupted || !fleet.has_changed_machines() {
        return error;
    }
    let found = tokio::time::timeout(LIST_TIMEOUT, fleet.find()).await.ok().and_then(Result::ok);
    let hosts = |found: FleetMachines| {
        found.devices().map(|(_, device)| device.labels.host.clone()).collect()
    };
    error_after_changes(&error, found.map(hosts)).into()
}

/// The error of a run that has changed machines. `hosts` are the hosts that have a machine, or
/// `None` if the provider could not list them.
fn error_after_changes(error: &anyhow::Error, hosts: Option<Vec<String>>) -> RunError {
    const REMEDY: &str =
        "the next `mesoform up` continues with them, and `mesoform down --destroy` deletes them";
    let costs = match hosts {
        Some(hosts) if hosts.is_empty() => String::new(),
        Some(hosts) => {
            format!("\nthese machines exist and cost money: {}; {REMEDY}", hosts.join(", "))
        }
        None => format!(
            "\nthe machines that were ordered cost money; `mesoform hosts list` shows them, {REMEDY}"
        ),
    };
    // The phases that run over SSH do not know that machines were created, so their message may
    // claim that nothing was changed.
    let cause = format!("{error:#}").replace("nothing was changed", "no host was set up");
    match error.downcast_ref() {
        Some(RunError::Unreachable(_)) => RunError::Unreachable(cause + &costs),
        _ => RunError::Failed(cause + &costs),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_after_changes_does_not_say_that_nothing_was_changed() {
        let refused = RunError::Refused("nothing was changed: one host is not ready".into()).into();
        let failed = RunError::Failed("no host was set up: one host is not ready".into());
        assert_eq!(error_after_changes(&refused, Some(Vec::new())), failed);
        let not_listed = error_after_changes(&refused, None).to_string();
        assert!(not_listed.contains("cost money; `mesoform hosts list` shows"), "{not_listed}");
    }
}
