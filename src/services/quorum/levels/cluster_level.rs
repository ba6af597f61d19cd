use super::{LevelError, LevelRange};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use tokio::sync::watch;

type Result<T, E = LevelError> = std::result::Result<T, E>;
/// Stores, durably, the level that a version must support to read this voter's data.
type StoreLevel = Box<dyn Fn(u32) -> std::result::Result<(), String> + Send + Sync>;

/// The cluster's level (version of the data format, see [`super`]), and the levels that each member
/// supports. Clones share the same data.
#[derive(Clone, Default)]
pub struct ClusterLevel(Arc<Inner>);

#[derive(Default)]
struct Inner {
    /// The levels that this voter's version supports.
    own: LevelRange,
    store: OnceLock<StoreLevel>,
    /// The highest level that `store` has written to the disk.
    stored_level: AtomicU32,
    /// The cluster's level according to the state machine, or 0 if the state machine is empty.
    cluster: AtomicU32,
    /// The levels that other members support, by member id. Missing for members that do not answer.
    others: Mutex<BTreeMap<u64, LevelRange>>,
    /// Set once this version is too old for the cluster.
    outdated: watch::Sender<Option<LevelError>>,
}

/// The format levels in the envelope (the common header) of a message between voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SenderLevels {
    /// The level in which the message is encoded.
    pub protocol: u32,
    /// The levels that the sender supports.
    pub known: LevelRange,
    /// The cluster's level according to the sender.
    pub cluster: u32,
}

impl ClusterLevel {
    pub fn new(own: LevelRange) -> Self {
        Self(Arc::new(Inner { own, ..Inner::default() }))
    }

    /// Sets the function that stores a level on disk. [`Self::prepare_for`] calls it before this
    /// voter writes data of a higher level.
    ///
    /// # Errors
    /// See [`Self::prepare_for`].
    pub fn set_store_function(
        &self,
        store: impl Fn(u32) -> std::result::Result<(), String> + Send + Sync + 'static,
    ) -> Result<()> {
        // `set` fails only if this function is called twice, which does not happen.
        let _ = self.0.store.set(Box::new(store));
        self.prepare_for(self.level())
    }

    /// The levels that this voter's version supports.
    pub fn own_levels(&self) -> LevelRange {
        self.0.own
    }

    /// The cluster's level. Data and messages must not be written in a higher one.
    pub fn level(&self) -> u32 {
        self.0.cluster.load(Ordering::Acquire).max(self.0.own.oldest())
    }

    /// Sets the cluster's level, after the state machine has applied it.
    pub fn set_level(&self, level: u32) {
        self.0.cluster.store(level, Ordering::Release);
    }

    /// Must be called before this voter writes data of `level`. Stores that level on disk, so that
    /// older versions refuse the data.
    ///
    /// # Errors
    /// This version does not support the level, in which case the service must exit; or the level
    /// cannot be stored.
    pub fn prepare_for(&self, level: u32) -> Result<()> {
        let known = self.0.own;
        if level > known.newest() {
            return Err(self.mark_outdated(LevelError::VersionTooOld { level, known }));
        }
        if level <= self.0.stored_level.load(Ordering::Acquire) {
            return Ok(());
        }
        if let Some(store) = self.0.store.get() {
            store(level).map_err(|cause| LevelError::NotRecorded { level, cause })?;
        }
        self.0.stored_level.fetch_max(level, Ordering::AcqRel);
        Ok(())
    }

    /// Records that this version is too old for the cluster.
    pub fn mark_outdated(&self, error: LevelError) -> LevelError {
        self.0.outdated.send_replace(Some(error.clone()));
        error
    }

    /// Waits until this version is too old for the cluster.
    pub async fn wait_until_outdated(&self) -> LevelError {
        let mut outdated = self.0.outdated.subscribe();
        let error = outdated.wait_for(Option::is_some).await.ok().and_then(|error| error.clone());
        match error {
            Some(error) => error,
            // Impossible: `self` holds the sender.
            None => std::future::pending().await,
        }
    }

    /// The error if this version is too old for the cluster.
    pub fn outdated_error(&self) -> Option<LevelError> {
        self.0.outdated.borrow().clone()
    }
}

/// The levels of the other members.
impl ClusterLevel {
    fn others(&self) -> MutexGuard<'_, BTreeMap<u64, LevelRange>> {
        self.0.others.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the levels that the member `id` has announced.
    pub fn record_levels(&self, id: u64, known: LevelRange) {
        self.others().insert(id, known);
    }

    /// Called when a member does not answer, since the member may restart with another version.
    pub fn forget_levels(&self, id: u64) {
        self.others().remove(&id);
    }

    pub fn levels_of(&self, id: u64) -> Option<LevelRange> {
        self.others().get(&id).copied()
    }

    /// The levels for the envelope of a message. Messages are encoded in the cluster's level even
    /// if the receiver has announced a higher one, since the receiver may have been downgraded
    /// meanwhile.
    pub fn sender_levels(&self) -> SenderLevels {
        let level = self.level();
        SenderLevels { protocol: level, known: self.0.own, cluster: level }
    }

    /// Checks the levels of a message from another voter of the cluster. Must be called before anything
    /// from the message is stored.
    ///
    /// # Errors
    /// This version or the sender's is too old for the cluster, or they have no level in common.
    pub fn check_sender(&self, sender: SenderLevels) -> Result<()> {
        const SENDER: &str = "the voter that sent this message";
        // This check comes first, so that an outdated voter reports that it is outdated, and not
        // one of the errors below.
        self.prepare_for(sender.cluster)?;
        self.check_member(SENDER, sender.known)?;
        let own = self.0.own;
        if own.contains(sender.protocol) {
            return Ok(());
        }
        // The sender may not know yet that this voter has been downgraded.
        let theirs = LevelRange::from_message(sender.protocol, sender.protocol);
        Err(LevelError::NoCommonLevel { who: SENDER.to_owned(), theirs, own })
    }

    /// Checks that a voter that supports the levels `theirs` can be in the cluster.
    ///
    /// # Errors
    /// `theirs` does not contain the cluster's level.
    pub fn check_member(&self, who: &str, theirs: LevelRange) -> Result<()> {
        let level = self.level();
        if theirs.contains(level) {
            return Ok(());
        }
        Err(LevelError::MemberIncompatible { who: who.to_owned(), theirs, level })
    }
}
