use super::resources::resources_json;
use crate::core::Core;
use crate::core::agent::Agent;
use mesoform_mesos::{AgentId, attributes_json};
use serde_json::{Value, json};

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
        json!({ "slaves": self.agents_json(), "recovered_slaves": self.recovering_json() })
    }
}

fn render(id: &AgentId, agent: &Agent) -> Value {
    let info = &agent.info;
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
        "reserved_resources": {},
        "unreserved_resources": resources_json(&agent.total),
        "active": agent.is_active(),
        "version": env!("CARGO_PKG_VERSION"),
        "capabilities": [],
    })
}
