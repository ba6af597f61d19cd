use super::resources::resources_json;
use crate::core::Core;
use crate::core::agent::Agent;
use mesoform_mesos::{AgentId, attributes_json};
use serde_json::{Map, Value, json};

impl Core {
    /// The agents in Mesos' `/slaves` and `/state`.
    pub fn agents_json(&self) -> Vec<Value> {
        self.agents.iter().map(|(id, agent)| render(id, agent)).collect()
    }

    /// Agents in the registry that have not registered again since the election.
    pub fn recovering_json(&self) -> Vec<Value> {
        let rendered = self.recovering.values();
        rendered.map(|r| json!({ "id": r.id.value, "hostname": r.hostname })).collect()
    }

    /// Mesos' `/slaves`.
    pub fn slaves_json(&self) -> Value {
        let mut agents = self.agents_json();
        for (agent, rendered) in self.agents.values().zip(&mut agents) {
            rendered["reserved_resources_full"] = json!(agent.total.by_role());
            rendered["unreserved_resources_full"] = json!(agent.total.unreserved());
            rendered["used_resources_full"] = json!(agent.used);
            rendered["offered_resources_full"] = json!(agent.offered);
        }
        json!({ "slaves": agents, "recovered_slaves": self.recovering_json() })
    }
}

fn render(id: &AgentId, agent: &Agent) -> Value {
    let info = &agent.info;
    let reserved = agent.total.by_role().into_iter();
    let reserved: Map<_, _> =
        reserved.map(|(role, part)| (role.to_owned(), resources_json(&part))).collect();
    json!({
        "id": id.value,
        "hostname": info.hostname,
        "port": info.api_port(),
        "attributes": attributes_json(&info.attributes),
        "pid": info.pid(),
        "registered_time": agent.registered_at,
        "resources": resources_json(&agent.total),
        "used_resources": resources_json(&agent.used),
        "offered_resources": resources_json(&agent.offered),
        "reserved_resources": reserved,
        "unreserved_resources": resources_json(&agent.total.unreserved()),
        "active": agent.is_active(),
        "version": env!("CARGO_PKG_VERSION"),
        "capabilities": [],
    })
}
