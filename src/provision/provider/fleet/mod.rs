//! The machines of a cluster, which are found by their labels.

mod account_orders;
mod creation;
mod estimates;
mod existing_machines;
mod found;
mod new_machines;
mod perimeter;
mod queue;
mod readiness;
mod state_file;

pub use creation::Timing;
pub use estimates::Estimate;
pub use found::FleetMachines;

use crate::order::orders;
use crate::{Device, Event, FleetConfigError, FleetError, ProviderError};
use account_orders::AccountOrders;
use async_recursion::async_recursion as boxed;
use mesoform_cluster::{ClusterSpec, RunEvent, RunObserver};
use mesoform_inventory::Inventory;
use state_file::{FleetState, StateFile};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

/// Manages the cloud machines of the inventory's hosts that name a provider.
pub struct Fleet {
    /// The cluster, resolved without the addresses of the machines.
    spec: ClusterSpec,
    file: StateFile,
    timing: Timing,
    accounts: Vec<AccountOrders>,
    has_changed_machines: AtomicBool,
}

impl Fleet {
    /// Returns `None` if the inventory names no provider.
    ///
    /// # Errors
    /// Variables are invalid (all are reported), or there is no token.
    pub fn of(
        inventory: &Inventory,
        spec: &ClusterSpec,
        timing: Timing,
    ) -> Result<Option<Self>, FleetConfigError> {
        let mut accounts: Vec<AccountOrders> = Vec::new();
        for order in orders(inventory, spec)? {
            let same = |account: &&mut AccountOrders| account.orders[0].account == order.account;
            match accounts.iter_mut().find(same) {
                Some(account) => account.orders.push(order),
                None => accounts.push(AccountOrders {
                    kind: order.account.kind,
                    provider: order.account.provider(timing.retries)?,
                    orders: vec![order],
                }),
            }
        }
        let (spec, file) = (spec.clone(), StateFile::in_dir(&spec.state_dir));
        let fleet = Self { spec, file, timing, accounts, has_changed_machines: false.into() };
        Ok((!fleet.accounts.is_empty()).then_some(fleet))
    }

    /// Lists the machines of the cluster.
    ///
    /// # Errors
    /// A provider does not respond, or refuses the request.
    #[boxed(?Send)]
    pub async fn find(&self) -> Result<FleetMachines, FleetError> {
        let id = self.file.read()?.id;
        let mut found = FleetMachines::default();
        for (index, account) in self.accounts.iter().enumerate() {
            let hosts: Vec<&str> = account.orders.iter().map(|order| order.host.as_str()).collect();
            let devices = account.devices(&self.spec.name, &id).await?;
            found.add(index, &hosts, devices);
        }
        Ok(found)
    }

    /// Whether any method call so far may have created, changed or deleted a machine. Callers need
    /// this after an error, which says nothing about the effects of earlier calls.
    pub fn has_changed_machines(&self) -> bool {
        self.has_changed_machines.load(Ordering::Relaxed)
    }

    fn record_change(&self) {
        self.has_changed_machines.store(true, Ordering::Relaxed);
    }

    /// Records a change, unless `result` shows that the provider did not carry out the request.
    fn record_result(&self, result: &Result<(), ProviderError>) {
        if result.as_ref().err().is_none_or(ProviderError::may_have_changed_machines) {
            self.record_change();
        }
    }

    /// The inventory's hosts that name a provider.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        self.accounts.iter().flat_map(|account| &account.orders).map(|order| order.host.as_str())
    }

    /// Looks up a machine by the name of its host, or by the provider's id of the machine. The
    /// parameter `host` of the other methods also accepts both.
    ///
    /// # Errors
    /// There is no such machine.
    pub fn machine<'a>(
        &'a self,
        found: &'a FleetMachines,
        name: &str,
    ) -> Result<&'a Device, FleetError> {
        self.device(found, name).map(|(_, device)| device)
    }

    /// # Errors
    /// The provider refuses, or there is no such machine.
    #[boxed(?Send)]
    pub async fn events(
        &self,
        found: &FleetMachines,
        host: &str,
    ) -> Result<Vec<Event>, FleetError> {
        let (account, device) = self.device(found, host)?;
        Ok(account.provider.events(device).await?)
    }

    /// Stores the machines' cluster id in the operator's folder, for a cluster that was created
    /// from another folder. Several clusters may have the same name, so the id is taken from the
    /// machine of `master`, a host that is known to belong to the cluster.
    ///
    /// # Errors
    /// The folder cannot be written to.
    pub fn adopt(&self, found: &FleetMachines, master: &str) -> Result<(), FleetError> {
        let _lock = self.file.lock()?;
        let state = self.file.read()?;
        let ids: BTreeSet<&str> =
            found.devices().map(|(_, device)| device.labels.cluster_id.as_str()).collect();
        let id = match found.get(master) {
            Some((_, device)) => Some(device.labels.cluster_id.as_str()),
            None => ids.first().copied().filter(|_| ids.len() == 1),
        };
        match id {
            Some(id) if state.id.is_empty() => {
                self.file.write(&FleetState { id: id.to_owned(), ..state })
            }
            _ => Ok(()),
        }
    }

    /// Fails if the operator's folder has no cluster id, but machines exist: they may belong to another cluster with the
    /// same name.
    fn check_cluster_id(&self, found: &FleetMachines) -> Result<(), FleetError> {
        let hosts: Vec<&str> = found.devices().map(|(_, one)| one.labels.host.as_str()).collect();
        if !self.file.read()?.id.is_empty() || hosts.is_empty() {
            return Ok(());
        }
        let (service, cluster) = (self.accounts[0].kind.service(), self.spec.name.clone());
        Err(FleetError::OtherCluster { service, cluster, hosts: hosts.join(", ") })
    }

    /// Same as [`Self::device`], but fails if the machines may belong to another cluster.
    fn owned_device<'a>(
        &'a self,
        found: &'a FleetMachines,
        host: &str,
    ) -> Result<(&'a AccountOrders, &'a Device), FleetError> {
        self.check_cluster_id(found)?;
        self.device(found, host)
    }

    fn device<'a>(
        &'a self,
        found: &'a FleetMachines,
        host: &str,
    ) -> Result<(&'a AccountOrders, &'a Device), FleetError> {
        let missing = || FleetError::NoMachine { host: host.to_owned() };
        let (account, device) = found.get(host).ok_or_else(missing)?;
        Ok((&self.accounts[account], device))
    }
}

fn report(observer: &dyn RunObserver, host: &str, text: String) {
    observer.on_event(RunEvent::Host { host: host.to_owned(), text });
}
