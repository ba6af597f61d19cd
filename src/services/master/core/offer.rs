use mesoform_mesos::{AgentId, FrameworkId, Resources};

/// An open offer.
#[derive(Debug, Clone)]
pub struct OpenOffer {
    pub framework_id: FrameworkId,
    pub agent_id: AgentId,
    /// The role to which the resources are offered.
    pub role: String,
    pub resources: Resources,
    /// On the master's monotonic clock.
    pub made_at: std::time::Duration,
}
