use super::resources::resources_json;
use crate::core::framework::Framework;
use crate::core::{Core, TaskKey};
use mesoform_api::status::{AgentEntry, FencedEntry, FrameworkEntry};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Frameworks usually answer an offer within milliseconds.
const KEPT_AFTER: Duration = Duration::from_secs(10);

impl Core {
    pub fn fenced_summaries(&self) -> Vec<FencedEntry> {
        let rendered = self.fenced().map(|(hostname, fenced)| FencedEntry {
            id: fenced.id.as_ref().map(|id| id.value.clone()),
            hostname: hostname.clone(),
            seen_quorum: Some(fenced.accepted.quorum.to_string()),
            seen_revision: fenced.accepted.revision,
        });
        rendered.collect()
    }

    /// Agents that are registered, or that may register again.
    pub fn agent_summaries(&self) -> Vec<AgentEntry> {
        let agents = self.agents.iter().map(|(id, agent)| AgentEntry {
            id: id.value.clone(),
            hostname: agent.info.hostname.clone(),
            registered: agent.is_active(),
            deactivated: self.policy.is_deactivated(id),
            tasks: agent.tasks.len(),
            frameworks: count_by_framework(&agent.tasks),
            resources: Some(resources_json(&agent.total)),
            used: Some(resources_json(&agent.used)),
        });
        let recovering = self.recovering.values().map(|r| (&r.id, &r.hostname));
        let unreachable = self.unreachable.values().map(|u| (&u.record.id, &u.record.hostname));
        let unregistered = recovering.chain(unreachable).map(|(id, hostname)| AgentEntry {
            id: id.value.clone(),
            hostname: hostname.clone(),
            registered: false,
            deactivated: self.policy.is_deactivated(id),
            tasks: self.unreachable.get(id).map_or(0, |u| u.tasks.len()),
            frameworks: BTreeMap::new(),
            resources: Some(Value::Null),
            used: Some(Value::Null),
        });
        agents.chain(unregistered).collect()
    }

    fn keeps_offers(&self, framework: &Framework) -> bool {
        let mut offers = framework.offers.keys().filter_map(|id| self.offers.get(id));
        framework.keeps_offers && framework.offer_roles().next().is_some()
            || offers.any(|offer| offer.made_at + KEPT_AFTER <= self.now.since_start)
    }

    pub fn framework_summaries(&self) -> Vec<FrameworkEntry> {
        let rendered = self.frameworks.iter().map(|(id, framework)| FrameworkEntry {
            id: id.value.clone(),
            name: framework.info.name.clone(),
            connected: framework.stream_id.is_some(),
            recovered: framework.recovered,
            tasks: framework.tasks.len(),
            keeps_offers: self.keeps_offers(framework),
            ignored: framework.ignored.iter().map(|&name| name.to_owned()).collect(),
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
