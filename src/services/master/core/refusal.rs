use mesoform_mesos::agent_protocol::FencingToken;
use mesoform_mesos::{AgentId, FrameworkId, ResourceError};
use thiserror::Error;

/// Why a call was rejected. Messages for frameworks are those of Mesos.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Refusal {
    #[error("Failed to validate scheduler::Call: Expecting 'framework_id' to be present")]
    NoFrameworkId,
    #[error(
        "Failed to validate scheduler::Call: 'framework_id' differs from \
         'subscribe.framework_info.id'"
    )]
    FrameworkIdDiffers,
    #[error("Framework cannot be found")]
    UnknownFramework,
    #[error("Framework is not subscribed")]
    NotSubscribed,
    #[error("All non-subscribe calls should include the 'Mesos-Stream-Id' header")]
    NoStreamId,
    #[error(
        "The stream ID included in this request didn't match the stream ID currently associated \
         with framework ID '{0}'"
    )]
    OtherStream(FrameworkId),
    #[error("Supplied FrameworkInfo is not valid: {0}")]
    InvalidFrameworkInfo(String),
    #[error("{0}")]
    Invalid(String),
    /// The call is valid, but not in the present state.
    #[error("{0}")]
    Conflict(String),
    #[error("{0}; try again later")]
    Busy(&'static str),
    #[error("this host is down for maintenance; POST it to /machine/up of the master")]
    MachineDown,
    #[error(
        "the master has its maximum of {0} agents; if that is less than 100,000, raise LimitNOFILE of its unit"
    )]
    TooManyAgents(usize),
    #[error("the agent's id is invalid; remove its work folder")]
    BadAgentId,
    #[error("this agent is not registered here; subscribe again")]
    UnknownAgent,
    #[error("agent {0} has timed out and is being removed; subscribe again in a few seconds")]
    AgentBeingRemoved(AgentId),
    #[error(
        "agent {id} of host {hostname} is registered and connected; stop it first, or start this \
         agent with its work folder"
    )]
    HostTaken { id: AgentId, hostname: String },
    #[error(
        "the agent's certificate is for host {certificate_host}, but it registers as the agent of {agent_host}"
    )]
    OtherHost { certificate_host: String, agent_host: String },
    /// The agent has accepted messages from a master that was elected later, or in another quorum
    /// (the key-value store). It would refuse this master's messages.
    #[error("{}", fenced_message(*.accepted, *.master))]
    Fenced { accepted: FencingToken, master: FencingToken },
    #[error("the agent has unsupported resources: {0}")]
    Resources(#[from] ResourceError),
}

/// The message of [`Refusal::Fenced`], which tells the operator the remedy.
fn fenced_message(accepted: FencingToken, master: FencingToken) -> String {
    let condition = match accepted.quorum == master.quorum {
        true => "if the quorum was restored from an older backup",
        false => "if the first quorum is permanently lost",
    };
    format!(
        "the agent has accepted messages from masters of {accepted}, but this master leads with {master}; {condition}, \
         run `mesoform restart agent --accept-quorum`"
    )
}
