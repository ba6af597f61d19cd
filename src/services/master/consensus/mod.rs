//! The interface between the master and the quorum: the key-value store that holds the election and
//! the registry of agents. [`Quorum`] implements it; tests have an in-memory implementation.

mod quorum;

pub use quorum::{AGENTS_PREFIX, Quorum};

use crate::core::{AgentRecord, Policy, RegistryWrite};
use mesoform_mesos::agent_protocol::FencingToken;
use serde::{Deserialize, Serialize};
use std::future::Future;
use std::time::Duration;
use thiserror::Error;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The addresses of a master, as stored in the election "master".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub host: String,
    /// `host:port` of the HTTP APIs.
    pub http: String,
    /// `host:port` for agents.
    pub agents: String,
}

/// The leading master, according to the election.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Leader {
    /// The quorum's revision at which the master was elected.
    pub revision: i64,
    #[serde(flatten)]
    pub candidate: Candidate,
}

/// Why an election or a read failed.
#[derive(Debug, Clone, Error)]
#[error("{0}")]
pub struct ConsensusError(pub String);

/// Why a write to the registry failed.
#[derive(Debug, Clone, Error)]
pub enum RegistryError {
    /// Another master leads.
    #[error("this master does not lead any more")]
    Deposed,
    /// Nothing was written, and the quorum would refuse the same write again.
    #[error("{0}")]
    Refused(String),
    /// The write may have been applied. It is safe to retry.
    #[error("{0}")]
    TryAgain(String),
}

/// Elections, and the registry of agents.
pub trait Consensus: Clone + Send + Sync + 'static {
    type Leadership: Leadership;

    /// Checks that a majority of the quorum's voters is available.
    fn check_consensus(&self) -> impl Future<Output = Result<(), ConsensusError>> + Send;

    /// Revokes earlier candidacies of this master that still exist, for example after its process was killed.
    fn revoke_earlier_candidacies(
        &self,
        _own_candidate: &Candidate,
    ) -> impl Future<Output = ()> + Send {
        async {}
    }

    /// Waits until this master is elected.
    fn campaign(
        &self,
        candidate: &Candidate,
        ttl: Duration,
    ) -> impl Future<Output = Result<Self::Leadership, ConsensusError>> + Send;

    /// Watches which master leads.
    fn leader(&self) -> watch::Receiver<Option<Leader>>;

    /// What operators have set.
    fn policy(&self) -> impl Future<Output = Result<Policy, ConsensusError>> + Send;

    /// All agents in the registry.
    fn agents(&self) -> impl Future<Output = Result<Vec<AgentRecord>, ConsensusError>> + Send;
}

/// The leadership of an elected master. Dropping it resigns.
pub trait Leadership: Send + Sync + 'static {
    /// The fencing token.
    fn fence(&self) -> FencingToken;

    /// Whether the leadership has not expired, by the local clock.
    fn is_current(&self) -> bool;

    /// Cancelled when the leadership has ended.
    fn lost(&self) -> CancellationToken;

    /// Writes all changes in one transaction, if this master still leads. `writes` may contain at
    /// most [`MAX_WRITES`] changes, and at most one per agent.
    fn write(
        &self,
        writes: &[RegistryWrite],
    ) -> impl Future<Output = Result<(), RegistryError>> + Send;

    /// Resigns, so that another master can lead at once.
    fn resign(self) -> impl Future<Output = ()> + Send;
}

/// Maximum number of registry changes in one transaction.
pub const MAX_WRITES: usize = 100;
