use super::{CACHE_BYTES, open, salvage};
use crate::data_dir::{DataDir, Staging, cluster_id};
use crate::error::{QuorumError, Result};
use crate::log::LogStore;
use crate::mvcc::{Change, MvccError};
use crate::raft::{LogId, Member, Membership, SnapshotMeta};
use crate::state_machine::{ApplyListener, State};
use bytes::Bytes;
use mesoform_settings::QuorumSettings;
use openraft::CommittedLeaderId;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;

/// Added to the revision if the clock is of no use; etcd's documentation recommends this number.
const FALLBACK_BUMP: i64 = 1_000_000_000;

/// The ids and the revision of a new Raft cluster whose data are prepared, but not activated yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StagedQuorum {
    pub cluster_id: u64,
    pub node_id: u64,
    /// The new revision of the state machine.
    pub revision: i64,
    /// The keys that were deleted, since they had a lease.
    pub leased_keys: Vec<Bytes>,
}

/// Prepares new data for the voter in `settings`, which may be running. With these data the voter
/// is the only member of a new Raft cluster that has the state machine from the backup; the other
/// voters join later. [`crate::activate_staged_data`] activates the data.
///
/// The revision continues at `now`, a Unix timestamp in microseconds. Clients may have seen newer
/// revisions than the one in the backup, also from an earlier restore, and must not see them again
/// with other content. No quorum writes a million revisions per second, so the clock is ahead of
/// all of them. Everything before the new revision is compacted, so that watches end with an error and
/// start again. All leases are revoked.
///
/// # Errors
/// The backup is unusable, or the disk fails.
pub fn stage(settings: &QuorumSettings, backup: &mut impl Read, now: i64) -> Result<StagedQuorum> {
    let staging = Staging::open(&settings.data_dir)?;
    let mut backup = staging.copy_backup(backup)?;
    prepare(settings, staging, &mut backup, now)
}

/// Like [`stage`], but from the data of the voter itself, which must be stopped.
///
/// # Errors
/// The voter is running or has no usable data, or the disk fails.
pub fn stage_own_data(settings: &QuorumSettings, now: i64) -> Result<StagedQuorum> {
    let staging = Staging::open(&settings.data_dir)?;
    let mut backup = salvage(settings, &staging)?;
    prepare(settings, staging, &mut backup, now)
}

fn prepare(
    settings: &QuorumSettings,
    staging: Staging,
    backup: &mut File,
    now: i64,
) -> Result<StagedQuorum> {
    let info = open(backup)?;
    let own_voter = settings.voters.iter().find(|voter| voter.slot == settings.slot);
    let member =
        own_voter.map(Member::from).ok_or(QuorumError::NoSuchSlot { slot: settings.slot })?;
    let mut data_dir = DataDir::open(&staging.new_data(), &settings.cluster)?;
    let id = data_dir.node_id();
    let cluster_id = cluster_id(&settings.cluster, std::iter::once(&id));
    let meta = snapshot_meta(id, member);
    let bump = if now > info.revision { now.saturating_sub(info.revision) } else { FALLBACK_BUMP };
    let (revision, leased_keys) =
        create_state(&data_dir, backup, &meta, bump).map_err(|e| match e {
            CreateStateError::Voter(error) => error,
            CreateStateError::State(MvccError::Storage(cause)) => {
                staging.staging_error()(io::Error::other(cause))
            }
            CreateStateError::State(error) => QuorumError::Backup { cause: error.to_string() },
        })?;
    // Creates an empty log, since the state machine contains everything.
    LogStore::open(&data_dir.log_path(), CACHE_BYTES)?
        .set_or_check_owner(&data_dir.log_path(), &data_dir.owner())?;
    data_dir.remember_format(info.format)?;
    data_dir.mark_databases_created()?;
    data_dir.remember_cluster(cluster_id)?;
    drop(data_dir);
    staging.complete()?;
    Ok(StagedQuorum { cluster_id, node_id: id, revision, leased_keys })
}

/// Why the state machine could not be created from the backup.
enum CreateStateError {
    Voter(QuorumError),
    State(MvccError),
}

fn create_state(
    data_dir: &DataDir,
    backup: &mut File,
    meta: &SnapshotMeta,
    bump: i64,
) -> Result<(i64, Vec<Bytes>), CreateStateError> {
    let state = State::open(&data_dir.state_path(), CACHE_BYTES, Arc::new(NoListener))
        .map_err(CreateStateError::Voter)?;
    let restored = state.restore_backup(meta, backup, bump).map_err(CreateStateError::State)?;
    state.set_or_check_owner(&data_dir.owner()).map_err(CreateStateError::Voter)?;
    Ok(restored)
}

/// Describes the restored data as a snapshot up to log entry 1, although no voter has written that
/// entry. The log of the new cluster starts with entry 2.
fn snapshot_meta(id: u64, member: Member) -> SnapshotMeta {
    let log_id = LogId::new(CommittedLeaderId::new(0, 0), 1);
    let voters = vec![BTreeSet::from([id])];
    let members = openraft::Membership::new(voters, BTreeMap::from([(id, member)]));
    SnapshotMeta {
        last_log_id: Some(log_id),
        last_membership: Membership::new(Some(log_id), members),
        snapshot_id: "seed".to_owned(),
    }
}

/// Ignores all changes, for a state machine without watches.
pub(super) struct NoListener;

impl ApplyListener for NoListener {
    fn changes_applied(&self, _: Vec<Change>) {}

    fn snapshot_installed(&self, _: i64) {}
}
