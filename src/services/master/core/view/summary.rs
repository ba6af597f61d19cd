use super::resources::resources_json;
use crate::core::framework::Framework;
use crate::core::{Core, TaskKey};
use mesoform_mesos::agent_protocol::QuorumId;
use serde::Serialize;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Frameworks usually answer an offer within milliseconds.
const KEPT_AFTER: Duration = Duration::from_secs(10);

/// An agent in `/mesoform/status`.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct AgentSummary {
    pub id: String,
    pub hostname: String,
    /// The agent is connected.
    pub registered: bool,
    /// An operator has stopped its offers.
    pub deactivated: bool,
    pub tasks: usize,
    /// The number of the agent's tasks, by framework id. Empty if the agent must register again.
    pub frameworks: BTreeMap<String, usize>,
    pub resources: Value,
    pub used: Value,
}

/// A framework in `/mesoform/status`.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct FrameworkSummary {
    pub id: String,
    pub name: String,
    pub connected: bool,
    /// The framework is only known from its tasks, and has not reconnected since the election.
    pub recovered: bool,
    pub tasks: usize,
    pub keeps_offers: bool,
    /// The calls and fields without an effect that it has used.
    pub ignored: BTreeSet<&'static str>,
}

/// An agent in `/mesoform/status` that would refuse this master's messages, since it has accepted
/// messages from a master that was elected later, or in another quorum (the key-value store).
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct FencedSummary {
    pub id: Option<String>,
    pub hostname: String,
    /// The quorum of the leader whose messages the agent has accepted.
    pub seen_quorum: QuorumId,
    /// The revision at which that leader was elected. `seen_leadership` is its name in the JSON.
    #[serde(rename = "seen_leadership")]
    pub seen_revision: i64,
}

impl Core {
    pub fn fenced_summaries(&self) -> Vec<FencedSummary> {
        let rendered = self.fenced().map(|(hostname, fenced)| FencedSummary {
            id: fenced.id.as_ref().map(|id| id.value.clone()),
            hostname: hostname.clone(),
            seen_quorum: fenced.accepted.quorum,
            seen_revision: fenced.accepted.revision,
        });
        rendered.collect()
    }

    /// Agents that are registered, or that may register again.
    pub fn agent_summaries(&self) -> Vec<AgentSummary> {
        let agents = self.agents.iter().map(|(id, agent)| AgentSummary {
            id: id.value.clone(),
            hostname: agent.info.hostname.clone(),
            registered: agent.is_active(),
            deactivated: self.policy.is_deactivated(id),
            tasks: agent.tasks.len(),
            frameworks: count_by_framework(&agent.tasks),
            resources: resources_json(&agent.total),
            used: resources_json(&agent.used),
        });
        let recovering = self.recovering.values().map(|r| (&r.id, &r.hostname));
        let unreachable = self.unreachable.values().map(|u| (&u.record.id, &u.record.hostname));
        let unregistered = recovering.chain(unreachable).map(|(id, hostname)| AgentSummary {
            id: id.value.clone(),
            hostname: hostname.clone(),
            registered: false,
            deactivated: self.policy.is_deactivated(id),
            tasks: self.unreachable.get(id).map_or(0, |u| u.tasks.len()),
            frameworks: BTreeMap::new(),
            resources: Value::Null,
            used: Value::Null,
        });
        agents.chain(unregistered).collect()
    }

    fn keeps_offers(&self, framework: &Framework) -> bool {
        let mut offers = framework.offers.keys().filter_map(|id| self.offers.get(id));
        framework.keeps_offers && framework.offer_roles().next().is_some()
            || offers.any(|offer| offer.made_at + KEPT_AFTER <= self.now.since_start)
    }

    pub fn framework_summaries(&self) -> Vec<FrameworkSummary> {
        let rendered = self.frameworks.iter().map(|(id, framework)| FrameworkSummary {
            id: id.value.clone(),
            name: framework.info.name.clone(),
            connected: framework.stream_id.is_some(),
            recovered: framework.recovered,
            tasks: framework.tasks.len(),
            keeps_offers: self.keeps_offers(framework),
            ignored: framework.ignored.clone(),
        });
        rendered.collect()
    }
}

fn count_by_framework(tasks: &BTreeSet<TaskKey>) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for (framework, _) in tasks {
        *counts.entry(framework.value.clone()).or_default() += 1;
    }
    counts
}
