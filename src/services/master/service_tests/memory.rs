use crate::consensus::{Candidate, Consensus, ConsensusError, Leader, Leadership, RegistryError};
use crate::core::{AgentRecord, Policy, RegistryWrite};
use mesoform_mesos::AgentId;
use mesoform_mesos::agent_protocol::{FencingToken, QuorumId};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio_util::sync::CancellationToken;

/// An in-memory quorum (key-value store), shared by the masters of a test.
#[derive(Clone)]
pub struct MemoryQuorum {
    state: Arc<Mutex<State>>,
    leadership_permit: Arc<Semaphore>,
    leader: Arc<watch::Sender<Option<Leader>>>,
    /// The number of writes that have failed since [`Self::fail_writes`] was called; `None` while writes succeed.
    failed_writes: Arc<watch::Sender<Option<usize>>>,
}

struct State {
    id: QuorumId,
    revision: i64,
    records: BTreeMap<AgentId, AgentRecord>,
    policy: Policy,
    /// Cancelling it ends the current leadership.
    leadership_lost: Option<CancellationToken>,
}

pub struct MemoryLeadership {
    quorum: QuorumId,
    revision: i64,
    lost: CancellationToken,
    state: Arc<Mutex<State>>,
    failed_writes: Arc<watch::Sender<Option<usize>>>,
    _permit: OwnedSemaphorePermit,
}

impl MemoryQuorum {
    pub fn new() -> Self {
        Self::with_id(QuorumId(7))
    }

    pub fn with_id(id: QuorumId) -> Self {
        let state = State {
            id,
            revision: 0,
            records: BTreeMap::new(),
            policy: Policy::default(),
            leadership_lost: None,
        };
        Self {
            state: Arc::new(Mutex::new(state)),
            leadership_permit: Arc::new(Semaphore::new(1)),
            leader: Arc::new(watch::channel(None).0),
            failed_writes: Arc::new(watch::channel(None).0),
        }
    }

    /// Ends the current leadership.
    pub fn depose(&self) {
        if let Some(lost) = &self.state.lock().unwrap().leadership_lost {
            lost.cancel();
        }
    }

    /// Makes writes fail, as if the disks were full, until `count` have failed.
    pub async fn fail_writes(&self, count: usize) {
        let mut failed = self.failed_writes.subscribe();
        self.failed_writes.send_replace(Some(0));
        let done = failed.wait_for(|failed| failed.is_some_and(|failed| failed >= count));
        tokio::time::timeout(Duration::from_secs(90), done).await.expect("failed writes").unwrap();
        self.failed_writes.send_replace(None);
    }

    pub fn records(&self) -> Vec<AgentRecord> {
        self.state.lock().unwrap().records.values().cloned().collect()
    }
}

impl Consensus for MemoryQuorum {
    type Leadership = MemoryLeadership;

    async fn check_consensus(&self) -> Result<(), ConsensusError> {
        Ok(())
    }

    async fn campaign(
        &self,
        own_candidate: &Candidate,
        _: Duration,
    ) -> Result<MemoryLeadership, ConsensusError> {
        let leadership_permit = self.leadership_permit.clone().acquire_owned().await.unwrap();
        let lost = CancellationToken::new();
        let mut state = self.state.lock().unwrap();
        state.revision += 1;
        let (quorum, revision) = (state.id, state.revision);
        state.leadership_lost = Some(lost.clone());
        self.leader.send_replace(Some(Leader { revision, candidate: own_candidate.clone() }));
        Ok(MemoryLeadership {
            quorum,
            revision,
            lost,
            state: self.state.clone(),
            failed_writes: self.failed_writes.clone(),
            _permit: leadership_permit,
        })
    }

    fn leader(&self) -> watch::Receiver<Option<Leader>> {
        self.leader.subscribe()
    }

    async fn policy(&self) -> Result<Policy, ConsensusError> {
        Ok(self.state.lock().unwrap().policy.clone())
    }

    async fn agents(&self) -> Result<Vec<AgentRecord>, ConsensusError> {
        Ok(self.records())
    }
}

impl Leadership for MemoryLeadership {
    fn fence(&self) -> FencingToken {
        FencingToken::new(self.quorum, self.revision)
    }

    fn is_current(&self) -> bool {
        !self.lost.is_cancelled()
    }

    fn lost(&self) -> CancellationToken {
        self.lost.clone()
    }

    async fn write(&self, writes: &[RegistryWrite]) -> Result<(), RegistryError> {
        if self.lost.is_cancelled() {
            return Err(RegistryError::Deposed);
        }
        let must_fail = self.failed_writes.send_if_modified(|failed| {
            *failed = failed.map(|failed| failed + 1);
            failed.is_some()
        });
        if must_fail {
            return Err(RegistryError::TryAgain("the disks are full".to_owned()));
        }
        let State { records, policy, .. } = &mut *self.state.lock().unwrap();
        for write in writes {
            match write.clone() {
                RegistryWrite::Put(record) => drop(records.insert(record.id.clone(), record)),
                RegistryWrite::Policy(new) => policy.clone_from(&new),
                RegistryWrite::Delete(id) => drop(records.remove(&id)),
            }
        }
        Ok(())
    }

    /// Dropping `self` releases the semaphore permit, so that another master can lead.
    async fn resign(self) {}
}
