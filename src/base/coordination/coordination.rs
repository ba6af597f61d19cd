use crate::call::CALL_TIMEOUT;
use crate::compare_and_swap::{CasResult, compare_and_swap};
use crate::list::{list, range};
use crate::pool::Pool;
use crate::voters::{self, VoterStatus};
use crate::watch::watch;
use crate::{
    Entry, Leader, Leadership, Op, Position, Result, WatchEvent, election, external_etcd,
    health_check, observe,
};
use async_recursion::async_recursion as boxed;
use futures::future::join_all;
use mesoform_etcd::pb::RangeRequest;
use mesoform_identity::Identity;
use mesoform_settings::QuorumClientSettings;
use std::sync::Arc;
use std::time::Duration;
use tokio_stream::Stream;

/// The key that [`Coordination::check_consensus`] reads. It does not exist.
const CONSENSUS_KEY: &str = "/mesoform/consensus";

/// A client of the quorum (the key-value store), whose servers are called voters. Clones share one
/// connection.
///
/// Each call tries one voter after another, for 5 s, or for 15 s at a voter that works but is slow. Reads are linearizable.
#[derive(Clone)]
pub struct Coordination {
    pool: Arc<Pool>,
}

impl Coordination {
    /// Creates the client, which connects at the first call. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// An endpoint is invalid or there is none, or the certificates are unusable.
    pub fn connect(settings: &QuorumClientSettings, identity: &Identity) -> Result<Self> {
        let pool = Pool::new(settings, identity)?;
        health_check::start(&pool);
        Ok(Self { pool })
    }

    /// Lets all time limits grow with a TTL above the default.
    #[must_use]
    pub fn with_leadership_ttl(self, ttl: Duration) -> Self {
        self.pool.patience.set_ttl(ttl);
        self
    }

    /// Checks with a linearizable read whether the quorum has a leader and a reachable majority.
    /// With an external etcd, the first call also checks whether this cluster may use that etcd.
    ///
    /// # Errors
    /// The quorum has no consensus or cannot be reached, or this cluster may not use the etcd.
    #[boxed]
    pub async fn check_consensus(&self) -> Result<()> {
        external_etcd::check_external_etcd(&self.pool).await?;
        self.get(CONSENSUS_KEY).await.map(drop)
    }

    /// Whether the quorum is an etcd that mesoform does not run.
    pub fn is_external_etcd(&self) -> bool {
        self.pool.external_etcd.is_some()
    }

    /// Asks all voters at once. Returns the endpoint of each, with its status or the cause why it has not answered
    /// within `limit`.
    #[boxed]
    pub async fn voter_statuses(
        &self,
        limit: Duration,
    ) -> Vec<(String, std::result::Result<VoterStatus, String>)> {
        let endpoints = self.pool.endpoints();
        let mut reads = Vec::new();
        for index in 0..endpoints.len() {
            reads.push(voters::status(&self.pool, index, limit));
        }
        let statuses = join_all(reads).await;
        endpoints.iter().map(|endpoint| endpoint.name().to_owned()).zip(statuses).collect()
    }

    /// The entry of `key`, if there is one.
    ///
    /// # Errors
    /// The quorum does not answer, or refuses.
    #[boxed]
    pub async fn get(&self, key: &str) -> Result<Option<Entry>> {
        let key = self.pool.key(key).into();
        let request = RangeRequest { key, limit: 1, ..Default::default() };
        let answer = range(&self.pool, "get", request).await?;
        let entry = answer.kvs.into_iter().next().map(Entry::from);
        Ok(entry.map(|entry| entry.without_prefix(self.pool.prefix())))
    }

    /// All entries below `prefix` at one revision, sorted by key, and the position of that revision. A
    /// [`Self::watch`] from the next position receives all later changes.
    ///
    /// # Errors
    /// The quorum does not answer, or refuses.
    #[boxed]
    pub async fn list(&self, prefix: &str) -> Result<(Vec<Entry>, Position)> {
        list(&self.pool, prefix).await
    }

    /// Applies `others` and then writes `value` to `key`, in one transaction, if `key` has not changed since
    /// `expected` was read, or does not exist if `expected` is `None`. Otherwise nothing changes. If a response is
    /// lost, the request is repeated. The result can then be a conflict with the entry that this
    /// call itself has written.
    ///
    /// # Errors
    /// The quorum does not answer, or refuses.
    #[boxed]
    pub async fn compare_and_swap(
        &self,
        key: &str,
        value: String,
        expected: Option<&Entry>,
        others: Vec<Op>,
    ) -> Result<CasResult> {
        compare_and_swap(&self.pool, key, value, expected, others).await
    }

    /// The file that `mesoform restore` reads.
    ///
    /// # Errors
    /// The quorum does not answer.
    #[boxed]
    pub async fn snapshot(&self) -> Result<crate::snapshot::Snapshot> {
        crate::snapshot::read(&self.pool).await
    }

    /// Becomes a candidate in `election` and waits until this candidate is elected. Keeps waiting
    /// during outages of the quorum. Dropping the future withdraws the candidacy.
    ///
    /// `candidate` is the value that [`Self::observe`] returns to other clients while this
    /// candidate leads. `ttl` is the time after which a leader that does not answer loses its
    /// leadership: whole seconds, rounded up, at least one. A leader that cannot reach the quorum
    /// steps down after two thirds of `ttl`.
    ///
    /// # Errors
    /// The quorum rejects a request, for example because the caller may not access the
    /// election's keys.
    pub async fn campaign(
        &self,
        election: &str,
        candidate: Vec<u8>,
        ttl: Duration,
    ) -> Result<Leadership> {
        election::campaign(&self.pool, election, candidate, ttl).await
    }

    /// Revokes the leases of candidates that earlier processes of this service have left in `election`, and returns
    /// how many there were. `is_ours` tells by a candidate's value whether it is from this service. A killed process
    /// leaves its candidacy behind, and the next leader would have to wait until that lease expires.
    ///
    /// Call it only if the old process has certainly ended, for example because this process listens
    /// on the same port.
    ///
    /// # Errors
    /// The quorum does not answer, or refuses.
    pub async fn revoke_predecessors(
        &self,
        election: &str,
        is_ours: impl Fn(&[u8]) -> bool,
    ) -> Result<usize> {
        election::revoke_predecessors(&self.pool, election, is_ours).await
    }

    /// Revokes the lease of each leader of `election` whose process ends without resigning, so that
    /// the next candidate leads within a second and need not wait for the lease to expire.
    /// `address` extracts the `host:port` of a candidate's process from its value. Leaders whose
    /// hosts do not answer keep their leases. Runs until the future is dropped.
    pub async fn revoke_dead_leaders(
        &self,
        election: &str,
        address: impl Fn(&[u8]) -> Option<String>,
    ) -> std::convert::Infallible {
        election::revoke_dead_leaders(&self.pool, election, address).await
    }

    /// Waits for at most 5 s until the leases of all dropped candidacies and leaderships are
    /// revoked. A service that exits without calling this method may leave a candidate's key
    /// behind. That key can win the election, which blocks the other candidates until its lease
    /// expires.
    pub async fn wait_until_withdrawn(&self) {
        // `TaskTracker::wait` only returns for a closed tracker. Closing does not prevent new
        // candidacies.
        self.pool.candidacies.close();
        // Leases that remain expire by themselves.
        let _ = tokio::time::timeout(CALL_TIMEOUT, self.pool.candidacies.wait()).await;
    }

    /// The leader in `election`, updated until the receiver is dropped. While the quorum does not
    /// answer, the receiver keeps the last known leader.
    pub fn observe(&self, election: &str) -> tokio::sync::watch::Receiver<Option<Leader>> {
        observe::observe(&self.pool, election)
    }

    /// All changes below `prefix` from `from` on, each exactly once and in order, even across
    /// outages. The stream ends after [`WatchEvent::Compacted`], which is also sent if `from`
    /// belongs to another quorum.
    pub fn watch(
        &self,
        prefix: &str,
        from: Position,
    ) -> impl Stream<Item = WatchEvent> + Send + Unpin + use<> {
        watch(&self.pool, prefix, from)
    }
}

impl std::fmt::Debug for Coordination {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Coordination").finish_non_exhaustive()
    }
}
