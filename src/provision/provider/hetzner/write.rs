//! Creates the bodies of requests.

use super::keys::ProjectKey;
use super::perimeter::Membership;
use crate::{Labels, NewDevice};
use serde_json::{Map, Value, json};

/// Prefix for the names of mesoform's labels.
pub(super) const PREFIX: &str = "mesoform-";

pub(super) fn labels(labels: &Labels, others: &[String]) -> Map<String, Value> {
    let ours =
        labels.pairs().into_iter().map(|(name, value)| (format!("{PREFIX}{name}"), json!(value)));
    let others = others.iter().map(|tag| {
        let (name, value) = tag.split_once('=').unwrap_or((tag, ""));
        (name.to_owned(), json!(value))
    });
    others.chain(ours).collect()
}

/// For the resources that the servers of a cluster share.
pub(super) fn cluster_labels(cluster: &str, id: &str) -> Value {
    json!({ format!("{PREFIX}cluster"): cluster, format!("{PREFIX}cluster-id"): id })
}

/// The API takes an integer for an id, and a string for a name.
fn id_or_name(text: &str) -> Value {
    text.parse::<u64>().map_or_else(|_| json!(text), Value::from)
}

pub(super) fn server(
    device: &NewDevice,
    keys: &[ProjectKey],
    membership: Option<&Membership>,
    placement_group: Option<u64>,
) -> Value {
    // Names, since the published definition allows only strings, and the API does not read an id
    // from a string.
    let keys: Vec<&str> = keys.iter().map(|key| key.name.as_str()).collect();
    let mut body = json!({
        "name": device.hostname,
        "server_type": id_or_name(&device.plan),
        "location": device.location,
        "image": id_or_name(&device.image),
        "labels": labels(&device.labels, &device.tags),
        "user_data": device.user_data,
        "ssh_keys": keys,
    });
    if let Some(Membership { network, firewall }) = membership {
        body["networks"] = json!([network]);
        body["firewalls"] = json!([{ "firewall": firewall }]);
    }
    if let Some(id) = placement_group {
        body["placement_group"] = json!(id);
    }
    body
}
