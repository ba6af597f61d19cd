use super::campaign::{should_campaign, was_removed};
use super::decide::{Step, cluster_level, next_step};
use super::{HelloResponses, PeerDiscovery};
use crate::data_dir::cluster_id;
use crate::error::{QuorumError, Result};
use crate::leadership::Leader;
use crate::levels::LevelError;
use crate::raft::{Member, Raft};
use crate::wire::{HELLO_PROTOCOL, JoinOutcome, JoinRequest};
use mesoform_backoff::Backoff;
use mesoform_notify::Notifier;
use openraft::error::{InitializeError, RaftError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;

const MIN_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_secs(1);
/// How often a voter without a leader asks whether it was removed.
const REMOVAL_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for one join request.
const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
const REMOVED_STATUS: &str =
    "was removed from the quorum; `mesoform up` adds it again if the inventory lists it as a voter";

/// Creates or joins the cluster. Afterwards, reports in the service's status if this voter is
/// removed. Returns only after an error.
///
/// # Errors
/// The storage failed.
pub async fn join_or_create_cluster(
    discovery: PeerDiscovery,
    raft: Raft,
    status: Notifier,
) -> Result<()> {
    let mut backoff = Backoff::new(MIN_BACKOFF, MAX_BACKOFF);
    restore_cluster_id(&discovery)?;
    while discovery.log.is_empty() {
        let own_info = discovery.own_info();
        let answers = discovery.query_others().await;
        check_level(&discovery, &answers)?;
        match next_step(&own_info, &answers) {
            Step::Create(ids) => create_cluster(&discovery, &raft, &ids).await?,
            Step::Join(slots) => {
                status.set_status(&format!("joining the cluster of {}", discovery.names(&slots)));
                ask_to_join(&discovery, &slots).await;
            }
            step => status.set_status(&status_text(&discovery, step)),
        }
        pause(&mut backoff, &discovery.wake).await;
    }
    wait_until_member(&discovery, &raft, &status, backoff).await?;
    report_removal(&discovery, &status).await;
    Ok(())
}

/// Reports in the service's status if this voter was removed from the cluster. The leader sends no
/// messages to a removed voter, so this voter asks the other voters. Never returns.
async fn report_removal(discovery: &PeerDiscovery, status: &Notifier) {
    loop {
        discovery.leadership.clone().wait_until_lost().await;
        let answers = discovery.query_others().await;
        if was_removed(&discovery.own_info(), &answers) {
            status.set_status(REMOVED_STATUS);
        }
        tokio::time::sleep(REMOVAL_CHECK_INTERVAL).await;
    }
}

fn status_text(discovery: &PeerDiscovery, step: Step) -> String {
    match step {
        Step::Wait(slots) => format!("waiting for voters {}", discovery.names(&slots)),
        Step::WaitForCreator(slot) => {
            format!("waiting for {} to create the cluster", discovery.names(&[slot]))
        }
        Step::DifferentSettings(slots) => format!(
            "waiting: the settings of {} list other voters; run `mesoform up` for all hosts",
            discovery.names(&slots)
        ),
        Step::DuplicateId(one, other) => format!(
            "waiting: {} have copies of the same data; empty one of the two data directories",
            discovery.names(&[one, other])
        ),
        Step::Incompatible(slots) => format!(
            "waiting: {} run versions of mesoform that do not know {}; run the same version on all \
             voters",
            discovery.names(&slots),
            discovery.directory.cluster_level().own_levels()
        ),
        Step::DataLost => {
            "waiting: the cluster exists, but no voter that answers has its data; start a voter that \
             has them, or restore a backup"
                .to_owned()
        }
        // The voter does not wait in these steps.
        Step::Create(_) | Step::Join(_) => String::new(),
    }
}

/// Creates the cluster. Its id is derived from the ids of the first voters, so that a second
/// attempt after a crash gets the same id.
async fn create_cluster(discovery: &PeerDiscovery, raft: &Raft, ids: &[(u8, u64)]) -> Result<()> {
    let voters = &discovery.settings.voters;
    let id_of =
        |slot: u8| ids.iter().find(|(voter_slot, _)| *voter_slot == slot).map(|(_, id)| *id);
    let members: BTreeMap<u64, Member> =
        voters.iter().filter_map(|voter| Some((id_of(voter.slot)?, Member::from(voter)))).collect();
    let cluster_id = cluster_id(&discovery.settings.cluster, members.keys());
    // Set the id in memory first, since Raft's first messages need it. Store it on disk only after
    // Raft is initialized, since a voter with a stored id never creates a cluster.
    discovery.directory.set_cluster_id(cluster_id);
    tracing::info!(cluster_id = format!("{cluster_id:x}"), "creating the cluster");
    match raft.initialize(members).await {
        // `NotAllowed` means that an earlier attempt has already initialized Raft.
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
            discovery.remember_cluster_id(cluster_id)
        }
        Err(error) => Err(QuorumError::Raft { cause: error.to_string() }),
    }
}

/// Computes the cluster's id again if the voter crashed between creating the cluster and storing the id.
fn restore_cluster_id(discovery: &PeerDiscovery) -> Result<()> {
    if discovery.log.is_empty() || discovery.directory.cluster_id() != 0 {
        return Ok(());
    }
    let metrics = discovery.leadership.metrics();
    let voters: BTreeSet<u64> = metrics.membership_config.membership().voter_ids().collect();
    discovery.remember_cluster_id(cluster_id(&discovery.settings.cluster, voters.iter()))
}

/// Waits until there is a leader and this voter is a member with its current address. If needed, starts an
/// election and asks to join.
async fn wait_until_member(
    discovery: &PeerDiscovery,
    raft: &Raft,
    status: &Notifier,
    mut backoff: Backoff,
) -> Result<()> {
    while !is_member_with_leader(discovery) {
        let mut answers = discovery.query_others().await;
        let foreign = discovery.remove_foreign(&mut answers);
        check_level(discovery, &answers)?;
        if was_removed(&discovery.own_info(), &answers) {
            status.set_status(REMOVED_STATUS);
            pause(&mut backoff, &discovery.wake).await;
            continue;
        }
        if discovery.leadership.current() == Leader::None {
            report_missing_leader(discovery, status, &answers, &foreign);
            elect_if_best_candidate(discovery, raft, &answers).await;
        }
        // If this voter's address has changed, the leader cannot reach it yet, and only the other
        // voters know the leader.
        let others_have_leader = answers.values().any(|answer| answer.leader != 0);
        // This voter also sends the join request to itself, since it may be the leader.
        let mut slots: Vec<u8> = answers.keys().copied().collect();
        slots.push(discovery.settings.slot);
        if (others_have_leader || discovery.leadership.current() != Leader::None)
            && !is_member_as_configured(discovery)
        {
            ask_to_join(discovery, &slots).await;
        }
        pause(&mut backoff, &discovery.wake).await;
    }
    Ok(())
}

/// Checks that this build supports the level (version of the data format, see [`crate::levels`]) of
/// the other voters' cluster. Otherwise the service must exit, since the cluster would refuse this
/// voter forever.
fn check_level(discovery: &PeerDiscovery, answers: &HelloResponses) -> Result<()> {
    if let Some(level) = cluster_level(&discovery.own_info(), answers) {
        LevelError::check(level, discovery.directory.cluster_level().own_levels())?;
    }
    Ok(())
}

fn is_member_with_leader(discovery: &PeerDiscovery) -> bool {
    discovery.leadership.current() != Leader::None && is_member_as_configured(discovery)
}

/// Whether this voter is a voting member with the name and addresses in its settings.
fn is_member_as_configured(discovery: &PeerDiscovery) -> bool {
    let own_id = discovery.own_info().node_id;
    let metrics = discovery.leadership.metrics();
    let membership = metrics.membership_config.membership();
    let own = discovery.own_voter().map(Member::from);
    membership.get_node(&own_id) == own.as_ref() && membership.voter_ids().any(|id| id == own_id)
}

/// Reports in the service's status why there is no leader. `foreign` has the slots (numbers in the
/// inventory) of the voters whose data belong to another Raft cluster.
fn report_missing_leader(
    discovery: &PeerDiscovery,
    status: &Notifier,
    answers: &HelloResponses,
    foreign: &[u8],
) {
    let unreachable: Vec<u8> = discovery
        .other_voters()
        .iter()
        .map(|voter| voter.slot)
        .filter(|slot| !answers.contains_key(slot) && !foreign.contains(slot))
        .collect();
    if !foreign.is_empty() {
        status.set_status(&format!(
            "waiting for a leader; this voter has the data of another quorum than {}; if theirs is the right \
             one, stop this unit, move the data away with `/opt/mesoform/bin/mesoform voter renew` on this \
             host, and run `mesoform up`",
            discovery.names(foreign)
        ));
    } else if unreachable.is_empty() {
        status.set_status("waiting for a leader");
    } else {
        status.set_status(&format!(
            "waiting for a leader; no answer from {}",
            discovery.names(&unreachable)
        ));
    }
}

/// Starts an election if this voter is the best candidate.
async fn elect_if_best_candidate(discovery: &PeerDiscovery, raft: &Raft, answers: &HelloResponses) {
    let metrics = discovery.leadership.metrics();
    let voters: BTreeSet<u64> = metrics.membership_config.membership().voter_ids().collect();
    if should_campaign(&discovery.own_info(), answers, &voters) {
        // This fails only if Raft has stopped, and then the service ends.
        let _ = raft.trigger().elect().await;
    }
}

/// Sends a join request to the voters in `slots`, one after the other, until the leader accepts it.
async fn ask_to_join(discovery: &PeerDiscovery, slots: &[u8]) {
    let Some(own) = discovery.own_voter() else { return };
    for voter in discovery.settings.voters.iter().filter(|voter| slots.contains(&voter.slot)) {
        let address = discovery.address(voter);
        let Ok(mut client) = discovery.connections.client_to(&address) else { continue };
        let (oldest, newest) = discovery.directory.cluster_level().own_levels().to_message();
        let request = JoinRequest {
            protocol: HELLO_PROTOCOL,
            cluster: discovery.settings.cluster.clone(),
            node_id: discovery.own_info().node_id,
            slot: own.slot.into(),
            name: own.name.clone(),
            peer: own.peer.clone(),
            client: own.client.clone(),
            forwarded: false,
            oldest,
            newest,
            cluster_id: discovery.directory.cluster_id(),
        };
        match tokio::time::timeout(JOIN_TIMEOUT, client.join(request)).await {
            Ok(Ok(response)) => match response.into_inner().outcome() {
                JoinOutcome::NotLeader => {}
                JoinOutcome::Joined | JoinOutcome::InProgress | JoinOutcome::Learner => return,
            },
            Ok(Err(status)) => {
                let error = status.message();
                tracing::warn!(voter = voter.name, error, "the request to join has failed");
                tracing::debug!(voter = voter.name, ?status, "the request to join has failed");
            }
            Err(_) => tracing::warn!(voter = voter.name, "the request to join timed out"),
        }
    }
}

/// A notification on `wake` shortens the pause to [`MIN_BACKOFF`], since it means that another voter
/// has just started and contacted this voter.
async fn pause(backoff: &mut Backoff, wake: &Notify) {
    let earliest = Instant::now() + MIN_BACKOFF;
    tokio::select! {
        () = tokio::time::sleep(backoff.next_with_jitter()) => {}
        () = wake.notified() => tokio::time::sleep_until(earliest).await,
    }
}
