//! Asks all voters (the servers of the key-value store) for their state, including those that
//! `--limit` excludes. Changes nothing.

use super::status::WithoutFailures;
use super::unselected_hosts::has_service;
use super::{connect, host_reports, voter};
use crate::membership::{MemberList, VoterState, Voters, best_view};
use crate::run::{HostRun, Run, RunError};
use crate::{Reports, Service};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Voters that have no leader for this long are not just in an election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(3);

/// The current state of the voters. Waits for the end of an election.
pub(super) async fn query(run: &mut Run) -> Voters {
    connect_to_excluded_voters(run).await;
    let begin = Instant::now();
    loop {
        let query_start = Instant::now();
        let voters = query_once(run).await;
        let may_elect =
            !voters.has_leader() && voters.count(VoterState::CutOff) >= voters.majority();
        if !may_elect || query_start.duration_since(begin) > ELECTION_TIMEOUT {
            return voters;
        }
        host_reports::pause_after(query_start).await;
    }
}

async fn query_once(run: &Run) -> Voters {
    let queries = hosts(run).map(|host| async move {
        let report = match &host.failure {
            Some(failure) => Err(failure.clone()),
            None => host_reports::query_host(host, &[]).await,
        };
        (host.spec.name.clone(), report)
    });
    let reports: Reports = futures::future::join_all(queries).await.into_iter().collect();
    Voters::of(&reports, query_members(run, &reports).await.as_ref())
}

/// Asks the leader, or else a follower, which members it can reach.
async fn query_members(run: &Run, reports: &Reports) -> Option<MemberList> {
    let (name, _) = best_view(reports).filter(|(_, view)| view.leader_id != 0)?;
    let host = hosts(run).find(|host| host.spec.name == *name)?;
    serde_json::from_slice(&voter::run_command(host, "members").await.ok()?).ok()
}

/// The hosts that have a voter or should have one.
pub(super) fn hosts(run: &Run) -> impl Iterator<Item = &HostRun> {
    run.hosts.iter().filter(|host| may_vote(host)).chain(run.excluded_voters.iter().flatten())
}

/// Whether the host has a voter or should have one.
pub(super) fn may_vote(host: &HostRun) -> bool {
    host.spec.runs(Service::Quorum) || has_service(host, Service::Quorum)
}

/// Connects to the inventory's voters that are not hosts of the run, once per run.
async fn connect_to_excluded_voters(run: &mut Run) {
    if run.excluded_voters.is_some() {
        return;
    }
    let voters = run.spec.hosts_with(Service::Quorum);
    let excluded = voters.filter(|voter| run.hosts.iter().all(|host| host.spec.name != voter.name));
    let excluded = excluded.cloned().map(HostRun::new).collect();
    // `connect::inspect` works on `run.hosts`, counts them, and reports their failures.
    let (selected, count) = (std::mem::replace(&mut run.hosts, excluded), run.summary.hosts);
    let observer = Arc::clone(&run.observer);
    run.observer = Arc::new(WithoutFailures(Arc::clone(&observer)));
    connect::inspect(run).await;
    let mut excluded = std::mem::replace(&mut run.hosts, selected);
    (run.observer, run.summary.hosts) = (observer, count);
    for host in &mut excluded {
        if host.facts.cluster.as_ref().is_some_and(|found| found.name != run.spec.name) {
            host.failure = Some(RunError::Refused("it belongs to another cluster".into()));
        }
    }
    run.excluded_voters = Some(excluded);
}
