use super::apply_notifier::ApplyNotifier;
use crate::data_dir::DataDir;
use crate::error::{QuorumError, Result};
use crate::lease::SharedLeaseExpiry;
use crate::levels::ClusterLevel;
use crate::log::{AppliedWatermark, LogStore};
use crate::raft::election_timeouts;
use crate::state_machine::State;
use crate::tuning::Tuning;
use crate::watch::EventBuffer;
use mesoform_settings::QuorumSettings;
use openraft::{Config, SnapshotPolicy};
use std::sync::Arc;
use std::time::Duration;

/// Opens the state machine, and creates the event buffer that receives its changes.
pub fn open_state(
    data_dir: &DataDir,
    tuning: &Tuning,
    lease_expiry: SharedLeaseExpiry,
    cluster_level: ClusterLevel,
) -> Result<(Arc<State>, Arc<EventBuffer>)> {
    let event_buffer = Arc::new(EventBuffer::new(0));
    let listener = Arc::new(ApplyNotifier { event_buffer: event_buffer.clone(), lease_expiry });
    let state = State::open_with_level(
        &data_dir.state_path(),
        tuning.state_cache,
        listener,
        cluster_level,
    )?;
    // Fails if the file belongs to another voter or cluster.
    state.set_or_check_owner(&data_dir.owner())?;
    event_buffer.reset(state.current().revision);
    Ok((Arc::new(state), event_buffer))
}

/// Opens the log, and checks that it has all entries after the last applied one.
pub async fn open_log(data_dir: &DataDir, tuning: &Tuning, state: &State) -> Result<LogStore> {
    let path = data_dir.log_path();
    let mut log = LogStore::open(&path, tuning.log_cache)?;
    log.set_or_check_owner(&path, &data_dir.owner())?;
    log.ensure_continuity(&path, state.current().applied).await?;
    // Entries stay in the log until the state machine has applied them.
    let (progress, state_failed) = (state.progress(), state.failure_token());
    log.set_watermark(AppliedWatermark { progress, state_failed });
    // A leader sends entries to the followers while it still flushes them; see `log::early_ack`.
    log.acknowledge_early(data_dir.node_id());
    Ok(log)
}

pub fn raft_config(settings: &QuorumSettings, tuning: &Tuning) -> Result<Config> {
    let (shorter, longer) = election_timeouts(settings);
    let config = Config {
        cluster_name: settings.cluster.clone(),
        heartbeat_interval: settings.heartbeat_ms,
        election_timeout_min: shorter,
        election_timeout_max: longer,
        max_payload_entries: 256,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(tuning.entries_to_snapshot),
        max_in_snapshot_log_to_keep: tuning.entries_to_keep,
        ..Config::default()
    };
    #[cfg(test)]
    let config = crate::simulation::without_random_timeouts(config);
    config.validate().map_err(|e| QuorumError::Settings {
        what: "the settings `heartbeat_ms` and `election_timeout_ms` are invalid",
        cause: e.to_string(),
    })
}

/// The shortest TTL of a lease, computed like in etcd: a lease must not expire before an election
/// starts. After the election the new leader restarts the TTL.
pub fn min_ttl(settings: &QuorumSettings) -> Duration {
    let ticks = settings.election_timeout_ms / settings.heartbeat_ms.max(1);
    let shortest = ticks * 3 / 2 * settings.heartbeat_ms;
    Duration::from_secs(shortest.div_ceil(1000).max(1))
}

pub fn raft_error(error: impl std::fmt::Display) -> QuorumError {
    QuorumError::Raft { cause: error.to_string() }
}
