use super::calls::call;
use super::offers;
use crate::core::{Effect, Input, ReservationList, View};
use crate::secrets::Secrets;
use futures::FutureExt;
use futures::future::BoxFuture;
use mesoform_backoff::Backoff;
use mesoform_coordination::Leader;
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_mesos::client::{CallSender, MAX_LISTED_CALLS, Subscription};
use mesoform_mesos::scheduler::{CallBody, Event};
use mesoform_mesos::{ClientError, ClientEvent, FrameworkId, FrameworkInfo, SchedulerClient};
use serde::Deserialize;
use std::sync::Arc;
use tokio::sync::{Notify, mpsc, watch};
use tokio_util::sync::CancellationToken;

const BACKOFF: Backoff = Backoff::from_millis(100, 500);

/// Returns the framework's description for a subscription, with its id if it has one.
pub type DescribeFramework = Box<dyn Fn(Option<FrameworkId>) -> FrameworkInfo + Send + Sync>;

/// Asks the master at `host:port` for all reservations; the error is the cause.
pub type ListReservations =
    Arc<dyn Fn(String) -> BoxFuture<'static, Result<ReservationList, String>> + Send + Sync>;

/// Maintains the subscription at the leading master while this scheduler leads.
pub struct FrameworkConnection {
    pub client: SchedulerClient,
    pub describe_framework: DescribeFramework,
    pub inputs: mpsc::Sender<Input>,
    pub view: watch::Receiver<Arc<View>>,
    pub list_reservations: ListReservations,
    pub secrets: Secrets,
    pub privacy: PrivacyRules,
    /// The leading master according to the election in the key-value store. If the master's host
    /// crashes, the subscription's TCP connection is not closed, so the scheduler also watches the
    /// election.
    pub masters: watch::Receiver<Option<Leader>>,
    pub stop: CancellationToken,
}

/// The part of a master's record in the election that is needed here.
#[derive(Deserialize)]
struct MasterRecord {
    /// The `host:port` for agents and schedulers.
    agents: String,
}

/// Sends the calls of the core (the scheduler's state machine) to the master.
struct CallQueue {
    secrets: Secrets,
    privacy: PrivacyRules,
    inputs: mpsc::Sender<Input>,
    /// Sends calls for the current subscription. Without a subscription, calls are dropped.
    caller: watch::Sender<Option<CallSender>>,
    /// Notified when a call has failed. The scheduler then subscribes again, since the master and
    /// the core may no longer have the same state.
    call_failed: Notify,
}

impl FrameworkConnection {
    /// Runs until `stop`. `calls` are the core's effects in order.
    pub async fn run(self, calls: mpsc::Receiver<Effect>) {
        let call_queue = CallQueue {
            secrets: self.secrets.clone(),
            privacy: self.privacy.clone(),
            inputs: self.inputs.clone(),
            caller: watch::Sender::default(),
            call_failed: Notify::new(),
        };
        let list_requested = Notify::new();
        let send_calls = async {
            let (mut calls, mut batch) = (calls, Vec::new());
            while calls.recv_many(&mut batch, MAX_LISTED_CALLS).await > 0 {
                let requests_list = batch.iter().any(|it| matches!(it, Effect::ListReservations));
                call_queue.send(std::mem::take(&mut batch)).await;
                // The list must show the results of the earlier operations.
                if requests_list {
                    list_requested.notify_one();
                }
            }
        };
        tokio::select! {
            () = self.stop.cancelled() => {}
            () = send_calls => {}
            () = self.keep_subscribed(&call_queue) => {}
            () = self.read_reservations(&call_queue, &list_requested) => {}
        }
    }

    /// Passes the master's list of reservations to the core whenever it is `requested`. Returns when
    /// the core has stopped.
    async fn read_reservations(&self, call_queue: &CallQueue, requested: &Notify) {
        loop {
            requested.notified().await;
            let mut caller = call_queue.caller.subscribe();
            let master =
                caller.borrow_and_update().as_ref().map(|it| it.master().authority().to_owned());
            let Some(master) = master else { continue };
            let listed = tokio::select! {
                biased;
                _ = caller.changed() => continue,
                listed = (self.list_reservations)(master) => listed,
            };
            match listed {
                Ok(list) => {
                    let Ok(()) = self.inputs.send(Input::Reservations(list)).await else { return };
                }
                // Masters of earlier versions do not have the route. The core asks again.
                Err(cause) => tracing::debug!(cause, "the master has not listed the reservations"),
            }
        }
    }

    /// Subscribes again whenever the subscription ends. Returns when the core has stopped.
    async fn keep_subscribed(&self, call_queue: &CallQueue) {
        let (mut backoff, mut failures) = (BACKOFF, 0);
        loop {
            let id = self.view.borrow().state.framework_id.clone();
            let framework = (self.describe_framework)(id.map(FrameworkId::new));
            match self.client.subscribe(framework).await {
                Ok(subscription) => {
                    if failures > 0 {
                        tracing::info!(failures, "a master accepts the subscription again");
                    }
                    (backoff, failures) = (BACKOFF, 0);
                    if self.follow(subscription, call_queue).await.is_none() {
                        return;
                    }
                }
                Err(error) if is_removed(&error) => {
                    tracing::warn!(%error, "the masters have removed this framework");
                    if self.inputs.send(Input::FrameworkRemoved).await.is_err() {
                        return;
                    }
                }
                Err(error) => {
                    if failures == 0 {
                        tracing::warn!(%error, "no master accepts the subscription; retrying");
                    }
                    failures += 1;
                }
            }
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Passes the master's events to the core until the subscription ends. Returns `None` if the core has stopped.
    async fn follow(&self, mut subscription: Subscription, call_queue: &CallQueue) -> Option<()> {
        // Discard failures of earlier subscriptions.
        let _ = call_queue.call_failed.notified().now_or_never();
        let master = subscription.caller().master().authority().to_owned();
        let other_leader = leader_changed(self.masters.clone(), &master);
        let mut other_leader = std::pin::pin!(other_leader);
        loop {
            let event = tokio::select! {
                event = subscription.next() => event,
                () = call_queue.call_failed.notified() => None,
                () = &mut other_leader => {
                    tracing::info!(master, "the leading master has changed; subscribing again");
                    None
                }
            };
            match event {
                Some(ClientEvent::Event(Event::Error(error))) => {
                    tracing::warn!(cause = error.message, "the master has ended the subscription");
                    if is_removed_framework(&error.message) {
                        self.inputs.send(Input::FrameworkRemoved).await.ok()?;
                    }
                    break;
                }
                Some(ClientEvent::Event(event)) => {
                    if let Some(input) = self.to_input(event, &subscription, call_queue) {
                        self.inputs.send(input).await.ok()?;
                    }
                }
                Some(ClientEvent::Disconnected(error)) => {
                    tracing::warn!(%error, "the subscription has ended; subscribing again");
                    break;
                }
                None => break,
            }
        }
        call_queue.caller.send_replace(None);
        self.inputs.send(Input::Disconnected).await.ok()
    }

    /// Converts an event of the master for the core. After `SUBSCRIBED`, calls use this
    /// subscription.
    fn to_input(
        &self,
        event: Event,
        subscription: &Subscription,
        call_queue: &CallQueue,
    ) -> Option<Input> {
        match event {
            Event::Subscribed(subscribed) => {
                let caller = subscription.caller().clone();
                let master = caller.master();
                let port = master.port_or_known_default().unwrap_or_default();
                let master = format!("{}:{port}", master.host_str().unwrap_or_default());
                tracing::info!(framework = %subscribed.framework_id, %master, "subscribed at the master");
                call_queue.caller.send_replace(Some(caller));
                let framework_id = subscribed.framework_id.value;
                Some(Input::Connected { framework_id, master })
            }
            Event::Offers(list) => {
                Some(Input::Offers(list.offers.into_iter().map(offers::offer).collect()))
            }
            Event::Update(update) => Some(Input::Update(offers::status_update(update.status))),
            // Without an executor, the event is about an agent that the master has removed.
            Event::Failure(failure) if failure.executor_id.is_none() => {
                Some(Input::AgentLost(failure.agent_id?.value))
            }
            // RESCIND events need no handling, since the core accepts or declines each offer
            // immediately.
            _ => None,
        }
    }
}

impl CallQueue {
    fn to_call(&self, effect: Effect) -> Option<CallBody> {
        if let Effect::Kill(task) = &effect {
            tracing::info!(task = task.task_id, "killing a task");
        }
        let mut failed = Vec::new();
        let body = call(effect, &self.secrets, &self.privacy, &mut failed);
        for update in failed {
            tracing::warn!(
                task = update.task_id,
                cause = update.message,
                "a task cannot be launched"
            );
            // A blocking send could deadlock, since the core may be blocked on sending its next call to this queue.
            if self.inputs.try_send(Input::Update(update)).is_err() {
                self.call_failed.notify_one();
            }
        }
        body
    }

    async fn send(&self, effects: Vec<Effect>) {
        let mut current_caller = self.caller.subscribe();
        let caller = current_caller.borrow_and_update().clone();
        let Some(caller) = caller else { return };
        let mut calls = effects.into_iter().filter_map(|effect| self.to_call(effect));
        let sent = tokio::select! {
            biased;
            // The subscription has ended. A call to a master that does not answer would delay the calls of the next
            // subscription, and its failure would then end that subscription.
            _ = current_caller.changed() => return,
            sent = caller.call_all(&mut calls) => sent,
        };
        if let Err(error) = sent {
            tracing::warn!(%error, "a call to the master failed; subscribing again");
            self.call_failed.notify_one();
        }
    }
}

/// Waits until a master other than `master` wins the election.
async fn leader_changed(mut masters: watch::Receiver<Option<Leader>>, master: &str) {
    let revision = |leader: &Option<Leader>| leader.as_ref().map(|leader| leader.revision);
    let Ok(first_revision) =
        masters.wait_for(Option::is_some).await.map(|leader| revision(&leader))
    else {
        return std::future::pending().await;
    };
    let is_other = |leader: &Option<Leader>| {
        let Some(leader) = leader.as_ref().filter(|leader| Some(leader.revision) != first_revision)
        else {
            return false;
        };
        // This may be a delayed notification of the election of `master` itself.
        serde_json::from_slice(&leader.value)
            .map_or(true, |leader: MasterRecord| leader.agents != master)
    };
    if masters.wait_for(is_other).await.is_err() {
        std::future::pending().await
    }
}

/// Whether the masters refuse the framework's id because they have removed the framework.
fn is_removed(error: &ClientError) -> bool {
    matches!(error, ClientError::Refused { body, .. } if is_removed_framework(body))
}

/// Whether `message` is one of the errors with which a Mesos master rejects a removed framework.
fn is_removed_framework(message: &str) -> bool {
    message.contains("Framework has been removed")
        || message.contains("Framework is marked as removed")
        || message.contains("Completed framework attempted to re-register")
}
