//! Changes the Raft members of the running quorum (the key-value store) to match the inventory, one
//! step at a time.

use super::voter::replace_data;
use super::{
    host_reports, remove_services, role_moves, units, unselected_hosts, voter, voter_stops,
};
use crate::health::{CompetingQuorums, competing_quorums};
use crate::membership::{
    MemberList, MemberStep, MembershipChange, NextStep, QuorumState, Stop, membership_changes,
    next_step, no_common_voter, voters_outside_inventory,
};
use crate::report::{QuorumView, quorum_views};
use crate::run::{HostRun, Run, RunError};
use crate::{Reports, RunEvent, Service};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A step that the quorum still refuses after this time has failed.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(20);
/// A voter must be absent from the member list for this long before its data is moved aside. Other
/// voters may learn of a new member a moment later.
const CONFIRM_DURATION: Duration = Duration::from_secs(3);

/// Determines the changes of the quorum's members. With `--check`, also reports them.
pub(super) async fn compare(run: &mut Run) -> Result<(), RunError> {
    if run.spec.etcd.is_some() {
        let no_quorum = QuorumState::default();
        let unselected = unselected_hosts::inspect(run, &no_quorum).await;
        remove_services::compare(run, &no_quorum);
        return role_moves::compare(run, &no_quorum, &unselected);
    }
    let reports = host_reports::query_voters(run).await;
    refuse_competing_quorums(&reports)?;
    let quorum = QuorumState::of(&reports);
    let wanted = wanted_voters(run);
    let unselected = unselected_hosts::inspect(run, &quorum).await;
    // The hosts that `--limit` selects may be new and know no members. Then use the members that
    // the excluded hosts report.
    let known_quorum = if quorum.members.is_empty() { &unselected.quorum } else { &quorum };
    if let Some(message) = no_common_voter(&wanted, known_quorum) {
        return Err(RunError::Refused(message + role_moves::remedy_for_voters(run, &wanted)));
    }
    let mut changes = membership_changes(&wanted, run.prune, &quorum);
    changes.retain(|change| {
        matches!(change, MembershipChange::RemoveVoter(_)) || run.is_reachable(change.host())
    });
    if !run.prune {
        report_leftover_voters(run, &voters_outside_inventory(&wanted, &quorum));
    }
    if run.options.check {
        changes.iter().for_each(|change| report(run, change));
    }
    for host in &mut run.hosts {
        let has_change = changes.iter().any(|change| change.host() == host.spec.name);
        host.in_membership_change =
            !changes.is_empty() && (has_change || host.spec.runs(Service::Quorum));
    }
    run.membership_changes = changes;
    remove_services::compare(run, &quorum);
    role_moves::compare(run, known_quorum, &unselected)
}

/// If several quorums have leaders, the operator has to choose one.
fn refuse_competing_quorums(reports: &Reports) -> Result<(), RunError> {
    find_competing_quorums(reports).map_or(Ok(()), |CompetingQuorums { message, .. }| {
        Err(RunError::Refused(format!(
            "{message}; nothing was changed; `mesoform status` shows the remedy"
        )))
    })
}

pub(super) fn find_competing_quorums(reports: &Reports) -> Option<CompetingQuorums> {
    let views: Vec<(&str, &QuorumView)> =
        quorum_views(reports).map(|(host, view)| (host.as_str(), view)).collect();
    competing_quorums(&views)
}

fn report_leftover_voters(run: &Run, remaining: &BTreeSet<String>) {
    if remaining.is_empty() {
        return;
    }
    let names: Vec<&str> = remaining.iter().map(String::as_str).collect();
    let message = format!(
        "still members of the quorum, but not voters in the inventory: {}; `mesoform up --prune` \
         removes them",
        names.join(", ")
    );
    run.observer.on_event(RunEvent::Notice { message });
}

fn report(run: &Run, membership_change: &MembershipChange) {
    let (host, change) = (membership_change.host().to_owned(), membership_change.to_string());
    run.observer.on_event(RunEvent::Change { host, change, diff: None });
}

/// The hosts of the voters in the inventory.
fn wanted_voters(run: &Run) -> BTreeSet<String> {
    run.spec.voters().iter().map(|host| host.name.clone()).collect()
}

/// Makes all changes of the quorum's members that are possible.
pub(super) async fn make_changes(run: &mut Run) -> Result<(), RunError> {
    let begin = Instant::now();
    let mut attempts = StepAttempts::default();
    let wanted = wanted_voters(run);
    while !run.membership_changes.is_empty() {
        let query_start = Instant::now();
        let quorum = query_members(run).await;
        // An empty list means that no voter answered, not that all changes are done.
        if !quorum.members.is_empty() {
            finish_completed_changes(run, &quorum).await?;
            if run.membership_changes.is_empty() {
                break;
            }
            match next_step(&wanted, run.prune, &quorum) {
                NextStep::Done => {
                    drop_impossible_changes(run);
                    break;
                }
                NextStep::Refuse(message) => return Err(RunError::Failed(message)),
                NextStep::Wait(names) => report_joining_voters(run, &names),
                NextStep::Do(step) => {
                    attempts.record(&step, make_step(run, &step, &quorum, &attempts).await)?
                }
            }
        }
        if begin.elapsed() > run.options.deadline {
            return Err(timeout_error(run));
        }
        host_reports::pause_after(query_start).await;
    }
    Ok(())
}

fn report_joining_voters(run: &Run, names: &BTreeSet<String>) {
    for host in names {
        let text = "the voter is catching up".to_owned();
        run.observer.on_event(RunEvent::Host { host: host.clone(), text });
    }
}

/// Drops changes that are impossible until missing voters run, and reports them.
fn drop_impossible_changes(run: &mut Run) {
    for change in std::mem::take(&mut run.membership_changes) {
        let message = format!(
            "{}: not possible yet: {change} (some voters of the inventory are missing)",
            change.host()
        );
        run.observer.on_event(RunEvent::Notice { message });
    }
}

fn timeout_error(run: &Run) -> RunError {
    let remaining: Vec<String> = run
        .membership_changes
        .iter()
        .map(|change| format!("{}: {change}", change.host()))
        .collect();
    RunError::Failed(format!(
        "the members of the quorum were not changed within {} s: {}; see `journalctl -u \
         mesoform-quorum` there, then run `mesoform up` again",
        run.options.deadline.as_secs(),
        remaining.join("; ")
    ))
}

/// Reports completed changes, and removes the services of former members.
async fn finish_completed_changes(run: &mut Run, quorum: &QuorumState) -> Result<(), RunError> {
    let (done, remaining) = std::mem::take(&mut run.membership_changes)
        .into_iter()
        .partition(|change| change.is_done(quorum));
    run.membership_changes = remaining;
    let done: Vec<MembershipChange> = done;
    for change in done {
        if let MembershipChange::RemoveVoter(host) = &change {
            remove_former_voter(run, host).await?;
        }
        report(run, &change);
    }
    Ok(())
}

/// Removes the service of a former member, or tells the operator to stop it if this run cannot
/// reach the host.
async fn remove_former_voter(run: &mut Run, name: &str) -> Result<(), RunError> {
    if run.is_reachable(name) {
        return remove_services::remove_service(run, name, Service::Quorum).await;
    }
    let message = format!(
        "{name}: its voter was removed from the quorum; its service is no longer needed and can be stopped \
         with `systemctl disable --now {}`",
        Service::Quorum.unit()
    );
    run.observer.on_event(RunEvent::Notice { message });
    Ok(())
}

/// Asks a host whose voter knows a leader which members are alive.
async fn query_members(run: &mut Run) -> QuorumState {
    let reports = host_reports::query_where(run, |host| host.spec.runs(Service::Quorum)).await;
    let state = QuorumState::of(&reports);
    let members = match host_that_knows_leader(run, &state) {
        Some(host) => {
            serde_json::from_slice(&voter::run_command(host, "members").await.unwrap_or_default())
        }
        None => Ok(MemberList::default()),
    };
    QuorumState::new(members.unwrap_or_default(), state.running)
}

fn host_that_knows_leader<'r>(run: &'r Run, quorum: &QuorumState) -> Option<&'r HostRun> {
    run.hosts.iter().find(|host| {
        let running = quorum.running.get(&host.spec.name);
        host.failure.is_none() && running.is_some_and(|running| running.has_leader)
    })
}

/// Executes one step. Returns [`StepError::Temporary`] if it should be retried.
async fn make_step(
    run: &mut Run,
    step: &MemberStep,
    quorum: &QuorumState,
    attempts: &StepAttempts,
) -> Result<(), StepError> {
    let host = step.host().to_owned();
    run.observer.on_event(RunEvent::Host { host: host.clone(), text: step.to_string() });
    let args = match step {
        MemberStep::Promote { id, .. } => format!("promote {id}"),
        MemberStep::Remove { id, .. } => format!("remove {id}"),
        MemberStep::ResetAndRejoin { .. } if attempts.is_confirmed(step) => {
            return replace_voter_data(run, &host).await.map_err(StepError::Fatal);
        }
        MemberStep::ResetAndRejoin { .. } => {
            return Err(StepError::Temporary("the quorum may still add this voter".into()));
        }
    };
    match host_that_knows_leader(run, quorum) {
        Some(host) => voter::run_command(host, &args).await.map(drop).map_err(StepError::Temporary),
        None => Err(StepError::Temporary("no voter knows a leader".into())),
    }
}

/// Moves a voter's data aside and restarts it.
async fn replace_voter_data(run: &mut Run, name: &str) -> Result<(), RunError> {
    voter_stops::check_again(run, Stop::Erase, &[name.to_owned()]).await?;
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    let no_connection = || RunError::Failed(format!("there is no connection to {name}"));
    let host = run.hosts.iter_mut().find(|h| h.spec.name == name).ok_or_else(no_connection)?;
    host.session()?.stop(vec![Service::Quorum.unit()], deadline).await?;
    replace_data(run, name, voter::RESET_DATA_COMMAND).await?;
    let host = run.hosts.iter_mut().find(|h| h.spec.name == name).ok_or_else(no_connection)?;
    let units = units::of_services(host, &[Service::Quorum]);
    units::restart(host, units, deadline, &observer).await
}

/// Why a step failed.
enum StepError {
    Temporary(String),
    Fatal(RunError),
}

/// Tracks how long the same step has been retried.
#[derive(Default)]
struct StepAttempts {
    /// The last step, and the time of its first attempt.
    last_step: Option<(MemberStep, Instant)>,
}

impl StepAttempts {
    /// The time since the first attempt.
    fn duration(&self, step: &MemberStep) -> Duration {
        let same = self.last_step.as_ref().filter(|(last, _)| last == step);
        same.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// Whether the first attempt of `step` was at least [`CONFIRM_DURATION`] ago.
    fn is_confirmed(&self, step: &MemberStep) -> bool {
        self.duration(step) >= CONFIRM_DURATION
    }

    /// Records an attempt. Returns an error if the step must not be tried again.
    fn record(&mut self, step: &MemberStep, result: Result<(), StepError>) -> Result<(), RunError> {
        if self.last_step.as_ref().is_none_or(|(last, _)| last != step) {
            self.last_step = Some((step.clone(), Instant::now()));
        }
        match result {
            Ok(()) => Ok(()),
            Err(StepError::Fatal(error)) => Err(error),
            Err(StepError::Temporary(message)) if self.duration(step) > REFUSAL_TIMEOUT => {
                Err(RunError::Failed(format!("{step}: the quorum refuses this: {message}")))
            }
            Err(StepError::Temporary(_)) => Ok(()),
        }
    }
}
