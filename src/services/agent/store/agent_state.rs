use crate::disk::Stored;
use mesoform_mesos::AgentId;
use mesoform_mesos::agent_protocol::{FencingToken, QuorumId};
use serde::{Deserialize, Serialize};

/// `agent.json`: the agent's own state, which survives restarts and reboots.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AgentState {
    pub format: u32,
    pub agent_id: Option<AgentId>,
    /// The name of the host when it got `agent_id`. Format 1 does not have this field.
    #[serde(default)]
    pub hostname: Option<String>,
    /// The election revision of the newest leading master whose messages the agent has accepted.
    /// `seen_leadership` is the stored name.
    #[serde(rename = "seen_leadership")]
    pub seen_revision: i64,
    /// The id of the quorum (the key-value store) that elected this master. Format 1 does not have
    /// this field, so a revision that was stored in format 1 is ignored.
    #[serde(default)]
    pub seen_quorum: Option<QuorumId>,
}

impl AgentState {
    /// Sets the name of the host. Removes the agent id if the host had another name, since masters would reject the id.
    pub fn drop_id_if_renamed(mut self, hostname: &str) -> Self {
        if self.hostname.as_deref().is_some_and(|stored| stored != hostname) {
            tracing::warn!(
                before = self.hostname,
                hostname,
                "the host name has changed; registering as a new agent"
            );
            self.agent_id = None;
        }
        self.hostname = Some(hostname.to_owned());
        self
    }

    /// The fencing token of the newest leading master whose messages the agent has accepted, if any.
    pub fn newest_leader(&self) -> Option<FencingToken> {
        self.seen_quorum.map(|quorum| FencingToken::new(quorum, self.seen_revision))
    }

    /// Changes the newest leader. The format becomes 2, so that earlier versions of mesoform refuse the file: they
    /// would accept messages from any quorum.
    pub fn set_newest_leader(&mut self, leader: FencingToken) {
        self.format = Self::FORMAT;
        (self.seen_quorum, self.seen_revision) = (Some(leader.quorum), leader.revision);
    }
}

impl Default for AgentState {
    fn default() -> Self {
        Self {
            format: Self::FORMAT,
            agent_id: None,
            hostname: None,
            seen_revision: 0,
            seen_quorum: None,
        }
    }
}

impl Stored for AgentState {
    const FORMAT: u32 = 2;
}
