//! Finds the hosts that a change has made unhealthy. Older problems are left to the last phase of `up`.

use super::batches::Batch;
use super::wait_healthy::{self, Wait};
use crate::run::{HostRun, Run, RunError};
use crate::{Health, HealthProblem, Service};
use std::collections::BTreeSet;
use std::time::Duration;

/// A cluster that has no leader for this long is not just in an election.
const ELECTION_TIME: Duration = Duration::from_secs(3);
/// With `--serial`, a batch must stay healthy for this long, since a service may crash soon after its start.
const MIN_HEALTHY_TIME: Duration = Duration::from_secs(5);

/// The state of a cluster before its first change.
pub(super) struct HealthBefore {
    /// The host and the service of each problem.
    problems: BTreeSet<(Option<String>, Option<Service>)>,
}

impl HealthBefore {
    pub async fn query(run: &mut Run) -> Self {
        let mut problems = BTreeSet::new();
        let of_cluster = |_: &Run, health: &Health| {
            problems = health.problems.iter().map(|it| (it.host.clone(), it.service)).collect();
            health.problems.iter().filter(|problem| problem.host.is_none()).cloned().collect()
        };
        let wait = Wait { limit: ELECTION_TIME, hold: Duration::ZERO };
        // Problems that remain are a part of the result.
        drop(wait_healthy::poll(run, wait, |_| true, of_cluster).await);
        Self { problems }
    }

    /// Whether the cluster had its leaders, whatever the problems of single hosts.
    pub fn cluster_worked(&self) -> bool {
        self.problems.iter().all(|(host, _)| host.is_some())
    }

    /// Stops waiting for this host, which has failed.
    pub fn ignore(&mut self, host: &str) {
        let services = Service::ALL.map(Some).into_iter().chain([None]);
        self.problems.extend(services.map(|service| (Some(host.to_owned()), service)));
    }

    /// Waits until the cluster has no new problem. Otherwise the hosts with such a problem fail, if they are in the
    /// current batch or among the `earlier` ones. A problem of the whole cluster counts for the whole batch.
    pub async fn check_batch(&self, run: &mut Run, earlier: &Batch) -> Result<(), RunError> {
        let is_watched = !run.staging.serial.is_empty()
            && run.hosts.iter().any(|h| h.in_batch && h.is_upgraded());
        let hold = if is_watched { MIN_HEALTHY_TIME } else { Duration::ZERO };
        let wait = Wait { limit: run.options.deadline + hold, hold };
        // The leading master reports the agents of all other hosts.
        let is_asked = |host: &HostRun| host.in_batch || host.spec.is_central();
        let polled =
            wait_healthy::poll(run, wait, is_asked, |run, health| self.new_problems(run, health));
        let Err(health) = polled.await else { return Ok(()) };
        for host in run.hosts.iter_mut().filter(|h| h.in_batch || earlier.contains(&h.spec.name)) {
            if let Some(error) = error_for(&health, Some(&host.spec.name)) {
                host.fail(error, &*run.observer);
            }
        }
        run.check_reachable_hosts()?;
        if let Some(error) = error_for(&health, None) {
            let batch = run.hosts.iter_mut().filter(|host| host.in_batch && host.spec.is_central());
            batch.for_each(|host| host.fail(error.clone(), &*run.observer));
        }
        run.check_reachable_hosts()?;
        Err(wait_healthy::timeout_error(run, "the cluster is not healthy", &health))
    }

    fn new_problems(&self, run: &Run, health: &Health) -> Vec<HealthProblem> {
        let is_new = |problem: &&HealthProblem| {
            !self.problems.contains(&(problem.host.clone(), problem.service))
        };
        // A permanent problem of the cluster, such as a leader outside the inventory, is not the fault of a batch.
        let counts = |problem: &&HealthProblem| {
            problem.host.as_ref().map_or(!problem.permanent, |host| run.is_reachable(host))
        };
        health.problems.iter().filter(is_new).filter(counts).cloned().collect()
    }
}

/// The problems of a host, or with `None` those of the whole cluster.
fn error_for(health: &Health, host: Option<&String>) -> Option<RunError> {
    let problems = health.problems.iter().filter(|problem| problem.host.as_ref() == host);
    let lines: Vec<String> = problems.map(|it| format!("{}; {}", it.message, it.remedy)).collect();
    (!lines.is_empty()).then(|| RunError::Failed(lines.join("\n    ")))
}
