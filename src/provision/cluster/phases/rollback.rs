//! Gives hosts their previous binary and settings again, after a failed change.

use super::batch_health::HealthBefore;
use super::batches::Batch;
use super::{formats, start, units};
use crate::Service;
use crate::run::{HostRun, Run, RunError, event_reporter};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub(super) const NOTHING_RESTARTED: &str = "they replace no service that ran before";
/// A short `--timeout` may be the cause of the failure, so it must not also end the way back.
const MIN_DEADLINE: Duration = Duration::from_secs(30);

/// The state of a host that should go back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum HostResult {
    Restored,
    /// It has its previous files, but this did not help.
    Unhealthy(String),
    /// It keeps its changes, for this reason.
    Kept(String),
}

impl fmt::Display for HostResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Restored => {
                write!(f, "rolled back to the previous binary and settings, and healthy again")
            }
            Self::Unhealthy(cause) => write!(
                f,
                "rolled back to the previous binary and settings, but not healthy: {cause}"
            ),
            Self::Kept(reason) => write!(f, "the changes were not rolled back: {reason}"),
        }
    }
}

/// The failure of one host does not keep the others from going back.
pub(super) async fn roll_back(
    run: &mut Run,
    hosts: Batch,
    before: &mut HealthBefore,
) -> BTreeMap<String, HostResult> {
    let mut rollback = Rollback { remaining: hosts, results: BTreeMap::new(), before };
    rollback.leave_out_impossible(run).await;
    if !rollback.remaining.is_empty() {
        let deadline = run.options.deadline;
        run.options.deadline = deadline.max(MIN_DEADLINE);
        let done =
            run.phase("rollback", "Roll back", async |run| rollback.restore(run).await).await;
        run.options.deadline = deadline;
        let result = done.map_or_else(
            |error| HostResult::Unhealthy(first_line(&error)),
            |()| HostResult::Restored,
        );
        rollback
            .remaining
            .clone()
            .into_iter()
            .for_each(|name| rollback.finish(name, result.clone()));
    }
    rollback.results
}

struct Rollback<'a> {
    remaining: Batch,
    results: BTreeMap<String, HostResult>,
    before: &'a mut HealthBefore,
}

impl Rollback<'_> {
    async fn leave_out_impossible(&mut self, run: &mut Run) {
        run.select_batch(|name| self.remaining.contains(name));
        let mut conflicts = formats::rollback_conflicts(run).await;
        for host in run.hosts.iter().filter(|host| host.in_batch) {
            let reason = match (&host.failure, host.is_upgraded()) {
                (Some(_), _) => Some("the connection was lost".to_owned()),
                (None, false) => Some(NOTHING_RESTARTED.to_owned()),
                (None, true) if host.changes.iter().all(|change| change.kind.is_start()) => {
                    Some("an earlier run has replaced the previous files".to_owned())
                }
                (None, true) => conflicts.remove(&host.spec.name),
            };
            if let Some(reason) = reason {
                self.finish(host.spec.name.clone(), HostResult::Kept(reason));
            }
        }
    }

    /// Restarts in the order of an upgrade, and with the same protection of the quorum's majority.
    async fn restore(&mut self, run: &mut Run) -> Result<(), RunError> {
        run.select_batch(|name| self.remaining.contains(name));
        restore_files(run).await;
        self.finish_failed(run, HostResult::Kept);
        run.select_batch(|name| self.remaining.contains(name));
        start_failed_services(run).await;
        // The waves try such a service again, after they have taken back the earlier ones of its host.
        let lost = run.take_failures().into_iter().filter(|(name, _)| !run.is_reachable(name));
        lost.for_each(|(name, error)| self.finish(name, HostResult::Unhealthy(first_line(&error))));
        while !self.remaining.is_empty() {
            run.select_batch(|name| self.remaining.contains(name));
            let result = match start::start_in_waves(run).await {
                Ok(()) => self.before.check_batch(run, &Batch::new()).await,
                failed => failed,
            };
            if run.check_reachable_hosts().is_ok() {
                return result;
            }
            self.finish_failed(run, HostResult::Unhealthy);
        }
        Ok(())
    }

    fn finish_failed(&mut self, run: &mut Run, result: fn(String) -> HostResult) {
        for (name, error) in run.take_failures() {
            self.finish(name, result(first_line(&error)));
        }
    }

    fn finish(&mut self, name: String, result: HostResult) {
        self.remaining.remove(&name);
        if result != HostResult::Restored {
            self.before.ignore(&name);
        }
        self.results.insert(name, result);
    }
}

async fn restore_files(run: &mut Run) {
    let (observer, id) = (Arc::clone(&run.observer), format!("{}-rollback", run.id));
    run.for_each_host(move |host| {
        let (on_event, id) =
            (event_reporter(&host.spec.name, &observer, BTreeMap::new()), id.clone());
        Box::pin(async move {
            if host.in_batch {
                host.session()?.undo(&id, &on_event).await?;
                plan_restarts(host);
            }
            Ok(())
        })
    })
    .await;
}

/// These cannot wait for their wave: the master gives an agent 12 s before it replaces its tasks. If a voter has failed,
/// the other services need it first.
async fn start_failed_services(run: &mut Run) {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    run.for_each_host(move |host| {
        let observer = Arc::clone(&observer);
        Box::pin(async move {
            if !host.in_batch {
                return Ok(());
            }
            let mut failed: Vec<Service> = host
                .spec
                .services
                .iter()
                .copied()
                .filter(|it| units::was_active(host, *it))
                .collect();
            let states = host
                .session()?
                .unit_states(failed.iter().map(|service| service.unit()).collect())
                .await?;
            failed.retain(|service| {
                states.get(&service.unit()).is_none_or(|unit| unit.active != "active")
            });
            if failed.contains(&Service::Quorum) {
                return Ok(());
            }
            units::start(host, units::of_services(host, &failed), deadline, &observer).await
        })
    })
    .await;
}

/// Plans to restart those of the host's old units that this run has started with the new files.
fn plan_restarts(host: &mut HostRun) {
    let units = &mut host.observed.units;
    host.changes.retain(|change| host.attempted_units.contains(&change.subject));
    host.changes.retain(|change| units.get(&change.subject).is_some_and(|unit| unit.loaded));
    for name in std::mem::take(&mut host.started_units) {
        // A voter that this run has started may be needed for the majority.
        if let Some(unit) = units.get_mut(&name).filter(|unit| unit.loaded) {
            unit.active = "active".to_owned();
        }
    }
}

/// The rest, such as lines of the journal, was reported with the failure.
fn first_line(error: &RunError) -> String {
    error.to_string().lines().next().unwrap_or_default().to_owned()
}
