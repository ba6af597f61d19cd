use crate::core::{Core, Refusal};
use mesoform_mesos::AgentId;
use mesoform_mesos::agent_protocol::{FencingToken, Subscribe};
use std::time::Duration;

/// Maximum number of [`Fenced`] agents that the master records for its status endpoint.
const MAX_FENCED: usize = 10_000;
/// Rejected agents retry their registration every few seconds. The record of an agent that has not
/// retried for this long expires.
const MAX_AGE: Duration = Duration::from_secs(60);

/// An agent that would refuse this master's messages, since it has accepted messages from a master
/// that was elected later, or in another quorum (the key-value store).
#[derive(Debug, Clone)]
pub struct Fenced {
    pub id: Option<AgentId>,
    /// The fencing token of the latest leader whose messages the agent has accepted.
    pub accepted: FencingToken,
    /// The time of its last attempt to register.
    last_attempt: Duration,
}

impl Core {
    /// Rejects an agent that has accepted messages from the leader of another quorum or of a later
    /// election: it would refuse all messages of this master.
    pub(super) fn check_fence(&mut self, subscribe: &Subscribe) -> Result<(), Refusal> {
        let master = self.term.fence;
        let Some(accepted) = subscribe.fencing_token().filter(|fence| !fence.admits(master)) else {
            return Ok(());
        };
        let hostname = subscribe.info.hostname.clone();
        let (id, last_attempt) = (subscribe.agent_id.clone(), self.now.since_start);
        let is_listed = self.fenced.contains_key(&hostname);
        if !is_listed && self.fenced.len() >= MAX_FENCED {
            self.remove_expired_fenced();
        }
        if is_listed || self.fenced.len() < MAX_FENCED {
            self.fenced.insert(hostname.clone(), Fenced { id, accepted, last_attempt });
        }
        if !is_listed {
            tracing::warn!(
                host = hostname,
                %accepted,
                %master,
                "rejected an agent that has accepted messages from another quorum or a later leader"
            );
        }
        Err(Refusal::Fenced { accepted, master })
    }

    /// The fenced agents by host.
    pub(in crate::core) fn fenced(&self) -> impl Iterator<Item = (&String, &Fenced)> {
        let now = self.now.since_start;
        self.fenced.iter().filter(move |(_, fenced)| fenced.is_fresh(now))
    }

    fn remove_expired_fenced(&mut self) {
        let now = self.now.since_start;
        self.fenced.retain(|_, fenced| fenced.is_fresh(now));
    }
}

impl Fenced {
    fn is_fresh(&self, now: Duration) -> bool {
        now.saturating_sub(self.last_attempt) < MAX_AGE
    }
}
