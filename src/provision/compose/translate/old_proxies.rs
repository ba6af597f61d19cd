//! A proxy that has run since version 0.4 may still know the address of an instance, and not that of its service.

use super::draft::{Draft, items};
use mesoform_api::labels::PLAIN;
use serde_json::Value;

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

/// If the deployed `app` may be such a proxy of `backend`: its labels with the one that restarts it.
pub fn labels_for_old_proxy(app: &Value, backend: &str) -> Option<Value> {
    let is_due = is_from_0_4(app)
        && app["labels"][PLAIN.name] == "true"
        && app["labels"][LABEL].is_null()
        && app["instances"] != 0
        && items(&app["dependencies"]).any(|it| it == backend)
        && items(&app["container"]["portMappings"]).next().is_some()
        && app["upgradeStrategy"]["maximumOverCapacity"].as_f64() != Some(0.0);
    let mut labels = app["labels"].as_object().filter(|_| is_due)?.clone();
    labels.insert(LABEL.to_owned(), "true".into());
    Some(labels.into())
}

/// Later versions give each new service the parameter `init`.
pub fn is_from_0_4(definition: &Value) -> bool {
    let docker = &definition["container"]["docker"];
    docker.is_object() && items(&docker["parameters"]).all(|it| it["key"] != "init")
}
