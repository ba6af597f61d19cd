//! Creates the bodies of requests.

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

/// `keys` are the ids of the SSH keys, which the API expects as text here.
pub(super) fn server(device: &NewDevice, keys: &[u64]) -> Value {
    let keys: Vec<String> = keys.iter().map(u64::to_string).collect();
    json!({
        "name": device.hostname,
        "server_type": device.plan,
        "location": device.location,
        "image": device.image,
        "labels": labels(&device.labels, &device.tags),
        "user_data": device.user_data,
        "ssh_keys": keys,
    })
}
