use mesoform_settings::MasterSettings;
use std::time::Duration;

/// The most agents of a cluster: twice the size that `benches/scale` measures.
const MAX_AGENTS: usize = 100_000;
/// The share of each agent in the interval of pings, so that there are at most 1,000 pings a second.
const PING_TIME: Duration = Duration::from_millis(1);
/// The share of each agent in the time limit for registering again.
const REREGISTER_TIME: Duration = Duration::from_millis(10);

/// Time limits and intervals of a leading master.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Interval between two pings of an agent.
    pub ping_interval: Duration,
    /// Number of unanswered pings after which an agent is unreachable.
    pub max_missed_pings: u32,
    /// Time limit for agents to register again after an election.
    pub reregister_timeout: Duration,
    /// Interval between two heartbeats to a framework.
    pub heartbeat_interval: Duration,
    /// Delay between freed resources and their offers, so that resources freed together are offered
    /// together. Also the minimum time between two rounds of offers for frameworks that call REVIVE.
    pub offer_delay: Duration,
    pub offer_timeout: Option<Duration>,
    pub max_agents: usize,
}

impl Limits {
    pub fn new(settings: &MasterSettings) -> Self {
        Self {
            ping_interval: Duration::from_millis(settings.agent_ping_ms.max(1)),
            max_missed_pings: settings.agent_ping_misses.max(1),
            reregister_timeout: Duration::from_millis(settings.agent_reregister_ms),
            offer_timeout: Some(Duration::from_millis(settings.frameworks.offer_timeout_ms))
                .filter(|it| !it.is_zero()),
            ..Self::default()
        }
    }

    /// Extends the times for a large cluster. They never shrink, since agents would then miss their deadlines.
    #[must_use]
    pub fn for_agents(mut self, agents: usize) -> Self {
        let agents = u32::try_from(agents).unwrap_or(u32::MAX);
        self.ping_interval = self.ping_interval.max(PING_TIME * agents);
        self.reregister_timeout = self.reregister_timeout.max(REREGISTER_TIME * agents);
        self
    }

    /// Time for an agent to answer a ping, or to reconnect, before frameworks are informed that it does not answer.
    pub fn pong_timeout(&self) -> Duration {
        self.ping_interval / 2
    }

    /// Time without a response after which an agent is unreachable. After an election, once half of the agents have
    /// reregistered, the remaining agents get this much time after the latest reregistration.
    pub fn unreachable_after(&self) -> Duration {
        self.ping_interval.saturating_mul(self.max_missed_pings)
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            ping_interval: Duration::from_secs(15),
            max_missed_pings: 5,
            reregister_timeout: Duration::from_secs(600),
            heartbeat_interval: Duration::from_secs(15),
            offer_delay: Duration::from_millis(3),
            offer_timeout: None,
            max_agents: MAX_AGENTS,
        }
    }
}
