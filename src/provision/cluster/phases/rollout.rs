//! Changes the hosts of `up` batch by batch, and stops when too many have failed.

use super::batch_health::HealthBefore;
use super::batches::{self, Batch};
use super::rollback::{self, HostResult};
use super::{apply, blocked_ports, start};
use crate::run::{HostRun, Run, RunError};
use crate::{Service, host_list};
use std::collections::BTreeMap;

/// Applies the plans, and starts the units.
///
/// # Errors
/// A host has failed. If hosts went back or were left out, the message has the state of each one.
pub(super) async fn change_hosts(run: &mut Run) -> Result<(), RunError> {
    let batches = batches::plan(run);
    let mut rollout = Rollout::begin(run).await;
    for (index, batch) in batches.iter().enumerate() {
        batches::report(run, batch, index, batches.len());
        rollout.change_batch(run, batch.clone()).await?;
        if rollout.has_stopped {
            break;
        }
    }
    run.select_batch(|_| true);
    let Some(error) = RunError::of_hosts(rollout.failures.values()) else { return Ok(()) };
    apply::unlock(run).await;
    Err(error.map_message(|summary| rollout.describe(&summary, &batches)))
}

#[derive(Default)]
struct Rollout {
    /// `None` if nothing that runs is restarted, or if the cluster can be healthy only after the whole run.
    before: Option<HealthBefore>,
    /// Why no host can go back.
    no_rollback: Option<&'static str>,
    changed: Batch,
    failures: BTreeMap<String, RunError>,
    /// What became of the hosts that failed, and of the unfinished ones in their batch.
    results: BTreeMap<String, HostResult>,
    has_stopped: bool,
}

impl Rollout {
    async fn begin(run: &mut Run) -> Self {
        let loses_role =
            |host: &HostRun| Service::CENTRAL.iter().any(|it| host.services_to_remove.contains(it));
        if !run.membership_changes.is_empty() || run.hosts.iter().any(loses_role) {
            let no_rollback =
                Some("this run also changes which hosts are voters, masters or schedulers");
            return Self { no_rollback, ..Self::default() };
        }
        if !run.hosts.iter().any(HostRun::is_upgraded) {
            return Self::default();
        }
        let before = match batches::central_hosts_need_each_other(run) {
            true => None,
            false => Some(HealthBefore::query(run).await).filter(HealthBefore::cluster_worked),
        };
        let no_rollback = before.is_none().then_some("the cluster did not work before this run");
        Self { before, no_rollback, ..Self::default() }
    }

    /// After a failure that `--max-fail` tolerates, the rest of the batch continues where it was.
    async fn change_batch(&mut self, run: &mut Run, mut batch: Batch) -> Result<(), RunError> {
        while !batch.is_empty() && !self.has_stopped {
            run.select_batch(|name| batch.contains(name));
            let Err(error) = self.apply_and_start(run).await else {
                self.changed.append(&mut batch);
                break;
            };
            let has_failed_upgrade = run
                .hosts
                .iter()
                .any(|h| h.is_upgraded() && matches!(h.failure, Some(RunError::Failed(_))));
            if run.check_reachable_hosts().is_ok()
                || !(has_failed_upgrade || run.staging.is_requested())
            {
                return Err(error);
            }
            self.handle_failures(run, &mut batch).await;
        }
        Ok(())
    }

    async fn apply_and_start(&self, run: &mut Run) -> Result<(), RunError> {
        run.phase("apply", "Apply the plans", apply::apply).await?;
        let start = async |run: &mut Run| {
            start::start_in_waves(run).await?;
            match &self.before {
                Some(before) => before.check_batch(run, &self.changed).await,
                None => Ok(()),
            }
        };
        run.phase("start", "Start the services", async |run| blocked_ports::watch(run, start).await)
            .await
    }

    /// Takes the failed hosts back, and decides whether the run continues.
    async fn handle_failures(&mut self, run: &mut Run, batch: &mut Batch) {
        let failures = run.take_failures();
        let mut going_back: Batch = failures.keys().cloned().collect();
        batch.retain(|name| !failures.contains_key(name));
        self.changed.retain(|name| !failures.contains_key(name));
        self.failures.extend(failures);
        self.has_stopped = !run.staging.tolerates(self.failures.len(), run.hosts.len());
        if !self.has_stopped {
            self.go_back(run, std::mem::take(&mut going_back)).await;
            self.has_stopped = self.has_lost_shared_service(run);
        }
        if self.has_stopped {
            // New files that no service has started with would take effect at the next crash or reboot.
            let unfinished = run.hosts.iter().filter(|host| has_pending_starts(host));
            going_back.extend(unfinished.filter_map(|host| batch.take(&host.spec.name)));
            self.changed.append(batch);
            self.go_back(run, going_back).await;
        }
    }

    async fn go_back(&mut self, run: &mut Run, hosts: Batch) {
        let results = match self.before.as_mut() {
            Some(before) => rollback::roll_back(run, hosts, before).await,
            None => {
                let reason = self.no_rollback.unwrap_or(rollback::NOTHING_RESTARTED);
                hosts.into_iter().map(|name| (name, HostResult::Kept(reason.to_owned()))).collect()
            }
        };
        self.results.extend(results);
    }

    /// Further failures could then take the last master, scheduler or balancer, whatever `--max-fail` allows.
    fn has_lost_shared_service(&self, run: &Run) -> bool {
        let unhealthy = self.results.iter().filter(|(_, result)| **result != HostResult::Restored);
        let mut hosts = unhealthy.filter_map(|(name, _)| run.spec.host(name));
        hosts.any(|host| host.is_central() || host.runs(Service::Balancer))
    }

    fn describe(&self, summary: &str, batches: &[Batch]) -> String {
        let mut by_state = BTreeMap::<String, Vec<&str>>::new();
        for name in batches.iter().flatten() {
            let state = match self.results.get(name) {
                Some(result) if self.failures.contains_key(name) => format!("failed; {result}"),
                Some(result) => format!("interrupted; {result}"),
                None if self.changed.contains(name) => "changed".to_owned(),
                None => "not changed".to_owned(),
            };
            by_state.entry(state).or_default().push(name);
        }
        let lines =
            by_state.iter().map(|(state, hosts)| format!("\n  {}: {state}", host_list(hosts)));
        let effect =
            if self.has_stopped { "so the run has stopped" } else { "which --max-fail tolerates" };
        format!(
            "{summary}, {effect}; correct the cause, and run the same command again{}",
            lines.collect::<String>()
        )
    }
}

fn has_pending_starts(host: &HostRun) -> bool {
    host.changes
        .iter()
        .any(|change| change.kind.is_start() && !host.started_units.contains(&change.subject))
}
