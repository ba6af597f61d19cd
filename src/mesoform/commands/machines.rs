//! Hosts that are machines of a cloud provider: finds their addresses and host keys, and creates
//! missing machines.

use crate::exit::CommandError;
use anyhow::{Context as _, bail};
use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{ClusterSpec, HostSpec, RunError, RunEvent, RunObserver, resolve};
use mesoform_inventory::{Host, Inventory};
use mesoform_provider::{Device, Estimate, Fleet, FleetError, FleetMachines, State, Timing};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Timeout for listing the machines after an error. The error may have been that the provider does
/// not answer.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);

/// The machines of a cluster.
pub struct Machines {
    pub fleet: Arc<Fleet>,
    pub found: FleetMachines,
}

/// How `up` treats machines that are missing or failed.
#[derive(Debug, Clone, Copy)]
pub struct CreationOptions {
    /// Only report what would be created.
    pub check: bool,
    pub replace_failed: bool,
}

/// The result of [`Machines::create_missing`].
pub struct CreationResult {
    pub machines: Machines,
    /// With `--check`: the number of machines that `up` would create.
    pub to_create: usize,
}

impl Machines {
    /// Finds the machines of the cluster at its providers. Returns `None` if no host of the inventory has a provider.
    ///
    /// # Errors
    /// The inventory has mistakes, or a provider cannot be asked.
    pub async fn find(inventory: &Inventory) -> anyhow::Result<Option<Self>> {
        if !Self::may_exist(inventory) {
            return Ok(None);
        }
        let Some(fleet) = Fleet::of(inventory, &resolve(inventory)?, Timing::default())? else {
            return Ok(None);
        };
        let found = fleet.find().await.map_err(to_run_error)?;
        Ok(Some(Self { fleet: Arc::new(fleet), found }))
    }

    /// Whether the inventory sets a provider for a host.
    pub fn may_exist(inventory: &Inventory) -> bool {
        inventory.hosts().any(|host| host.var("mesoform_provider").is_some())
    }

    /// Converts the error of a command that changes several machines. The command may have failed
    /// for one machine after changing others.
    pub fn to_run_error(&self, error: FleetError) -> RunError {
        match self.fleet.has_changed_machines() {
            true => RunError::Failed(error.to_string()),
            false => to_run_error(error),
        }
    }

    /// Reports hosts without a machine, which the command ignores.
    pub fn report_missing(&self, observer: &dyn RunObserver) {
        if !self.found.missing().is_empty() {
            let hosts = self.found.missing().join(", ");
            let message =
                format!("no machine exists for {hosts}; `mesoform up` creates what is missing");
            observer.on_event(RunEvent::Notice { message });
        }
    }

    /// Creates the missing machines, and waits until all are running. `binaries` are the binaries
    /// from `--binary`.
    ///
    /// # Errors
    /// The provider refuses, a machine failed, or Ctrl-C.
    pub async fn create_missing(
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
    pub fn not_comparable(&self) -> BTreeSet<String> {
        let missing = self.found.missing().iter().map(String::as_str);
        missing.chain(self.new_hosts()).map(str::to_owned).collect()
    }

    /// Logs in to new machines. Replaces the one-time host keys from their user data, or fetches
    /// the host keys that the machines have reported to the provider.
    ///
    /// # Errors
    /// A login failed, or Ctrl-C.
    pub async fn log_in(
        self,
        spec: &ClusterSpec,
        observer: &dyn RunObserver,
    ) -> anyhow::Result<Self> {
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

    /// Inventory lines with the machines' addresses, and with placeholders for hosts without an address.
    pub fn inventory_lines(&self, inventory: &Inventory) -> String {
        self.address_lines(inventory) + &self.found.placeholder_lines()
    }

    /// Inventory lines with the machines' addresses.
    pub fn address_lines(&self, inventory: &Inventory) -> String {
        self.found.inventory_lines(|name, device| {
            inventory.host(name).map(|host| variables(host, device)).unwrap_or_default()
        })
    }

    /// Adds the machines' host keys, which the provider stores as labels, to the connections in `spec`.
    pub fn put_host_keys(&self, spec: &mut ClusterSpec) {
        for (_, name, device) in self.found.hosts() {
            let keys = device.labels.keys.accepted();
            if let Some(host) = spec.hosts.iter_mut().find(|host| host.name == name) {
                host.connection.host_keys = keys.into_iter().map(|key| key.to_openssh()).collect();
            }
        }
    }

    /// Refuses hosts that should use a private address but have none. Without this check, they
    /// would use their public addresses.
    ///
    /// # Errors
    /// There is such a host. The error names all of them.
    pub fn check_private_addresses(&self, inventory: &Inventory) -> anyhow::Result<()> {
        let hosts = self.found.hosts().filter(|(_, _, device)| device.private.is_none());
        let hosts = hosts.map(|(_, host, _)| host);
        let hosts: Vec<&str> =
            hosts.filter(|host| inventory.host(host).is_some_and(uses_private_address)).collect();
        if hosts.is_empty() {
            return Ok(());
        }
        bail!(
            "mesoform_network is private, but these machines have no private address: {}; attach them to a private network \
             at the provider, or remove mesoform_network",
            hosts.join(", ")
        )
    }

    /// Replaces addresses that are not known yet with placeholders from the range reserved for
    /// benchmarks (RFC 2544). `--check` can then compute the changes for the existing hosts, whose
    /// settings contain the addresses of all other hosts.
    pub fn put_placeholders(spec: &mut ClusterSpec) {
        // `FleetMachines::placeholder_lines` gives this address to hosts whose address is unknown.
        let is_unknown = |host: &&mut HostSpec| host.address == format!("{}.invalid", host.name);
        for (number, host) in (1_u16..).zip(spec.hosts.iter_mut().filter(is_unknown)) {
            let [high, low] = number.to_be_bytes();
            host.address = format!("198.18.{high}.{low}");
        }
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

/// Variables for the host's line in an INI inventory, derived from its machine. Omits variables
/// that the inventory sets.
fn variables(host: &Host, device: &Device) -> String {
    let mut text = String::new();
    if ["ansible_user", "ansible_ssh_user"].iter().all(|name| host.var(name).is_none()) {
        text.push_str(" ansible_user=root");
    }
    if let (true, Some(address)) = (uses_private_address(host), device.private) {
        text.push_str(&format!(" mesoform_address={address}"));
    }
    text
}

/// Whether the other hosts reach this one at the private address of its machine.
fn uses_private_address(host: &Host) -> bool {
    let network = host.var("mesoform_network").and_then(|var| var.as_text());
    network.is_some_and(|word| word == "private") && host.var("mesoform_address").is_none()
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
        interrupted = tokio::signal::ctrl_c() => {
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

/// Converts an error to `Failed` if machines may have changed, and to `Refused` otherwise. The two
/// have different exit codes.
pub fn to_run_error(error: FleetError) -> RunError {
    let message = error.to_string();
    match may_have_changed_machines(&error) {
        true => RunError::Failed(message),
        false => RunError::Refused(message),
    }
}

fn may_have_changed_machines(error: &FleetError) -> bool {
    match error {
        FleetError::Failed(_)
        | FleetError::UserDataFailed { .. }
        | FleetError::NotReady { .. }
        | FleetError::NotListed { .. }
        | FleetError::StillQueued { .. }
        | FleetError::Multiple(_) => true,
        FleetError::Provider(error) => error.may_have_changed_machines(),
        FleetError::OfHost { error, .. } => may_have_changed_machines(error),
        _ => false,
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
