//! Creates the bodies of requests.

use crate::{Labels, NewDevice, Purchase};
use serde_json::{Value, json};

/// Prefix of mesoform's tags.
pub(super) const PREFIX: &str = "mesoform:";

pub(super) fn tag(name: &str, value: &str) -> String {
    format!("{PREFIX}{name}={value}")
}

pub(super) fn tags(labels: &Labels, others: &[String]) -> Vec<String> {
    let ours = labels.pairs().into_iter().map(|(name, value)| tag(name, &value));
    ours.chain(others.iter().cloned()).collect()
}

/// The body of a request for a machine, without its host name. SSH keys are only in the user-data:
/// the API would add keys from this request to the project, and all later machines of the project
/// would accept them.
pub(super) fn device(device: &NewDevice) -> Value {
    let mut body = json!({
        "plan": device.plan,
        "metro": device.location,
        "operating_system": device.image,
        "tags": tags(&device.labels, &device.tags),
        "userdata": device.user_data,
        "no_ssh_keys": true,
    });
    match &device.purchase {
        Purchase::OnDemand => {}
        Purchase::Spot(price) => {
            body["spot_instance"] = json!(true);
            body["spot_price_max"] = json!(price);
        }
        Purchase::Reserved(id) => body["hardware_reservation_id"] = json!(id),
    }
    if let Some(end) = device.terminate_at {
        body["termination_time"] = json!(end.to_string());
    }
    body
}
