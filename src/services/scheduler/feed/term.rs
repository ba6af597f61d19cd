//! Connects the API with the feed of the current leadership.

use super::balancers::Balancers;
use super::followers::Followers;
use super::hosts::Hosts;
use super::kill_gate::KillGate;
use super::publisher::Publisher;
use crate::core::{Effect, View};
use mesoform_coordination::Leader;
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_endpoints::{App, Encoded, History, POLL_TIME, Poll, Report, Table};
use mesoform_identity::{Peer, Role};
use mesoform_settings::DiscoverySettings;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

/// After a failover, a balancer may wait this long for the former leader before it reports to the new one.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// A host that has announced its shutdown should be back after this time.
const REBOOT_TIME: Duration = Duration::from_secs(300);

/// The feed of this scheduler. It answers only while the scheduler leads.
#[derive(Debug, Clone, Default)]
pub struct EndpointFeed {
    pub settings: Arc<DiscoverySettings>,
    term: watch::Sender<Option<Term>>,
    /// The boot whose end each host has announced, and when. A standby keeps them too, since it may take over.
    shutdowns: watch::Sender<BTreeMap<String, (String, Instant)>>,
}

#[derive(Debug, Clone)]
struct Term {
    /// `None` until the first table is complete.
    history: watch::Receiver<Option<History>>,
    /// False while the table comes from a backup. Followers then keep their own, which is newer.
    is_current: watch::Receiver<bool>,
    hosts: watch::Sender<Hosts>,
    followers: watch::Sender<Followers>,
    balancers: watch::Sender<Balancers>,
}

/// What the feed needs from a leader.
pub struct TermInputs {
    pub view: watch::Receiver<Arc<View>>,
    /// The election of the masters.
    pub masters: watch::Receiver<Option<Leader>>,
    /// The name of this scheduler's host, and the `host:port` of its API.
    pub scheduler: (String, String),
    pub privacy: PrivacyRules,
    /// The engine's calls to the master, which the feed passes on to `calls`.
    pub effects: mpsc::Receiver<Effect>,
    pub calls: mpsc::Sender<Effect>,
}

impl EndpointFeed {
    pub fn new(settings: DiscoverySettings) -> Self {
        Self { settings: Arc::new(settings), ..Self::default() }
    }

    /// Publishes tables and passes calls on, until `end_of_term`.
    pub async fn lead(self, inputs: TermInputs, end_of_term: CancellationToken) {
        let TermInputs { view, masters, scheduler, privacy, effects, calls } = inputs;
        let (history, tables) = watch::channel(None);
        let hosts = watch::Sender::new(Hosts::default());
        let balancers =
            watch::Sender::new(Balancers::new(&self.settings.balancers, Instant::now()));
        let gate =
            KillGate { effects, calls, tables: tables.clone(), balancers: balancers.subscribe() };
        let overlay = self.settings.overlay;
        let (current, is_current) = watch::channel(false);
        let publisher = Publisher {
            view,
            masters,
            scheduler,
            hosts: hosts.clone(),
            overlay,
            privacy,
            history,
            is_current: current,
        };
        self.term.send_replace(Some(Term {
            history: tables,
            followers: watch::Sender::default(),
            is_current,
            hosts,
            balancers,
        }));
        // Separate tasks, so that a large table does not delay the calls.
        let publishing =
            tokio::spawn(end_of_term.clone().run_until_cancelled_owned(publisher.run()));
        end_of_term.run_until_cancelled(gate.run()).await;
        let _ = publishing.await;
        self.term.send_replace(None);
    }

    /// Waits until this scheduler leads, and returns the reports of the balancers.
    pub async fn balancers(&self) -> Option<watch::Receiver<Balancers>> {
        let mut terms = self.term.subscribe();
        let term = terms.wait_for(Option::is_some).await.ok()?;
        Some(term.as_ref()?.balancers.subscribe())
    }

    /// See [`Balancers::apis`]. `None`: this scheduler does not lead.
    pub async fn balancer_apis(&self) -> Option<BTreeMap<String, Option<String>>> {
        let mut balancers = self.term.borrow().as_ref()?.balancers.subscribe();
        let have_reported = balancers.wait_for(|all| !all.is_one_expected(Instant::now()));
        drop(timeout_at(Instant::now() + FIRST_REPORT_TIMEOUT, have_reported).await);
        Some(balancers.borrow().apis(Instant::now()))
    }

    /// `None`: this scheduler does not lead.
    pub fn followers(&self) -> Option<Followers> {
        let followers = self.term.borrow().as_ref()?.followers.clone();
        followers.send_modify(|followers| followers.expire(Instant::now()));
        Some(followers.borrow().clone())
    }

    /// The boot whose end each host has announced in the last minutes.
    pub fn shutdowns(&self) -> BTreeMap<String, String> {
        self.shutdowns.send_modify(|all| all.retain(|_, (_, at)| at.elapsed() < REBOOT_TIME));
        self.shutdowns
            .borrow()
            .iter()
            .map(|(host, (boot, _))| (host.clone(), boot.clone()))
            .collect()
    }

    /// Empty until the leader has a table.
    pub fn table(&self) -> Table {
        let Some(term) = self.term.borrow().clone() else { return Table::default() };
        let history = term.history.borrow();
        history.as_ref().map(|history| Table::clone(history.table())).unwrap_or_default()
    }

    /// The apps in the current table.
    pub fn apps(&self) -> Vec<Arc<App>> {
        let Some(term) = self.term.borrow().clone() else { return Vec::new() };
        let history = term.history.borrow();
        history.iter().flat_map(|it| it.table().apps.values()).map(|it| it.app.clone()).collect()
    }

    /// Records what a follower has sent. Returns false if this scheduler does not lead.
    pub fn record(&self, follower: &Peer, report: &Report) -> bool {
        if report.is_shutting_down {
            if let Some(boot) = report.host.boot.as_deref().map(mesoform_api::monitoring::excerpt) {
                self.shutdowns.send_modify(|all| {
                    _ = all.insert(follower.host.clone(), (boot, Instant::now()))
                });
            }
            return true;
        }
        let Some(term) = self.term.borrow().clone() else { return false };
        let now = Instant::now();
        term.hosts.send_if_modified(|hosts| hosts.record(&follower.host, report, now));
        term.followers.send_modify(|followers| followers.record(follower, report, now));
        if follower.role == Role::Agent {
            term.balancers.send_if_modified(|all| all.record_agent(&follower.host, report, now));
        }
        if follower.role == Role::Balancer && !report.is_leaving {
            term.balancers.send_modify(|balancers| balancers.record(&follower.host, report, now));
        }
        true
    }

    /// Waits for a table other than the follower's, and returns the update. `None`: this
    /// scheduler has no table.
    pub async fn poll(&self, follower: &Peer, poll: &Poll) -> Option<Encoded> {
        self.record(follower, &poll.report);
        let Term { history: mut histories, mut is_current, .. } = self.term.borrow().clone()?;
        let end = Instant::now() + poll.report.poll_time();
        timeout_at(Instant::now() + POLL_TIME, is_current.wait_for(|it| *it)).await.ok()?.ok()?;
        let is_newer = |history: &Option<History>| {
            history.as_ref().is_some_and(|history| history.table().position != poll.position)
        };
        if matches!(timeout_at(end, histories.wait_for(is_newer)).await, Ok(Err(_))) {
            return None;
        }
        // A clone, so that the publisher does not wait while a snapshot is encoded.
        let history = histories.borrow().clone()?;
        Some(history.update_from(poll.position, poll.accepts_gzip))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_waits_for_the_addresses_of_balancers() {
        let hosts = ["late", "dead"].map(String::from);
        let balancers = watch::Sender::new(Balancers::new(&hosts, Instant::now()));
        let feed = EndpointFeed::default();
        feed.term.send_replace(Some(Term {
            history: watch::channel(None).1,
            is_current: watch::channel(true).1,
            hosts: watch::Sender::default(),
            followers: watch::Sender::default(),
            balancers: balancers.clone(),
        }));
        let report = Report { address: "h1".into(), api_port: Some(5057), ..Report::default() };
        let (apis, ()) = tokio::join!(feed.balancer_apis(), async {
            tokio::time::sleep(Duration::from_secs(2)).await;
            balancers.send_modify(|all| all.record("late", &report, Instant::now()));
        });
        assert_eq!(Vec::from_iter(apis.unwrap().into_values()), [None, Some("h1:5057".into())]);
    }
}
