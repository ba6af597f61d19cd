//! `deploy` and its older forms: how many instances run, where, and with which limits.

use super::draft::Draft;
use crate::node::{Fields, Node};
use mesoform_api::labels::{EVERY_AGENT, LASTING_ADDRESS};
use serde_json::json;

/// What an instance reserves if the file says nothing.
const CPUS: f64 = 0.05;
const MEM: f64 = 32.0;
const MIB: f64 = 1_048_576.0;

pub fn read<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>, deploy: &mut Fields<'a>) {
    let remarks = draft.context.remarks;
    draft.instances = deploy
        .take("replicas")
        .or(fields.take("scale"))
        .and_then(|node| node.number(remarks))
        .or(Some(1));
    match deploy.take("mode").and_then(|node| Some((node.text(remarks)?, node))) {
        Some(("global", _)) => {
            draft.instances = None;
            draft.label(EVERY_AGENT.name, "true");
        }
        Some(("replicated-job", _)) => draft.runs_once = true,
        Some(("replicated", _)) | None => {}
        Some((_, node)) => remarks.error(&node.at, "must be replicated, replicated-job or global"),
    }
    draft.set("instances", json!(draft.instances.unwrap_or(1)));
    resources(draft, fields, deploy.inner("resources"));
    let mut placement = deploy.inner("placement");
    placement.items("constraints").iter().for_each(|node| constraint(draft, node));
    if let Some(count) =
        placement.take("max_replicas_per_node").and_then(|node| node.number::<u32>(remarks))
    {
        draft.add("constraints", json!(["hostname", "MAX_PER", count.to_string()]));
    }
    placement.ignore("preferences", "has no effect");
    if deploy.text("endpoint_mode") == Some("dnsrr") {
        draft.label(LASTING_ADDRESS.name, "false");
        if draft.deployed().is_object()
            && draft.deployed()["labels"][LASTING_ADDRESS.name].is_null()
        {
            draft.context.remarks.warn(&draft.node.at, "loses its virtual IP with `dnsrr`; restart the clients that have looked it up, such as nginx");
        }
    }
    deploy.ignore("labels", "has no effect");
    let mut update = deploy.inner("update_config");
    // It depends on the service's data, which is known later.
    update.skip("order");
    if let Some(node) = update.take("failure_action") {
        match node.text(remarks) {
            Some("rollback") => draft.undoes_failure = true,
            _ => remarks.warn(&node.at, "has no effect; `mesoform app deploy --keep-trying` leaves a failed release in place"),
        }
    }
    update.ignore("parallelism delay monitor max_failure_ratio", "has no effect");
    deploy.ignore("rollback_config", "has no effect");
}

/// The number of instances that a service without `replicas` and without data keeps, if a user has scaled it up.
pub fn kept_number(draft: &Draft) -> Option<u64> {
    let node = draft.node;
    let has_number =
        node.get("scale").or(node.get("deploy").and_then(|it| it.get("replicas"))).is_some();
    let may_keep = draft.context.surroundings.status.as_ref().is_some_and(|it| it.keeps_numbers)
        && draft.instances.is_some()
        && !(has_number || draft.runs_once)
        && draft.data.iter().all(|it| it.is_read_only);
    draft.deployed()["instances"].as_u64().filter(|count| may_keep && *count > 1)
}

/// Lets an old instance end before its replacement starts.
pub fn stop_first(draft: &mut Draft) {
    let capacity = if draft.instances > Some(1) { 0.5 } else { 0.0 };
    draft.set(
        "upgradeStrategy",
        json!({ "minimumHealthCapacity": capacity, "maximumOverCapacity": 0 }),
    );
}

pub fn order_of_updates(draft: &mut Draft) {
    let Some(node) = draft.node.get("deploy").and_then(|it| it.get("update_config")?.get("order"))
    else {
        return;
    };
    let (remarks, writes_data) =
        (draft.context.remarks, draft.data.iter().any(|it| !it.is_read_only));
    match (node.as_text(), writes_data) {
        (Some("stop-first"), false) if draft.instances.is_some() && !draft.runs_once => {
            stop_first(draft)
        }
        (Some("stop-first"), true) | (Some("start-first"), false) => {}
        _ => remarks.warn(&node.at, "has no effect for this service"),
    }
}

fn resources<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>, mut resources: Fields<'a>) {
    let remarks = draft.context.remarks;
    let (mut limits, mut reservations) =
        (resources.inner("limits"), resources.inner("reservations"));
    // 0 is no limit.
    let cores = |node: Option<&Node>| node?.number::<f64>(remarks).filter(|it| *it > 0.0);
    let mib = |node: Option<&Node>| {
        node?.bytes(remarks).filter(|it| *it > 0).map(|bytes| (bytes as f64 / MIB).ceil())
    };
    for (name, default, reserved, limit) in [
        (
            "cpus",
            CPUS,
            cores(reservations.take("cpus")),
            cores(limits.take("cpus").or(fields.take("cpus"))),
        ),
        (
            "mem",
            MEM,
            mib(reservations.take("memory").or(fields.take("mem_reservation"))),
            mib(limits.take("memory").or(fields.take("mem_limit"))),
        ),
    ] {
        draft.set(name, json!(reserved.unwrap_or(default).min(limit.unwrap_or(f64::MAX))));
        draft.set(
            &format!("resourceLimits/{name}"),
            limit.map_or(json!("unlimited"), |limit| json!(limit)),
        );
    }
    if let Some(count) = limits.text("pids").or(fields.text("pids_limit")) {
        draft.parameter("pids-limit", count);
    }
    reservations.ignore(
        "devices generic_resources",
        "has no effect: the service gets no GPU or other device from it",
    );
}

fn constraint(draft: &mut Draft, node: &Node) {
    let remarks = draft.context.remarks;
    let Some(text) = node.text(remarks) else { return };
    let parts = text
        .split_once("==")
        .map(|parts| (parts, "LIKE"))
        .or(text.split_once("!=").map(|parts| (parts, "UNLIKE")));
    let Some(((name, value), operator)) =
        remarks.check(&node.at, parts.ok_or("must have the form `node.hostname == NAME`"))
    else {
        return;
    };
    let field = match name.trim() {
        "node.hostname" => Some("hostname"),
        "node.platform.arch" => Some("arch"),
        other => other.strip_prefix("node.labels."),
    };
    match field {
        Some(field) => {
            draft.add("constraints", json!([field, operator, regex::escape(value.trim())]))
        }
        None => remarks.warn(
            &node.at,
            format!(
                "{} has no effect; node.hostname and node.labels.ATTRIBUTE have one",
                name.trim()
            ),
        ),
    }
}
