//! Restarts and removes voters (the servers of the key-value store, the quorum), if the quorum
//! keeps its majority. [`check_stop`] decides this.
//!
//! A command that stops voters calls [`check_before_changes`] first, and then stops them with the
//! functions of this module, or after [`check_again`]: the state changes during a run. Only
//! `rebuild`, which replaces the quorum, and the removal of a whole cluster stop voters without it.

use super::{host_reports, units, voter, voter_states};
use crate::membership::{MembershipChange, Refusal, Stop, Voters, check_stop};
use crate::run::{Run, RunError};
use crate::{RunEvent, Service};
use async_recursion::async_recursion as boxed;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long to wait for missing voters before a command is refused. A busy voter may answer late.
const WAIT_BEFORE_CHANGES: Duration = Duration::from_secs(5);
/// The same during a run, in which voters join and catch up.
const WAIT_DURING_CHANGES: Duration = Duration::from_secs(20);
/// How long the quorum may take to remove a member, and to elect a new leader.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// Checks that the machines of `hosts` may stop, for commands that stop them without a connection.
///
/// # Errors
/// The quorum would lose its majority.
#[boxed(?Send)]
pub async fn check_machines(run: &mut Run, stop: Stop, hosts: &[String]) -> Result<(), RunError> {
    // The run only reads the state of the voters.
    run.hosts.clear();
    check_before_changes(run, |voters| check_stop(voters, stop, hosts)).await.map(drop)
}

/// Applies `rule` to the current state of the voters, and returns this state.
pub(super) async fn check_before_changes(
    run: &mut Run,
    rule: impl Fn(&Voters) -> Result<(), Refusal>,
) -> Result<Voters, RunError> {
    match wait_until_accepted(run, WAIT_BEFORE_CHANGES, rule).await {
        (_, Err(refusal)) if !run.allows_majority_loss => {
            Err(error(run, &refusal, "nothing was changed", RunError::Refused))
        }
        (voters, _) => Ok(voters),
    }
}

/// Checks that the voters of `hosts` may stop now.
pub(super) async fn check_again(
    run: &mut Run,
    stop: Stop,
    hosts: &[String],
) -> Result<(), RunError> {
    if hosts.is_empty() {
        return Ok(());
    }
    check_during_changes(run, |voters| check_stop(voters, stop, hosts)).await.map(drop)
}

/// Returns the state of the voters, and whether `rule` has accepted it rather than the operator.
async fn check_during_changes(
    run: &mut Run,
    rule: impl Fn(&Voters) -> Result<(), Refusal>,
) -> Result<(Voters, bool), RunError> {
    let (voters, result) = wait_until_accepted(run, WAIT_DURING_CHANGES, rule).await;
    let Err(refusal) = result else { return Ok((voters, true)) };
    if !run.allows_majority_loss {
        return Err(error(run, &refusal, "the command has stopped here", RunError::Failed));
    }
    let message = format!("{refusal}; continuing because of --allow-majority-loss");
    run.observer.on_event(RunEvent::Notice { message });
    Ok((voters, false))
}

async fn wait_until_accepted(
    run: &mut Run,
    limit: Duration,
    rule: impl Fn(&Voters) -> Result<(), Refusal>,
) -> (Voters, Result<(), Refusal>) {
    if run.spec.etcd.is_some() {
        return (Voters::default(), Ok(()));
    }
    let begin = Instant::now();
    loop {
        let query_start = Instant::now();
        let voters = voter_states::query(run).await;
        let result = rule(&voters);
        let missing = result.as_ref().err().map_or(&[][..], |refusal| &refusal.missing);
        if missing.is_empty() || begin.elapsed() > limit {
            return (voters, result);
        }
        for voter in missing.iter().filter(|voter| run.is_reachable(&voter.host)) {
            let text = "waiting for the voter".to_owned();
            run.observer.on_event(RunEvent::Host { host: voter.host.clone(), text });
        }
        host_reports::pause_after(query_start).await;
    }
}

/// The error is of `kind`, unless a missing voter is on one of the run's unreachable hosts.
fn error(run: &Run, refusal: &Refusal, result: &str, kind: fn(String) -> RunError) -> RunError {
    let message = format!(
        "{refusal}; {result}; {}; --allow-majority-loss overrides this check",
        refusal.remedy()
    );
    match refusal.missing.iter().any(|voter| run.summary.unreachable.contains(&voter.host)) {
        true => RunError::Unreachable(message),
        false => kind(message),
    }
}

/// Which of the voters restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Restart {
    All,
    /// Those whose input files have changed since their start.
    Changed,
}

/// Restarts the voters of `hosts` one after the other: first those that are not alive, the leader
/// last. Ends at the first host that fails, and records the failure in that host.
///
/// # Errors
/// The next restart would lose the majority.
pub(super) async fn restart(
    run: &mut Run,
    mut hosts: Vec<String>,
    which: Restart,
) -> Result<(), RunError> {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    while !hosts.is_empty() {
        let rule = |voters: &Voters| {
            let mut order = hosts.clone();
            voters.sort_for_stops(&mut order);
            check_stop(voters, Stop::Restart, &order[..1])
        };
        let (voters, _) = check_during_changes(run, rule).await?;
        voters.sort_for_stops(&mut hosts);
        let host = voter::reachable_host(run, &hosts.remove(0))?;
        let units = units::of_services(host, &[Service::Quorum]);
        let restarted = match which {
            Restart::All => units::restart(host, units, deadline, &observer).await,
            Restart::Changed => units::start(host, units, deadline, &observer).await,
        };
        if let Err(error) = restarted {
            host.fail(error, &*observer);
            break;
        }
    }
    Ok(())
}

/// Removes the voters of `hosts` from the members of the quorum, one after the other. Their
/// services continue to run. Returns false if the quorum cannot remove them, and they may be
/// stopped nevertheless.
///
/// # Errors
/// The quorum would lose its majority, or does not remove a member in time.
pub(super) async fn remove_members(run: &mut Run, hosts: &[String]) -> Result<bool, RunError> {
    let mut hosts = hosts.to_vec();
    while !hosts.is_empty() {
        let rule = |voters: &Voters| check_stop(voters, Stop::Remove, &hosts);
        let (voters, is_safe) = check_during_changes(run, rule).await?;
        if !is_safe || !voters.has_leader() {
            return Ok(false);
        }
        voters.sort_for_stops(&mut hosts);
        remove_member(run, &hosts.remove(0), voters).await?;
    }
    Ok(true)
}

/// Ends when the remaining voters have a leader.
async fn remove_member(run: &mut Run, name: &str, mut voters: Voters) -> Result<(), RunError> {
    let Some(id) = voters.on_host(name).map(|voter| voter.id) else { return Ok(()) };
    let begin = Instant::now();
    let mut cause = "the other voters have no leader".to_owned();
    while !voters.has_leader() || voters.all.iter().any(|voter| voter.id == id) {
        if begin.elapsed() > REMOVAL_TIMEOUT {
            return Err(RunError::Failed(format!(
                "{name}: its voter could not be removed from the quorum: {cause}; its services \
                 were not stopped; see `mesoform status`, then run the command again"
            )));
        }
        let query_start = Instant::now();
        let usable = voter_states::hosts(run)
            .filter(|host| host.failure.is_none() && voters.is_alive(&host.spec.name));
        // Prefer a voter that stays, since the removed one may not learn the result.
        if let Some(host) = usable.min_by_key(|host| host.spec.name == name)
            && let Err(error) = voter::run_command(host, &format!("remove {id}")).await
        {
            cause = error;
        }
        host_reports::pause_after(query_start).await;
        voters = voter_states::query(run).await;
    }
    let (host, change) = (name.to_owned(), MembershipChange::RemoveVoter(name.to_owned()));
    run.observer.on_event(RunEvent::Change { host, change: change.to_string(), diff: None });
    Ok(())
}
