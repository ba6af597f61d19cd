//! Orders missing machines, waits until they run, and logs in to them for the first time.

use super::account_orders::AccountOrders;
use super::creation::{Creation, Step};
use super::readiness::{self, Failure, Readiness};
use super::state_file::{self, FleetState};
use super::{Fleet, FleetMachines, report};
use crate::order::Order;
use crate::setup::SetupDocuments;
use crate::{FleetError, NewDevice, ProviderError, ProviderKind, login};
use async_recursion::async_recursion as boxed;
use futures::StreamExt as _;
use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{RunEvent, RunObserver};
use mesoform_transport::TargetOptions;
use std::collections::BTreeMap;
use std::time::Instant;

/// Maximum number of concurrent logins.
const MAX_LOGINS: usize = 32;
/// Number of events to show for a failed machine.
const SHOWN_EVENTS: usize = 5;

impl Fleet {
    /// Creates the missing machines, and waits until all are running and have addresses. `binaries`
    /// are the binaries that the operator named; they are needed for hosts that set themselves up
    /// from their user-data.
    ///
    /// # Errors
    /// A provider refuses, a machine failed, or the machines were created from another operator's
    /// folder.
    #[boxed(?Send)]
    pub async fn create(
        &self,
        found: &FleetMachines,
        binaries: &ExplicitBinaries,
        observer: &dyn RunObserver,
    ) -> Result<FleetMachines, FleetError> {
        self.check_cluster_id(found)?;
        let _lock = self.file.lock()?;
        let mut state = self.file.read()?;
        if state.id.is_empty() {
            state = FleetState { id: state_file::new_id(), ..state };
            self.file.write(&state)?;
        }
        if found.missing().is_empty() {
            self.protect(found, false, observer).await?;
        }
        // An interrupted run may have ordered machines from any of the accounts.
        let interrupted = state.time_since_interruption();
        for (index, account) in self.accounts.iter().enumerate() {
            // The record of the interrupted run must remain unchanged until the last account is checked.
            let mut settled = state.clone();
            if index + 1 == self.accounts.len() {
                settled.end_orders();
            }
            let creation = Creation::new(self.timing, interrupted);
            self.create_in_account(account, creation, binaries, &mut state, &settled, observer)
                .await?;
            if state != settled {
                state = settled;
                self.file.write(&state)?;
            }
        }
        self.wait(observer).await
    }

    /// `settled` is the state to store once the results of this account's orders are known.
    async fn create_in_account(
        &self,
        account: &AccountOrders,
        mut creation: Creation,
        binaries: &ExplicitBinaries,
        state: &mut FleetState,
        settled: &FleetState,
        observer: &dyn RunObserver,
    ) -> Result<(), FleetError> {
        let begin = Instant::now();
        let mut lost_response = None;
        // True if the previous iteration found no queued order for the missing machines, and
        // therefore lists the machines once more.
        let mut queue_was_empty = false;
        loop {
            let devices = account.devices(&self.spec.name, &state.id).await?;
            let missing = account.missing(&devices);
            let mut step = creation.next(missing.is_empty(), begin.elapsed());
            let needs_empty_queue = matches!(step, Step::Create | Step::NotListed);
            if needs_empty_queue && !std::mem::take(&mut queue_was_empty) {
                if !account.is_queued(&missing, state).await? {
                    // The order may have left the queue after the machines were listed, so list
                    // them again.
                    queue_was_empty = true;
                    continue;
                }
                step = creation.queued(begin.elapsed());
            }
            match step {
                Step::Done => return Ok(()),
                Step::Wait(pause) => {
                    let text =
                        format!("ordered, but {} does not list it yet", account.kind.service());
                    missing.iter().for_each(|order| report(observer, &order.host, text.clone()));
                    tokio::time::sleep(pause).await;
                }
                Step::NotListed => {
                    let (service, hosts) = (account.kind.service(), host_names(&missing));
                    let not_listed = FleetError::NotListed { service, hosts };
                    return Err(lost_response.map_or(not_listed, FleetError::Provider));
                }
                Step::Create => {
                    account.check_offered(&missing).await?;
                    let setup =
                        SetupDocuments::for_orders(&self.spec, &missing, binaries, observer);
                    let mut orders =
                        account.complete(&missing, &state.id, setup.await?.as_ref())?;
                    let is_inside = account.kind == ProviderKind::Hetzner
                        && self.protect(&self.find().await?, false, observer).await?;
                    orders.iter_mut().for_each(|order| order.labels.is_inside = is_inside);
                    // Record the order first, so that after an interruption the next run waits for
                    // these machines.
                    let earlier_ids = state.begin_order();
                    self.file.write(state)?;
                    let text = format!("ordered from {}", account.kind.service());
                    missing.iter().for_each(|order| report(observer, &order.host, text.clone()));
                    match self.order(account, &orders, earlier_ids, state).await {
                        Ok(()) => {
                            creation.accepted(begin.elapsed());
                            lost_response = None;
                        }
                        Err(error @ ProviderError::Lost { .. }) => {
                            let message =
                                format!("{error}; checking whether the machines were created");
                            observer.on_event(RunEvent::Notice { message });
                            creation.lost(begin.elapsed());
                            lost_response = Some(error);
                        }
                        Err(error) => {
                            self.file.write(settled)?;
                            return Err(self.with_missing_hosts(account, &state.id, error).await);
                        }
                    }
                }
            }
        }
    }

    /// Sends an order, and adds its ids to the state as soon as the provider returns them.
    async fn order(
        &self,
        account: &AccountOrders,
        devices: &[NewDevice],
        earlier_ids: Option<Vec<String>>,
        state: &mut FleetState,
    ) -> Result<(), ProviderError> {
        let mut record_ids = |ids: Vec<String>| {
            state.order_ids = earlier_ids.clone().map(|earlier| [earlier, ids].concat());
            // Without the ids, the next run recognises the order by its time.
            let _ = self.file.write(state);
        };
        let result = account.provider.create(devices, &mut record_ids).await;
        self.record_result(&result);
        result
    }

    /// Adds the hosts without a machine to the error of an order that was carried out in part.
    async fn with_missing_hosts(
        &self,
        account: &AccountOrders,
        cluster_id: &str,
        error: ProviderError,
    ) -> FleetError {
        let is_partial = matches!(error, ProviderError::NotCreated { .. });
        let error = FleetError::Provider(error);
        if !is_partial {
            return error;
        }
        let devices = account.devices(&self.spec.name, cluster_id).await;
        match devices.as_deref().map(|devices| account.missing(devices)) {
            Ok(missing) if !missing.is_empty() => error.on_host(&host_names(&missing)),
            _ => error,
        }
    }

    /// Waits until all machines are running and have addresses.
    async fn wait(&self, observer: &dyn RunObserver) -> Result<FleetMachines, FleetError> {
        let begin = Instant::now();
        let mut has_waited = false;
        loop {
            let found = self.find().await?;
            let now = jiff::Timestamp::now();
            let (mut failures, mut states) = (Vec::new(), Vec::new());
            let mut waiting = false;
            for account in &self.accounts {
                let hosts = account.orders.iter().map(|order| order.host.as_str());
                let limit = account.provider.capabilities().ready_within;
                let readiness =
                    readiness::check(hosts, &found, begin.elapsed(), limit, now, |host, text| {
                        states.push((host.to_owned(), text));
                    });
                match readiness {
                    Readiness::Ready => {}
                    Readiness::Wait => waiting = true,
                    Readiness::Failed(more) => failures.extend(more),
                }
            }
            // If all machines are running from the start, there is no progress to report.
            has_waited |= waiting;
            if has_waited {
                states.into_iter().for_each(|(host, state)| report(observer, &host, state));
            }
            if !failures.is_empty() {
                return Err(self.report_failures(&found, failures, observer).await);
            }
            if !waiting {
                return Ok(found);
            }
            tokio::time::sleep(self.timing.next_poll(begin.elapsed())).await;
        }
    }

    /// Reports each failure with the latest events of the machine.
    async fn report_failures(
        &self,
        found: &FleetMachines,
        failures: Vec<Failure>,
        observer: &dyn RunObserver,
    ) -> FleetError {
        let hosts: Vec<&str> = failures.iter().map(|failure| failure.host.as_str()).collect();
        let hosts = hosts.join(", ");
        for Failure { host, cause } in &failures {
            let events = self.events(found, host).await.unwrap_or_default();
            let last = events[events.len().saturating_sub(SHOWN_EVENTS)..].iter();
            let last: String = last.map(|event| format!("\n    {event}")).collect();
            let (host, message) = (host.clone(), format!("{cause}{last}"));
            observer.on_event(RunEvent::Failure { host, message });
        }
        FleetError::Failed(format!("these hosts have no running machine (see above): {hosts}"))
    }

    /// Gets a permanent SSH host key for each new machine: replaces the key from its user-data, or
    /// reads the key that the machine has reported. Stores the public keys in the labels. Waits
    /// until hosts with `mesoform_bootstrap=user-data` have downloaded the binary.
    ///
    /// # Errors
    /// The login to a machine failed.
    pub async fn log_in(
        &self,
        found: FleetMachines,
        connections: &BTreeMap<String, TargetOptions>,
        observer: &dyn RunObserver,
    ) -> Result<FleetMachines, FleetError> {
        let new = found.hosts().filter(|(_, _, device)| device.labels.keys.permanent.is_none());
        let new = new.filter_map(|(account, host, device)| {
            let AccountOrders { provider, orders, .. } = &self.accounts[account];
            let order = orders.iter().find(|order| order.host == host)?;
            Some((host, provider, order.sets_itself_up, device, connections.get(host)?))
        });
        let logins = new.map(|(host, provider, sets_itself_up, device, options)| async move {
            self.record_change();
            let done = login::first_login(&**provider, device, options, sets_itself_up, observer);
            done.await.map_err(|error| match error {
                FleetError::Provider(_) => error.on_host(host),
                error => error,
            })
        });
        let results: Vec<Result<(), FleetError>> =
            futures::stream::iter(logins).buffer_unordered(MAX_LOGINS).collect().await;
        FleetError::combine(results)?;
        self.find().await
    }
}

fn host_names(orders: &[&Order]) -> String {
    orders.iter().map(|order| order.host.as_str()).collect::<Vec<_>>().join(", ")
}
