//! Waits until a cluster is healthy, or as healthy as before a restart.

use super::host_reports;
use crate::health::HealthBaseline;
use crate::run::{HostRun, Run, RunError};
use crate::{Health, HealthProblem, Reports, RunEvent, Service};
use std::time::{Duration, Instant};

/// If only permanent problems are left for this long, the run fails before its deadline. Shortly
/// after a change, a problem may look permanent and still disappear.
const PERMANENT_AFTER: Duration = Duration::from_secs(10);

/// Waits until the key-value store, the masters and the schedulers have leaders, the scheduler is
/// connected, and all agents are registered.
pub(super) async fn wait_until_healthy(run: &mut Run) -> Result<(), RunError> {
    let problems = |run: &Run, health: &Health| {
        let is_on_run_hosts = |problem: &&HealthProblem| {
            problem.host.as_ref().is_none_or(|host| {
                let is_in_run = run.hosts.iter().any(|h| h.spec.name == *host);
                is_in_run && !run.summary.unreachable.contains(host)
            })
        };
        health.problems.iter().filter(is_on_run_hosts).cloned().collect()
    };
    wait(run, "the cluster is not healthy", problems).await
}

/// Records the state of the cluster before `service` is restarted on the run's hosts.
pub(super) async fn record_baseline(run: &Run, service: Service) -> (HealthBaseline, Reports) {
    let reports = host_reports::query_all(run).await;
    let reachable = run.hosts.iter().filter(|host| host.failure.is_none());
    let hosts = reachable.map(|host| host.spec.name.clone()).collect();
    (HealthBaseline::new(service, hosts, &evaluate(run, &reports)), reports)
}

/// Waits until the restarted service and the services that depend on it are as healthy as before: a
/// new leader was elected, and the agents are registered again.
pub(super) async fn wait_until_as_before(
    run: &mut Run,
    before: &HealthBaseline,
) -> Result<(), RunError> {
    wait(run, "the cluster is not as healthy as before the restart", |_, health| {
        before.awaited_problems(health)
    })
    .await
}

/// Waits until `awaited` returns no problems. The error after a timeout starts with `summary`.
async fn wait(
    run: &mut Run,
    summary: &str,
    awaited: impl Fn(&Run, &Health) -> Vec<HealthProblem>,
) -> Result<(), RunError> {
    let wait = Wait { limit: run.options.deadline, hold: Duration::ZERO };
    poll(run, wait, |_| true, awaited).await.map_err(|health| timeout_error(run, summary, &health))
}

/// How long [`poll`] waits.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wait {
    pub limit: Duration,
    /// For how long there must be no problem.
    pub hold: Duration,
}

/// Queries the hosts that `is_asked` selects until `awaited` returns no problems. Stores each result in the run's
/// summary.
///
/// # Errors
/// The last state of the cluster, with only the awaited problems.
pub(super) async fn poll(
    run: &mut Run,
    wait: Wait,
    is_asked: impl Fn(&HostRun) -> bool,
    mut awaited: impl FnMut(&Run, &Health) -> Vec<HealthProblem>,
) -> Result<(), Box<Health>> {
    let begin = Instant::now();
    // The last times at which there was any problem, and one that waiting may solve.
    let (mut last_problem, mut last_temporary_problem) = (begin, begin);
    loop {
        let query_start = Instant::now();
        let health = evaluate(run, &host_reports::query_where(run, &is_asked).await);
        let health = Health { problems: awaited(run, &health), ..health };
        run.summary.health = Some(health.clone());
        if health.is_healthy() && query_start >= last_problem + wait.hold {
            return Ok(());
        }
        if !health.is_healthy() {
            last_problem = Instant::now();
            if health.problems.iter().any(|problem| !problem.permanent) {
                last_temporary_problem = last_problem;
            }
            if last_temporary_problem.elapsed() > PERMANENT_AFTER || begin.elapsed() > wait.limit {
                return Err(Box::new(health));
            }
        }
        for problem in &health.problems {
            let host = problem.host.clone().unwrap_or_else(|| "cluster".into());
            run.observer.on_event(RunEvent::Host { host, text: problem.message.clone() });
        }
        host_reports::pause_after(query_start).await;
    }
}

fn evaluate(run: &Run, reports: &Reports) -> Health {
    let (operator_certs, now) = (run.operator_dir.certificates(), jiff::Timestamp::now());
    Health::of(&run.spec, reports).with_certificates(reports, &operator_certs, now)
}

pub(super) fn timeout_error(run: &Run, summary: &str, health: &Health) -> RunError {
    for problem in &health.problems {
        let host = problem.host.clone().unwrap_or_else(|| "cluster".into());
        let message = format!("{}; {}", problem.message, problem.remedy);
        run.observer.on_event(RunEvent::Failure { host, message });
    }
    if health.problems.iter().all(|problem| problem.permanent) {
        return RunError::Failed(format!("{summary}, and waiting does not help (see above)"));
    }
    let seconds = run.options.deadline.as_secs();
    RunError::Failed(format!(
        "{summary} after {seconds} s (see above); --timeout changes this limit"
    ))
}
