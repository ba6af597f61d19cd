use super::{Candidate, Consensus, ConsensusError, Leader, Leadership, RegistryError};
use crate::core::{AgentRecord, Policy, RegistryWrite};
use mesoform_coordination::{Coordination, CoordinationError, Op, WriteError};
use mesoform_mesos::agent_protocol::{FencingToken, QuorumId};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

const ELECTION: &str = "master";
const POLICY_KEY: &str = "/mesoform/master/policy";
pub const AGENTS_PREFIX: &str = "/mesoform/master/agents/";

/// A client of the quorum (the cluster's key-value store). Cheap to clone.
#[derive(Debug, Clone)]
pub struct Quorum {
    coordination: Coordination,
    leader: watch::Receiver<Option<Leader>>,
}

impl Quorum {
    /// Must be called within a tokio runtime.
    pub fn new(coordination: Coordination) -> Self {
        let (sender, leader) = watch::channel(None);
        tokio::spawn(forward_leader(coordination.observe(ELECTION), sender));
        Self { coordination, leader }
    }
}

/// Forwards the elected leader to `published`, until all its receivers are dropped.
async fn forward_leader(
    mut observed: watch::Receiver<Option<mesoform_coordination::Leader>>,
    published: watch::Sender<Option<Leader>>,
) {
    loop {
        let leader = observed.borrow_and_update().as_ref().and_then(read_leader);
        published.send_replace(leader);
        tokio::select! {
            () = published.closed() => return,
            changed = observed.changed() => if changed.is_err() { return },
        }
    }
}

fn read_leader(leader: &mesoform_coordination::Leader) -> Option<Leader> {
    match serde_json::from_slice(&leader.value) {
        Ok(candidate) => Some(Leader { revision: leader.revision, candidate }),
        Err(error) => {
            tracing::warn!(%error, "the leading master's candidacy cannot be read");
            None
        }
    }
}

impl Consensus for Quorum {
    type Leadership = mesoform_coordination::Leadership;

    async fn check_consensus(&self) -> Result<(), ConsensusError> {
        self.coordination.check_consensus().await.map_err(consensus_error)
    }

    async fn revoke_earlier_candidacies(&self, own_candidate: &Candidate) {
        let is_ours = |value: &[u8]| {
            serde_json::from_slice(value)
                .is_ok_and(|found: Candidate| found.agents == own_candidate.agents)
        };
        match self.coordination.revoke_predecessors(ELECTION, is_ours).await {
            Ok(0) => {}
            Ok(_) => tracing::info!("ended the candidacy of an earlier process"),
            Err(error) => {
                tracing::warn!(%error, "the candidacy of an earlier process remains until its lease ends")
            }
        }
    }

    async fn campaign(
        &self,
        candidate: &Candidate,
        ttl: Duration,
    ) -> Result<Self::Leadership, ConsensusError> {
        let candidate = serde_json::to_vec(candidate).map_err(|e| ConsensusError(e.to_string()))?;
        let address = |value: &[u8]| Some(serde_json::from_slice::<Candidate>(value).ok()?.agents);
        tokio::select! {
            // While campaigning, revoke the lease of a leader whose process has ended. Otherwise
            // this master would have to wait until that lease expires.
            never = self.coordination.revoke_dead_leaders(ELECTION, address) => match never {},
            elected = self.coordination.campaign(ELECTION, candidate, ttl) => {
                elected.map_err(consensus_error)
            }
        }
    }

    fn leader(&self) -> watch::Receiver<Option<Leader>> {
        self.leader.clone()
    }

    async fn policy(&self) -> Result<Policy, ConsensusError> {
        let entry = self.coordination.get(POLICY_KEY).await.map_err(consensus_error)?;
        let Some(entry) = entry else { return Ok(Policy::default()) };
        Policy::parse(&entry.value)
            .map_err(|cause| ConsensusError(format!("{POLICY_KEY}: {cause}")))
    }

    async fn agents(&self) -> Result<Vec<AgentRecord>, ConsensusError> {
        let (entries, _) = self.coordination.list(AGENTS_PREFIX).await.map_err(consensus_error)?;
        let read = |entry: &mesoform_coordination::Entry| {
            AgentRecord::parse(&entry.value)
                .map_err(|cause| ConsensusError(format!("{}: {cause}", entry.key)))
        };
        entries.iter().map(read).collect()
    }
}

// Each method delegates to the inherent method of the same name.
impl Leadership for mesoform_coordination::Leadership {
    fn fence(&self) -> FencingToken {
        FencingToken::new(QuorumId(self.quorum_id()), self.revision())
    }

    fn is_current(&self) -> bool {
        Self::is_current(self)
    }

    fn lost(&self) -> CancellationToken {
        Self::lost(self)
    }

    async fn write(&self, writes: &[RegistryWrite]) -> Result<(), RegistryError> {
        let ops = writes.iter().map(op).collect::<Result<_, _>>()?;
        match Self::write(self, ops).await {
            Ok(_) => Ok(()),
            Err(WriteError::Deposed) => Err(RegistryError::Deposed),
            // This includes writes with an unknown result. They can be retried, since `Self::write` makes sure that a
            // lost write does not take effect after the next one.
            Err(error) if error.is_temporary() => Err(RegistryError::TryAgain(error.to_string())),
            Err(error) => Err(RegistryError::Refused(error.to_string())),
        }
    }

    async fn resign(self) {
        Self::resign(self).await;
    }
}

fn op(write: &RegistryWrite) -> Result<Op, RegistryError> {
    let key = write.agent_id().map_or(POLICY_KEY.to_owned(), |id| format!("{AGENTS_PREFIX}{id}"));
    let json = match write {
        RegistryWrite::Delete(_) => return Ok(Op::delete(key)),
        RegistryWrite::Put(record) => serde_json::to_string(record),
        RegistryWrite::Policy(policy) => serde_json::to_string(policy),
    };
    json.map(|value| Op::put(key, value)).map_err(|e| RegistryError::Refused(e.to_string()))
}

fn consensus_error(error: CoordinationError) -> ConsensusError {
    ConsensusError(error.to_string())
}
