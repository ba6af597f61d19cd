use mesoform_settings::MasterSettings;
use std::time::Duration;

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
}

impl Limits {
    pub fn new(settings: &MasterSettings) -> Self {
        Self {
            ping_interval: Duration::from_millis(settings.agent_ping_ms.max(1)),
            max_missed_pings: settings.agent_ping_misses.max(1),
            reregister_timeout: Duration::from_millis(settings.agent_reregister_ms),
            ..Self::default()
        }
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
        }
    }
}
