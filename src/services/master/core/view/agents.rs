use super::resources::resources_json;
use super::{JsonText, Selection, is_selected};
use crate::core::Core;
use crate::core::agent::Agent;
use mesoform_mesos::{AgentId, attributes_json};
use mesoform_mesosapi::views::{AGENT_CAPABILITIES, MESOS_VERSION};
use serde_json::{Map, Value, json};

impl Core {
    /// Agents in the registry that have not registered again since the election.
    pub fn recovering_json(&self) -> Vec<Value> {
        let rendered = self.recovering.values();
        rendered.map(|r| json!({ "id": r.id.value, "hostname": r.hostname })).collect()
    }

    /// Mesos' `/slaves`.
    pub fn slaves_json(&self, selection: &Selection) -> JsonText {
        let wanted = selection.slave_id.as_deref();
        let agents = self.agents.iter().filter(|(id, _)| is_selected(wanted, id.as_str())).map(
            |(id, agent)| {
                let mut rendered = render(self, id, agent);
                rendered["reserved_resources_full"] = json!(agent.total.by_role());
                rendered["unreserved_resources_full"] = json!(agent.total.unreserved());
                rendered["used_resources_full"] = json!(agent.used);
                rendered["offered_resources_full"] = json!(agent.offered);
                rendered
            },
        );
        let mut recovering = self.recovering_json();
        recovering.retain(|agent| is_selected(wanted, agent["id"].as_str().unwrap_or("")));
        JsonText::object()
            .with("slaves", JsonText::list(agents))
            .with("recovered_slaves", JsonText::list(recovering))
    }
}

/// An agent in Mesos' `/slaves` and `/state`.
pub fn render(core: &Core, id: &AgentId, agent: &Agent) -> Value {
    let info = &agent.info;
    let reserved = agent.total.by_role().into_iter();
    let reserved: Map<_, _> =
        reserved.map(|(role, part)| (role.to_owned(), resources_json(&part))).collect();
    let mut rendered = json!({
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
        "active": agent.is_active() && !core.policy.is_deactivated(id),
        "deactivated": core.policy.is_deactivated(id),
        "version": MESOS_VERSION,
        "capabilities": AGENT_CAPABILITIES,
    });
    if let Some(drain_info) = core.drain_info(id) {
        rendered["drain_info"] = drain_info;
    }
    rendered
}
