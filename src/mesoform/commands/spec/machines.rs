//! Hosts that are machines of a cloud provider: finds their addresses and host keys.

use anyhow::bail;
use mesoform_cluster::{ClusterSpec, HostSpec, RunError, RunEvent, RunObserver, resolve};
use mesoform_inventory::{Host, Inventory};
use mesoform_provider::{Device, Fleet, FleetError, FleetMachines, Timing};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The machines of a cluster.
pub struct Machines {
    pub fleet: Arc<Fleet>,
    pub found: FleetMachines,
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

    /// The hosts whose services run on `devices`. A host's second machine runs none. The machine of a
    /// host that has left the inventory may.
    pub fn hosts_of<'a>(&self, devices: impl IntoIterator<Item = &'a Device>) -> Vec<String> {
        let is_duplicate = |device: &Device| {
            self.found.hosts().any(|(_, host, own)| host == device.labels.host && own != device)
        };
        let devices = devices.into_iter().filter(|device| !is_duplicate(device));
        devices.map(|device| device.labels.host.clone()).collect()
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
        let mut host_keys = self.host_keys();
        for host in &mut spec.hosts {
            if let Some(keys) = host_keys.remove(&host.name) {
                host.connection.host_keys = keys;
            }
        }
    }

    /// The accepted host keys of the machines, by host.
    pub fn host_keys(&self) -> BTreeMap<String, Vec<String>> {
        let keys = self.found.hosts().map(|(_, name, device)| {
            let keys = device.labels.keys.accepted().into_iter().map(|key| key.to_openssh());
            (name.to_owned(), keys.collect())
        });
        keys.collect()
    }

    /// Refuses hosts that should use a private address but have none. Without this check, they
    /// would use their public addresses.
    ///
    /// # Errors
    /// There is such a host. The error names all of them.
    pub fn check_private_addresses(&self, inventory: &Inventory) -> anyhow::Result<()> {
        let hosts = self.found.hosts().filter(|(_, _, device)| device.private.is_none());
        let hosts = hosts.filter(|(_, name, device)| {
            inventory.host(name).is_some_and(|host| uses_private_address(host, device))
        });
        let hosts: Vec<&str> = hosts.map(|(_, host, _)| host).collect();
        if hosts.is_empty() {
            return Ok(());
        }
        bail!(
            "mesoform_network is private, but these machines have no private address: {}; attach them to a private network \
             at the provider, or set mesoform_network=public",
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
}

/// Variables for the host's line in an INI inventory, derived from its machine. Omits variables
/// that the inventory sets.
fn variables(host: &Host, device: &Device) -> String {
    let mut text = String::new();
    if ["ansible_user", "ansible_ssh_user"].iter().all(|name| host.var(name).is_none()) {
        text.push_str(" ansible_user=root");
    }
    if let (true, Some(address)) = (uses_private_address(host, device), device.private) {
        text.push_str(&format!(" mesoform_address={address}"));
    }
    text
}

/// Whether the other hosts reach this one at the private address of its machine.
fn uses_private_address(host: &Host, device: &Device) -> bool {
    let network = host.var("mesoform_network").and_then(|var| var.as_text());
    network.map_or(device.labels.is_inside, |word| word == "private")
        && host.var("mesoform_address").is_none()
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
