//! Starts a new quorum (a Raft cluster of the key-value store) from the data of one voter, for
//! restores and `--force-new-cluster`.
//!
//! A run may be interrupted at any point: first the new data is prepared beside the current data,
//! then the other voters move their data aside, then the first voter switches to the new data. So
//! the old and the new quorum never both have a majority, and the same command continues after an
//! interruption.

use super::accept::write_trusted_quorum;
use super::voter::{self, reachable_host, replace_data};
use super::voter_data::has_reachable_voter;
use super::{membership, units};
use crate::membership::MembershipChange;
use crate::run::{HostRun, Run, RunError};
use crate::{RunEvent, Service};
use serde::Deserialize;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait for voters that are started again with their old data.
const RESUME_TIMEOUT: Duration = Duration::from_secs(10);

/// Output of `mesoform voter stage`, which prepares the data.
#[derive(Debug, Clone, Deserialize)]
struct NewQuorum {
    cluster_id: u64,
    revision: i64,
    /// The number of keys of other clients than mesoform that were deleted with their leases.
    #[serde(default)]
    leased_keys: usize,
    /// Some of these keys.
    #[serde(default)]
    leased_examples: Vec<String>,
}

impl NewQuorum {
    fn lease_notice(&self) -> Option<String> {
        let more = if self.leased_keys > self.leased_examples.len() { ", …" } else { "" };
        (self.leased_keys > 0).then(|| {
            format!(
                "all leases have ended, so their keys are deleted ({}: {}{more}); the clients \
                 that own them must write them again",
                self.leased_keys,
                self.leased_examples.join(", ")
            )
        })
    }
}

/// Source of the new quorum's data.
pub(super) enum Source<'f> {
    Backup(&'f Path),
    /// The data of the voter itself.
    VoterData,
}

/// Stops all voters, creates a new quorum with `host` as its only member, and lets the other voters
/// and the agents join it. With `overwrite`, existing data is moved aside; without `overwrite`, no
/// voter may have data.
pub(super) async fn start_new_quorum(
    run: &mut Run,
    host: &str,
    source: Source<'_>,
    overwrite: bool,
) -> Result<(), RunError> {
    let new_quorum = prepare(run, host, source).await?;
    switch_to_new_quorum(run, host, &new_quorum, overwrite).await.map_err(|error| {
        error.with_suffix(
            "; some voters are stopped, but no data is lost: the old data is in its place or was \
             moved aside; run the same command again to continue (for a restore, with \
             --overwrite)",
        )
    })
}

/// Prepares the new data and stops all voters. If this fails, the voters continue as before.
async fn prepare(run: &mut Run, host: &str, source: Source<'_>) -> Result<NewQuorum, RunError> {
    let prepared = match source {
        Source::Backup(file) => {
            // The copy is slow, so the voters are stopped only after it has succeeded.
            let file = tokio::fs::File::open(file)
                .await
                .map_err(|e| RunError::Failed(format!("cannot read {}: {e}", file.display())))?;
            let new_quorum = stage(run, host, "stage", Some(file)).await?;
            stop_voters(run).await.map(|()| new_quorum)
        }
        Source::VoterData => match stop_voters(run).await {
            Ok(()) => stage(run, host, "stage --own", None).await,
            Err(error) => Err(error),
        },
    };
    if prepared.is_err() {
        restart_old_voters(run).await;
    }
    prepared
}

/// Lets a host prepare the data of the new quorum, beside the current data.
async fn stage(
    run: &mut Run,
    name: &str,
    args: &str,
    file: Option<tokio::fs::File>,
) -> Result<NewQuorum, RunError> {
    let output = voter::run_with_input(reachable_host(run, name)?, args, file).await?;
    serde_json::from_slice(&output).map_err(|e| {
        RunError::Failed(format!("{name}: the answer of `mesoform voter` is not valid: {e}"))
    })
}

/// Moves the data of the other voters aside, then starts the new quorum on `host`.
async fn switch_to_new_quorum(
    run: &mut Run,
    host: &str,
    new_quorum: &NewQuorum,
    overwrite: bool,
) -> Result<(), RunError> {
    let others: Vec<String> = voters(run).filter(|other| other != host).collect();
    if overwrite {
        for other in &others {
            replace_data(run, other, voter::RESET_DATA_COMMAND).await?;
        }
    }
    replace_data(run, host, if overwrite { "begin --overwrite" } else { "begin" }).await?;
    let message = format!(
        "the quorum {:x} starts on {host} at revision {}",
        new_quorum.cluster_id, new_quorum.revision
    );
    run.observer.on_event(RunEvent::Notice { message });
    if let Some(message) = new_quorum.lease_notice() {
        run.observer.on_event(RunEvent::Notice { message });
    }
    start_voter(run, host).await?;
    trust_quorum_on_agents(run, new_quorum.cluster_id).await?;
    for other in &others {
        start_voter(run, other).await?;
    }
    run.membership_changes = others.into_iter().map(MembershipChange::AddVoter).collect();
    membership::make_changes(run).await
}

/// The connected voters.
fn voters(run: &Run) -> impl Iterator<Item = String> {
    run.hosts.iter().filter(|host| has_reachable_voter(host)).map(|host| host.spec.name.clone())
}

async fn stop_voters(run: &mut Run) -> Result<(), RunError> {
    let deadline = run.options.deadline;
    run.for_each_host(move |host| {
        Box::pin(async move {
            if host.spec.runs(Service::Quorum) {
                host.session()?.stop(vec![Service::Quorum.unit()], deadline).await?;
            }
            Ok(())
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// Starts the voters that ran before this run, with their old data.
async fn restart_old_voters(run: &mut Run) {
    let unit = Service::Quorum.unit();
    let ran_before =
        |host: &HostRun| host.observed.units.get(&unit).is_some_and(|unit| unit.is_up());
    // Voters that still run are not restarted.
    let restart = false;
    let voters = run.hosts.iter_mut().filter(|host| has_reachable_voter(host) && ran_before(host));
    let started = voters.map(|host| async move {
        let (name, units) = (host.spec.name.clone(), units::of_services(host, &[Service::Quorum]));
        let result = match host.session() {
            Ok(session) => session
                .start(units, restart, RESUME_TIMEOUT, &|_| ())
                .await
                .map(drop)
                .map_err(RunError::from),
            Err(error) => Err(error),
        };
        (name, result)
    });
    let started = futures::future::join_all(started).await;
    for message in restart_messages(&started) {
        run.observer.on_event(RunEvent::Notice { message });
    }
}

/// Lists the voters that were restarted with their old data, and why the rest were not. A timeout
/// causes only a notice, not an error, since the quorum may have had no leader even before this
/// run.
fn restart_messages(started: &[(String, Result<(), RunError>)]) -> Vec<String> {
    let restarted = started.iter().filter(|(_, result)| result.is_ok());
    let restarted: Vec<&str> = restarted.map(|(host, _)| host.as_str()).collect();
    let restarted = (!restarted.is_empty()).then(|| {
        format!("these voters were restarted with their old data: {}", restarted.join(", "))
    });
    let others = started.iter().filter_map(|(host, result)| {
        let error = result.as_ref().err()?.to_string();
        // Keep only the first line of the error. The other lines quote the unit's journal.
        let cause = error.lines().next().unwrap_or_default();
        Some(format!("{host}: its voter did not become ready with its old data: {cause}"))
    });
    restarted.into_iter().chain(others).collect()
}

async fn start_voter(run: &mut Run, name: &str) -> Result<(), RunError> {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    let host = reachable_host(run, name)?;
    let units = units::of_services(host, &[Service::Quorum]);
    let started = units::start(host, units, deadline, &observer).await;
    // The voter runs with its new files, so the rest of a restore need not restart it.
    host.changes.retain(|c| !(c.kind.is_start() && c.subject == Service::Quorum.unit()));
    started.map_err(|error| error.on_host(name))
}

/// Agents accept messages from the masters of one quorum only, so tell them about the new one.
async fn trust_quorum_on_agents(run: &mut Run, cluster_id: u64) -> Result<(), RunError> {
    let agents = run.hosts.iter().filter(|h| h.failure.is_none() && h.spec.runs(Service::Agent));
    let agents = agents.map(|host| host.spec.name.clone()).collect();
    write_trusted_quorum(run, &format!("{cluster_id:x}"), agents).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_started_voters_are_reported_as_restarted() {
        let failed = || Err(RunError::Failed("quorum.service: it failed\n    last line".into()));
        let messages = |results: [Result<(), RunError>; 3]| {
            let hosts = ["h1", "h2", "h3"].map(str::to_owned);
            restart_messages(&hosts.into_iter().zip(results).collect::<Vec<_>>())
        };
        let not_ready = |host: &str| {
            format!(
                "{host}: its voter did not become ready with its old data: quorum.service: it failed"
            )
        };
        let restarted = "these voters were restarted with their old data: h1, h3";
        assert_eq!(messages([Ok(()), failed(), Ok(())]), [restarted.to_owned(), not_ready("h2")]);
        assert_eq!(messages([failed(), failed(), failed()]), ["h1", "h2", "h3"].map(not_ready));
        assert_eq!(restart_messages(&[]), [""; 0]);
    }
}
