//! While this scheduler leads, looks for problems each second, stores past events, makes backups, and spreads images.

mod checker;
mod down_apps;
mod facts;
mod lost_hosts;
mod spare_images;

use crate::api::{Backups, LeaderHandle, Monitoring, Role, SafeguardsFile, keep_output};
use crate::core::Command;
use crate::feed::EndpointFeed;
use crate::model::{AppId, Timestamp};
use checker::{Checker, Known};
use facts::Facts;
use mesoform_alerts::{Notifier, Observation, Outages, Past, RefusedMachines};
use mesoform_api::Route as _;
use mesoform_api::agents::JoinedAgentList;
use mesoform_api::images::ContentUsage;
use mesoform_api::monitoring::{PastEvent, Problem};
use mesoform_api::routes::ListJoinedAgents;
use mesoform_problems::name_cluster;
use mesoform_settings::SchedulerSettings;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until, timeout};

const INTERVAL: Duration = Duration::from_secs(1);
/// A large cluster is checked less often.
const PAUSE_PER_OBJECT: Duration = Duration::from_millis(2);
const AGENTS_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that services have to find a new leader.
const SEARCH_TIME: Duration = Duration::from_secs(15);
const HISTORY_INTERVAL: Duration = Duration::from_millis(250);
/// Events that wait for the quorum. Further ones are lost.
const MAX_QUEUED_EVENTS: usize = 1000;

pub struct Monitor {
    pub settings: Arc<SchedulerSettings>,
    pub shared: Arc<Monitoring>,
    pub backups: Arc<Backups>,
    pub feed: EndpointFeed,
    pub content: watch::Receiver<Option<ContentUsage>>,
}

impl Monitor {
    pub async fn run(self, mut roles: watch::Receiver<Role>) {
        loop {
            let role = roles.borrow_and_update().clone();
            let (events, queue) = mpsc::channel(MAX_QUEUED_EVENTS);
            let lead = async {
                let Role::Leading(handle) = &role else { return std::future::pending().await };
                tokio::join!(
                    self.watch(handle, events),
                    self.keep_history(handle, queue),
                    self.backups.keep_schedule(handle),
                    keep_output(&self.backups.agents, &self.shared.secrets, handle),
                    spare_images::keep(&self.backups.agents, handle)
                )
            };
            tokio::select! {
                _ = lead => {}
                changed = roles.changed() => if changed.is_err() { return },
            }
            self.shared.problems.send_replace(Default::default());
        }
    }

    async fn watch(&self, handle: &LeaderHandle, events: mpsc::Sender<PastEvent>) {
        let (shared, leading_since) = (&self.shared, Instant::now());
        let past = if self.settings.discovery.is_local {
            Past::OnDemand
        } else if handle.view().is_restoring {
            Past::Restored
        } else {
            Past::Watched
        };
        let (mut notifier, mut outages) = loop {
            let notifier = Notifier::load(shared.sender.clone(), &shared.history.0);
            match tokio::try_join!(notifier, Outages::load(&shared.history.0, past)) {
                Ok(loaded) => break loaded,
                Err(_) => sleep(INTERVAL).await,
            }
        };
        let root = mesoform_identity::inspect_ca_file(&self.settings.pki.ca).ok();
        let (root_ends, mut checker) =
            (root.map(|ca| ca.not_after.into()), Checker::new(notifier.open(), Timestamp::now()));
        let mut refused = RefusedMachines::default();
        loop {
            let began = Instant::now();
            SafeguardsFile(self.settings.safeguards_file()).store(handle).await;
            let (facts, read) = tokio::join!(
                self.facts(handle, leading_since.elapsed() > SEARCH_TIME, root_ends),
                timeout(INTERVAL, RefusedMachines::read(&shared.history.0))
            );
            if let Ok(Ok(read)) = read {
                refused = read;
            }
            let of_joining = refused.problem(facts.now);
            adopt_containers(handle, &facts).await;
            let state = &facts.view.state;
            let objects = facts.agents.len() + state.apps.len() + state.jobs.all().count();
            let retired = notifier.retired_hosts();
            retired.extend(shared.forgotten_hosts.send_replace(Default::default()));
            retired.extend(self.deleted_machines(&facts, retired).await);
            facts.update_retired(retired);

            let (monitoring, backups) = (shared.clone(), self.backups.clone());
            let check = move || {
                let observation = observe(
                    &facts,
                    of_joining,
                    &monitoring,
                    &backups,
                    &mut notifier,
                    &mut outages,
                    &mut checker,
                );
                (observation, notifier, outages, checker)
            };
            let Ok(checked) = spawn_blocking(check).await else { return };
            let observation;
            (observation, notifier, outages, checker) = checked;
            shared.replaced.send_replace(observation.verdict.replaced.clone());
            notifier.update(observation).into_iter().for_each(|event| drop(events.try_send(event)));
            // Before the write, so that the list has each problem that a receiver has heard of.
            shared.problems.send_replace(notifier.list());
            tokio::join!(notifier.save(), outages.save());
            sleep_until(began + INTERVAL.max(PAUSE_PER_OBJECT * objects as u32)).await;
        }
    }

    /// The silent hosts that have joined by themselves and hold no volume. Their group deletes them without a word.
    async fn deleted_machines(&self, facts: &Facts, retired: &BTreeSet<String>) -> Vec<String> {
        let answering = facts.answering_hosts();
        let is_silent =
            |host: &String| !answering.contains(host.as_str()) && !retired.contains(host);
        if !facts.agents.iter().any(|agent| is_silent(&agent.host)) {
            return Vec::new();
        }
        let list = self.shared.gateway.ask_master::<JoinedAgentList>(ListJoinedAgents::PATH);
        let Ok(Ok(JoinedAgentList { agents })) = timeout(INTERVAL, list).await else {
            return Vec::new();
        };
        agents
            .into_iter()
            .filter(|it| !it.is_expected)
            .map(|it| it.host)
            .filter(is_silent)
            .collect()
    }

    async fn facts(
        &self,
        handle: &LeaderHandle,
        has_waited: bool,
        root_ends: Option<Timestamp>,
    ) -> Facts {
        let gateway = &self.shared.gateway;
        let (health, agents) = tokio::join!(
            gateway.health_of_services(),
            timeout(AGENTS_TIMEOUT, gateway.agents().all())
        );
        Facts {
            settings: self.settings.clone(),
            view: handle.view(),
            refusal: handle.read_only_reason.clone(),
            health,
            agents: agents.ok().and_then(Result::ok).unwrap_or_default(),
            followers: self.feed.followers().unwrap_or_default(),
            table: self.feed.table(),
            shutdowns: self.feed.shutdowns(),
            has_waited,
            content: self.content.borrow().clone(),
            root_ends,
            now: Timestamp::now(),
        }
    }

    async fn keep_history(
        &self,
        handle: &LeaderHandle,
        mut of_problems: mpsc::Receiver<PastEvent>,
    ) {
        // A leader that cannot write keeps the view of its engine, whose events were read.
        let mut next =
            handle.read_only_reason.as_ref().map_or(0, |_| handle.view().history.next_number());
        let mut queue = Vec::new();
        loop {
            sleep(HISTORY_INTERVAL).await;
            let view = handle.view();
            let new = view.history.since(std::mem::replace(&mut next, view.history.next_number()));
            let new = Vec::from_iter(new.map(|(_, event)| PastEvent::clone(event)));
            self.shared.failures.send_modify(|counts| {
                let apps = new
                    .iter()
                    .filter(|event| event.kind == "failure")
                    .flat_map(|event| &event.apps);
                apps.flat_map(|app| AppId::parse(app))
                    .for_each(|app| *counts.entry(app).or_default() += 1);
                counts.retain(|app, _| view.state.apps.contains_key(app));
            });
            queue.extend(new.into_iter().chain(std::iter::from_fn(|| of_problems.try_recv().ok())));
            queue.truncate(MAX_QUEUED_EVENTS);
            if !queue.is_empty() && self.shared.history.append(&mut queue).await.is_err() {
                sleep(INTERVAL).await;
            }
        }
    }
}

/// Agents repeat their containers until the table has their names.
async fn adopt_containers(handle: &LeaderHandle, facts: &Facts) {
    let reported = facts.followers.iter().flat_map(|(.., follower)| follower.containers.clone());
    let containers = Vec::from_iter(reported);
    if !containers.is_empty() {
        let _ = handle.execute_from(Default::default(), Command::AdoptContainers(containers)).await;
    }
}

/// Reads files, and takes a while in a large cluster.
fn observe(
    facts: &Facts,
    of_joining: Option<Problem>,
    shared: &Monitoring,
    backups: &Backups,
    notifier: &mut Notifier,
    outages: &mut Outages,
    checker: &mut Checker,
) -> Observation {
    let (mut receivers, mut findings) = shared.receivers(&facts.view);
    findings.extend(notifier.findings());
    findings.extend(of_joining);
    if facts.view.state.is_rehearsal() {
        // The heartbeats of a copy would hide the failure of the original.
        receivers.clear();
    } else {
        // The notice of a rehearsal would reach the receivers when it ends.
        findings.extend(backups.problems(&facts.view.state));
    }
    let named = checker::named_by(notifier.unresolved());
    let known =
        Known { retired: notifier.retired_hosts(), named: &named, outages: &mut outages.watch };
    let (mut verdict, quiet) = checker.check(facts, findings, &shared.secrets, known);
    let inventory =
        facts.settings.inventory_file().and_then(|file| std::fs::read_to_string(file).ok());
    let inventories =
        Vec::from_iter(inventory.iter().flat_map(|text| text.lines()).map(str::to_owned));
    for problem in &mut verdict.problems {
        problem.cure = name_cluster(&problem.cure, &inventories);
    }
    Observation { verdict, quiet, receivers }
}
