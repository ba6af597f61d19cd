//! Closes the host ports of private tasks to all but the cluster. `docs/design/privacy.md` has the reasons.
//!
//! A launch says whether its task is private. The table of endpoints brings later changes (`tasks`) and the cluster's
//! `hosts`. `listeners` finds ports that tasks have not declared, and `rules` is the table for the kernel.

mod encryption;
mod guard;
mod hosts;
mod listeners;
mod metadata;
mod rules;
mod tasks;
#[cfg(test)]
mod tests;

pub use guard::Guard;

use crate::AgentError;
use crate::event::Event;
use mesoform_endpoints::{Feed, Role, Table};
use mesoform_nftables::Connection;
use mesoform_settings::{AgentSettings, PrivacySettings};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Interval of the search for new listeners, and for rules that a firewall has removed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Limits the cost of frequent changes.
const MIN_PAUSE: Duration = Duration::from_millis(200);
const LOOKUP_INTERVAL: Duration = Duration::from_secs(30);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);

/// Keeps a [`Guard`] up to date.
pub struct Updater {
    guard: Guard,
    pub feed: Option<Feed>,
    events: mpsc::Sender<Event>,
    /// `host:port` of masters and schedulers, which follow the table only if the cluster has DNS.
    central_hosts: Vec<String>,
    /// The table that the guard has got last.
    table: Option<Arc<Table>>,
    updated_at: Instant,
}

impl Updater {
    pub fn new(
        guard: Guard,
        settings: &AgentSettings,
        events: mpsc::Sender<Event>,
        shutdown: &CancellationToken,
    ) -> Result<Self, AgentError> {
        let follow = |it: &PrivacySettings| Feed::start_in_memory(&it.feed, Role::Agent, shutdown);
        let feed = settings.privacy.as_ref().map(follow).transpose();
        let feed = feed.map_err(|mesoform_endpoints::FeedError::Identity(error)| error)?;
        let schedulers = settings.privacy.iter().flat_map(|it| &it.feed.schedulers);
        let central_hosts = settings.masters.iter().chain(schedulers).cloned().collect();
        Ok(Self { guard, feed, events, central_hosts, table: None, updated_at: Instant::now() })
    }

    /// Never returns. `tasks` reports the changes of the agent's state.
    pub async fn run(mut self, mut tasks: watch::Receiver<()>) {
        let Some(mut tables) = self.feed.as_ref().map(|feed| feed.tables.clone()) else { return };
        let (guard, central_hosts) = (self.guard.clone(), self.central_hosts.clone());
        let updates = async {
            loop {
                sleep(MIN_PAUSE).await;
                tokio::select! {
                    Ok(()) = tasks.changed() => {}
                    Ok(()) = tables.changed() => {}
                    () = sleep(CHECK_INTERVAL - MIN_PAUSE) => {}
                }
                self.update().await;
            }
        };
        tokio::join!(updates, look_up(&central_hosts, &guard));
    }

    pub async fn update(&mut self) {
        let Some(feed) = &self.feed else { return };
        let guard = self.guard.clone();
        // A task that is launched from now on may be missing in the list, and must not count as ended.
        let Ok(known) = spawn_blocking(move || guard.known_tasks()).await else { return };
        let (reply, live) = oneshot::channel();
        let _ = self.events.send(Event::LiveTasks(reply)).await;
        let Ok(live) = live.await else { return };
        let (table, status) = (feed.tables.borrow().clone(), feed.status.borrow().clone());
        let old = std::mem::replace(&mut self.table, table.clone());
        let update = guard::Update {
            known,
            live,
            is_new_table: old.as_ref().map(Arc::as_ptr) != table.as_ref().map(Arc::as_ptr),
            table,
            feed_error: status.scheduler.is_none().then(|| status.error.unwrap_or_default()),
            elapsed: std::mem::replace(&mut self.updated_at, Instant::now()).elapsed(),
        };
        let guard = self.guard.clone();
        if spawn_blocking(move || guard.update(update)).await.unwrap_or(false) {
            feed.record_repair("the rules for private apps");
        }
    }
}

/// A name keeps its addresses if a lookup fails.
async fn look_up(hosts: &[String], guard: &Guard) {
    loop {
        for host in hosts {
            if let Ok(Ok(found)) = timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host(host)).await {
                let (guard, host) = (guard.clone(), host.clone());
                let addresses = found.map(|it| it.ip()).collect();
                let _ = spawn_blocking(move || guard.set_central_host(host, addresses)).await;
            }
        }
        sleep(LOOKUP_INTERVAL).await;
    }
}

/// Ends the tasks of the stopped agent, removes their rules, and tells the cluster that the agent leaves.
///
/// # Errors
/// The kernel refuses.
pub async fn tear_down(settings: AgentSettings) -> Result<(), AgentError> {
    if let Some(privacy) = &settings.privacy {
        Feed::leave(&privacy.feed, Role::Agent).await;
    }
    crate::launcher::stop_all_tasks().await;
    [rules::TABLE, metadata::TABLE, crate::services::TABLE].into_iter().try_for_each(|table| {
        let removed = Connection::open().map_or(Ok(()), |kernel| kernel.remove(table));
        removed.map_err(|error| AgentError::Filter { table, error })
    })
}
