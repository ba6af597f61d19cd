//! Rolling restart of a service.

use super::Confirm;
use super::voter_stops::{self, Restart};
use super::{apply, connect, preflight, units, voter_data, wait_healthy};
use crate::health::AllVoterDataLost;
use crate::membership::{VoterState, Voters, check_rolling_restart};
use crate::report::View;
use crate::run::{HostRun, Run, RunError, RunSummary};
use crate::{Reports, RunEvent, Service};
use async_recursion::async_recursion as boxed;
use std::sync::Arc;

/// Restarts `service` on the run's hosts. Stopped instances start first, all at once, so that the
/// quorum (the key-value store) regains a lost majority. The running instances then restart one
/// after the other, the leader last. Voters restart only while the others are a majority.
/// Returns when there is a leader and the agents are registered again. If all voters have lost
/// their data, `confirm` is asked before they form a new, empty quorum.
///
/// # Errors
/// `confirm` refuses; the restart of a voter would lose the majority; a host fails or its service
/// is not ready in time, in which case the remaining hosts are not restarted; or the cluster is not
/// as healthy as before in time.
#[boxed(?Send)]
pub async fn restart(
    run: &mut Run,
    service: Service,
    confirm: &dyn Confirm<AllVoterDataLost>,
) -> Result<RunSummary, RunError> {
    if service == Service::Quorum {
        run.spec.require_bundled_quorum(
            "restart its members on their own hosts, for example with `systemctl restart etcd`",
        )?;
    }
    run.hosts.retain(|host| host.spec.runs(service));
    if run.hosts.is_empty() {
        return Err(RunError::Refused(format!(
            "the {service} is not installed on any of these hosts"
        )));
    }
    run.phase("connect", "Connect and inspect", connect::inspect_all_for_restart).await?;
    preflight::refuse_other_clusters(run).await?;
    if service == Service::Quorum
        && let Some(lost) = voter_data::find_lost_quorum(run).await?
        && !confirm.ask(&lost).await
    {
        return Err(RunError::Refused(format!("{lost}; nothing was started")));
    }
    let repairs_voters = service == Service::Quorum && check_voters(run).await?;
    let (baseline, reports) = wait_healthy::record_baseline(run, service).await;
    let leader = leading_host(&reports, service);
    run.phase("lock", "Lock the hosts", open_and_lock).await?;
    run.phase("start", "Start stopped services", async |run: &mut Run| {
        start_stopped(run, service).await
    })
    .await?;
    run.phase("restart", "Restart one after the other", async |run: &mut Run| match service {
        Service::Quorum => restart_voters(run, repairs_voters).await,
        _ => restart_one_by_one(run, service, leader.as_deref()).await,
    })
    .await?;
    run.phase("verify", "Wait until the cluster has recovered", async |run: &mut Run| {
        wait_healthy::wait_until_as_before(run, &baseline).await
    })
    .await?;
    apply::unlock(run).await;
    run.end()
}

/// Opens sessions with all hosts, and locks them.
pub(super) async fn open_and_lock(run: &mut Run) -> Result<(), RunError> {
    let observer = Arc::clone(&run.observer);
    run.for_each_host(move |host| {
        let observer = Arc::clone(&observer);
        Box::pin(async move { apply::open_session(host, observer).await })
    })
    .await;
    run.check_reachable_hosts()?;
    apply::lock(run).await
}

async fn start_stopped(run: &mut Run, service: Service) -> Result<(), RunError> {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    run.for_each_host(move |host| {
        let observer = Arc::clone(&observer);
        Box::pin(async move {
            if units::was_active(host, service) {
                return Ok(());
            }
            let units = units::of_services(host, &[service]);
            units::start(host, units, deadline, &observer).await
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Refuses a restart that would lose the majority, or cannot regain it. Returns whether some of the
/// run's voters are not alive. These always restart, which may make it safe to restart the others.
async fn check_voters(run: &mut Run) -> Result<bool, RunError> {
    let reachable = run.hosts.iter().filter(|host| host.failure.is_none());
    let hosts: Vec<String> = reachable.map(|host| host.spec.name.clone()).collect();
    let repairs = |voters: &Voters| hosts.iter().any(|host| !voters.is_alive(host));
    let rule = |voters: &Voters| match repairs(voters) {
        true => Ok(()),
        false => check_rolling_restart(voters, &hosts),
    };
    let voters = voter_stops::check_before_changes(run, rule).await?;
    let all_answer = voters.count(VoterState::NotAnswering) == 0;
    let is_useless = !voters.has_leader() && voters.is_majority_unreachable() && all_answer;
    if is_useless && !run.allows_majority_loss {
        return Err(RunError::Unreachable(
            "a restart cannot restore consensus, since most voters cannot be reached; nothing was \
             changed; `mesoform status` shows the remedy"
                .into(),
        ));
    }
    Ok(repairs(&voters))
}

async fn restart_voters(run: &mut Run, repairs_voters: bool) -> Result<(), RunError> {
    let has_run = |h: &&HostRun| h.failure.is_none() && units::was_active(h, Service::Quorum);
    let running = run.hosts.iter().filter(has_run).map(|host| host.spec.name.clone()).collect();
    match voter_stops::restart(run, running, Restart::All).await {
        // The run has restored the majority, and still has to wait for the other services.
        Err(RunError::Unreachable(reason)) if repairs_voters => {
            let message = format!("the healthy voters were not restarted: {reason}");
            run.observer.on_event(RunEvent::Notice { message });
        }
        result => result?,
    }
    run.check_reachable_hosts()
}

async fn restart_one_by_one(
    run: &mut Run,
    service: Service,
    leader: Option<&str>,
) -> Result<(), RunError> {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    let mut order: Vec<&mut HostRun> = run
        .hosts
        .iter_mut()
        .filter(|host| host.failure.is_none() && units::was_active(host, service))
        .collect();
    order.sort_by_key(|host| Some(host.spec.name.as_str()) == leader);
    for host in order {
        let units = units::of_services(host, &[service]);
        if let Err(error) = units::restart(host, units, deadline, &observer).await {
            host.fail(error, &*observer);
            break;
        }
    }
    run.check_reachable_hosts()
}

/// The host with the leading master or scheduler, if it is known.
fn leading_host(reports: &Reports, service: Service) -> Option<String> {
    let mut views = reports.iter().filter_map(|(host, report)| {
        Some((host, report.as_ref().ok()?.services.get(&service)?.view.as_ref()?))
    });
    let leads = |view: &View| match view {
        View::Master(view) => view.leading,
        View::Scheduler(view) => view.leading,
        View::Quorum(_) | View::Agent(_) | View::Follower(_) | View::Overlay => false,
    };
    views.find(|(_, view)| leads(view)).map(|(host, _)| host.clone())
}
