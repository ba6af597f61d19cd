//! A proxy that has run since version 0.4 may still know the address of an instance, and not that of its service.

use super::draft::Draft;

/// Adding it restarts the service.
const LABEL: &str = "compose.knows-addresses";

/// Restarts each possible proxy once, with the first update of a service that it depends on. Returns their ids.
pub fn restart_once(drafts: &mut [Draft]) -> Vec<String> {
    let mut restarted = Vec::new();
    for draft in drafts {
        let may_be_proxy = draft.node.get("ports").is_some()
            && !draft.runs_once
            && draft.data.iter().all(|it| it.is_read_only || it.mount.is_none());
        let is_done = draft.deployed()["labels"][LABEL].is_string();
        let is_due = may_be_proxy
            && is_from_0_4(draft.deployed())
            && !draft.dependencies.is_disjoint(&draft.context.surroundings.updated);
        if is_done || is_due {
            draft.label(LABEL, "true");
        }
        restarted.extend((is_due && !is_done).then(|| draft.id.clone()));
    }
    restarted
}

/// Later versions give each new service the parameter `init`.
pub fn is_from_0_4(definition: &serde_json::Value) -> bool {
    let docker = &definition["container"]["docker"];
    docker.is_object() && super::draft::items(&docker["parameters"]).all(|it| it["key"] != "init")
}
