//! Changes and deletes machines.

use super::account_orders::AccountOrders;
use super::{Fleet, FleetMachines, report};
use crate::order::Order;
use crate::{Action, Device, FleetError, Labels, ProviderError, State};
use async_recursion::async_recursion as boxed;
use futures::StreamExt as _;
use mesoform_cluster::RunObserver;

/// Maximum number of concurrent deletions. Each may take several seconds.
const MAX_DELETIONS: usize = 10;

impl Fleet {
    /// Hosts whose machine failed, or whose user-data failed before the first login.
    pub async fn failed(&self, found: &FleetMachines) -> Vec<String> {
        let mut failed = Vec::new();
        for (account, host, device) in found.hosts() {
            if device.state == State::Failed || self.accounts[account].has_failed(device).await {
                failed.push(host.to_owned());
            }
        }
        failed
    }

    /// Deletes failed machines. [`Self::create`] can then replace them.
    ///
    /// # Errors
    /// The provider refuses the request.
    #[boxed(?Send)]
    pub async fn delete_failed(
        &self,
        found: FleetMachines,
        observer: &dyn RunObserver,
    ) -> Result<FleetMachines, FleetError> {
        let failed = self.failed(&found).await;
        for host in &failed {
            report(observer, host, "deleting the failed machine".to_owned());
            self.delete(&found, host).await.map_err(|error| error.on_host(host))?;
        }
        if failed.is_empty() { Ok(found) } else { self.find().await }
    }

    /// # Errors
    /// The provider refuses the request, there is no such machine, or the machines were created
    /// from another operator's folder.
    pub async fn delete(&self, found: &FleetMachines, host: &str) -> Result<(), FleetError> {
        let (account, device) = self.owned_device(found, host)?;
        let deleted = account.provider.delete(device).await;
        self.record_result(&deleted);
        Ok(deleted?)
    }

    /// Deletes these machines, which [`Self::find`] found. If one cannot be deleted, still
    /// deletes the others, since each machine costs money. Network and firewall go with the last one.
    ///
    /// # Errors
    /// A provider refuses, or the machines were created from another operator's folder.
    #[boxed(?Send)]
    pub async fn delete_all(
        &self,
        found: &FleetMachines,
        devices: &[Device],
    ) -> Result<(), FleetError> {
        self.check_cluster_id(found)?;
        let selected = found.devices().filter(|(_, device)| devices.contains(device));
        let deletions = selected.map(|(account, device)| async move {
            let deleted = self.accounts[account].provider.delete(device).await;
            self.record_result(&deleted);
            let with_host = |error| FleetError::Provider(error).on_host(&device.labels.host);
            deleted.map_err(with_host)
        });
        let results: Vec<Result<(), FleetError>> =
            futures::stream::iter(deletions).buffered(MAX_DELETIONS).collect().await;
        FleetError::combine(results)?;
        self.delete_unused_perimeters().await
    }

    /// Fails if the provider may still create machines that an interrupted run has ordered.
    ///
    /// # Errors
    /// A provider still works on the order, or does not answer.
    #[boxed(?Send)]
    pub async fn check_queue(&self) -> Result<(), FleetError> {
        let state = self.file.read()?;
        if state.unconfirmed_order.is_none() {
            return Ok(());
        }
        for account in &self.accounts {
            let orders: Vec<&Order> = account.orders.iter().collect();
            if account.is_queued(&orders, &state).await? {
                return Err(FleetError::StillQueued { service: account.kind.service() });
            }
        }
        Ok(())
    }

    /// # Errors
    /// The provider refuses the request, or there is no such machine.
    #[boxed(?Send)]
    pub async fn act(
        &self,
        found: &FleetMachines,
        host: &str,
        action: Action,
    ) -> Result<(), FleetError> {
        let (account, device) = self.owned_device(found, host)?;
        if action != Action::Reinstall {
            let result = account.provider.act(device, action, account.keys(device)).await;
            self.record_result(&result);
            return Ok(result?);
        }
        // Change the labels first. Otherwise an interrupted run would leave the old host key in
        // them.
        let labels = labels_after_reinstallation(account, device).await?;
        account.provider.label(device, &labels).await?;
        let result = account.provider.act(device, action, account.keys(device)).await;
        self.record_result(&result);
        let is_refused =
            result.as_ref().is_err_and(|error| !matches!(error, ProviderError::Lost { .. }));
        let restored = match is_refused {
            // The machine was not reinstalled, and keeps its host key.
            true => account.provider.label(device, &device.labels).await,
            false => Ok(()),
        };
        FleetError::combine([result, restored].map(|result| result.map_err(FleetError::Provider)))
    }
}

impl AccountOrders {
    /// Whether the user-data of a new machine has failed.
    async fn has_failed(&self, device: &Device) -> bool {
        let is_new = device.state == State::Active && device.labels.keys.permanent.is_none();
        if !is_new || !self.provider.capabilities().has_user_states {
            return false;
        }
        // API-compatible providers may not list events.
        let events = self.provider.events(device).await.unwrap_or_default();
        device.labels.reported_failure(&events).is_some()
    }

    /// The public keys that may log in to a machine. A machine that belongs to no host of the inventory gets the keys of
    /// the account's first host.
    fn keys(&self, device: &Device) -> &[String] {
        let is_same = |order: &&Order| order.host == device.labels.host;
        match self.orders.iter().find(is_same).or(self.orders.first()) {
            Some(order) => &order.device.keys,
            None => &[],
        }
    }
}

/// The labels for a machine that is about to be reinstalled. Afterwards, the machine has the host
/// key from its user-data again, or reports a new host key.
async fn labels_after_reinstallation(
    account: &AccountOrders,
    device: &Device,
) -> Result<Labels, ProviderError> {
    let mut labels = device.labels.clone();
    labels.keys = labels.keys.reinstalled();
    if account.provider.capabilities().has_user_states {
        match account.provider.events(device).await {
            Ok(events) => labels.ignore_reports(&events),
            // The machine will report a new host key. Without the events, its old reports cannot be
            // marked as old, and the old key would be taken for the new key.
            Err(error) if labels.keys.one_time.is_none() => return Err(error),
            // API-compatible providers may not list events.
            Err(_) => {}
        }
    }
    Ok(labels)
}
