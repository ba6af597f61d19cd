//! Parses the API's responses. Each field may be missing, null or of another type, contrary to the published schema.

use super::write;
use crate::http::PageInfo;
use crate::{Device, Event, Labels, QueuedOrder, State};
use serde_json::Value;
use std::net::IpAddr;

pub(super) fn text(value: &Value, name: &str) -> Option<String> {
    value[name].as_str().map(str::to_owned)
}

/// Reads the pagination data. API-compatible providers may leave out the link to the next page.
pub(super) fn page(response: &Value) -> PageInfo {
    let meta = &response["meta"];
    let number = |name: &str| meta[name].as_u64();
    let more_follow = || Some(number("current_page")? < number("last_page")?);
    let more = meta["next"]["href"].is_string() || more_follow().unwrap_or_default();
    PageInfo { more, total: number("total") }
}

/// Returns `None` for an object without an id.
pub(super) fn device(value: &Value) -> Option<Device> {
    let provider_state = text(value, "state").unwrap_or_else(|| "unknown".to_owned());
    let (labels, tags) = tags(value);
    let slug = |name: &str, key: &str| value[name][key].as_str().unwrap_or_default().to_owned();
    let location = match value["metro"]["code"].as_str() {
        Some(metro) => metro.to_owned(),
        None => slug("facility", "code"),
    };
    Some(Device {
        id: text(value, "id")?,
        state: state(&provider_state),
        provider_state,
        progress: value["provisioning_percentage"]
            .as_f64()
            .map(|percent| percent.clamp(0.0, 100.0) as u8),
        public: address(value, true),
        private: address(value, false),
        plan: slug("plan", "slug"),
        location,
        created: time(value, "created_at"),
        terminate_at: time(value, "termination_time"),
        labels,
        tags,
    })
}

/// Converts a batch (a request for machines) to a queued order. Returns `None` if the batch has
/// ended, already has its machine, or was not created by mesoform.
pub(super) fn queued_order(batch: &Value) -> Option<QueuedOrder> {
    // mesoform orders each machine in a batch of its own.
    let is_single = batch["quantity"].as_u64().is_none_or(|quantity| quantity == 1);
    let has_machine = batch["devices"].as_array().is_some_and(|machines| !machines.is_empty());
    if matches!(batch["state"].as_str()?, "completed" | "failed") || !is_single || has_machine {
        return None;
    }
    // These fields are not in the published API, but compatible services may echo them from the
    // request.
    let has_tags = batch["tags"].as_array().is_some_and(|tags| !tags.is_empty());
    Some(QueuedOrder {
        id: text(batch, "id"),
        created: time(batch, "created_at"),
        labels: has_tags.then(|| tags(batch).0),
        hostname: batch["hostnames"][0].as_str().map(str::to_owned),
    })
}

fn state(provider_state: &str) -> State {
    match provider_state {
        "active" => State::Active,
        "inactive" => State::Off,
        "failed" => State::Failed,
        "deprovisioning" | "deleted" => State::Gone,
        _ => State::Pending,
    }
}

fn tags(value: &Value) -> (Labels, Vec<String>) {
    let (mut labels, mut others) = (Labels::default(), Vec::new());
    for tag in value["tags"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        let ours = tag.strip_prefix(write::PREFIX).and_then(|tag| tag.split_once('='));
        if !ours.is_some_and(|(name, value)| labels.set(name, value)) {
            others.push(tag.to_owned());
        }
    }
    (labels, others)
}

/// Prefers IPv4. Ignores elastic IPs, which can move to another machine: their `management` is false.
fn address(value: &Value, public: bool) -> Option<IpAddr> {
    let all = value["ip_addresses"].as_array().into_iter().flatten();
    let is_match = |one: &&Value| one["public"] == public && one["management"] != false;
    let read = |one: &Value| one["address"].as_str()?.parse::<IpAddr>().ok();
    let mut all: Vec<IpAddr> = all.filter(is_match).filter_map(read).collect();
    all.sort_by_key(IpAddr::is_ipv6);
    all.first().copied()
}

fn time(value: &Value, name: &str) -> Option<jiff::Timestamp> {
    value[name].as_str()?.parse().ok()
}

pub(super) fn event(value: &Value) -> Option<Event> {
    // `interpolated` is `body` with the values of its variables.
    let words = ["interpolated", "body", "type"].iter().find_map(|name| text(value, name));
    // A machine's own status reports ("user states") have the types `user.1000` to `user.1099`, but
    // compatible services may use other types. So every failed event counts as a user-data failure,
    // except for installation steps, which the provider may repeat after a failure.
    let is_provisioning =
        value["type"].as_str().is_some_and(|kind| kind.starts_with("provisioning"));
    let user_data_failed = value["state"] == "failed" && !is_provisioning;
    let time = text(value, "created_at").unwrap_or_default();
    Some(Event { time, text: words?, user_data_failed })
}

/// The price of a plan per hour. Some metros have their own price.
pub(super) fn price(plan: &Value, metro: &str) -> Option<f64> {
    let mut metros = plan["available_in_metros"].as_array().into_iter().flatten();
    let metro = metros.find(|one| one["code"] == metro);
    let metro_price = metro.and_then(|one| one["price"]["hour"].as_f64());
    metro_price.or_else(|| plan["pricing"]["hour"].as_f64())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn metros_may_have_their_own_price() {
        let plan = json!({
            "pricing": {"hour": 0.75},
            "available_in_metros": [{"href": "/metros/1"}, {"code": "sv", "price": {"hour": 0.9}}, {"code": "da"}],
        });
        assert_eq!(
            ["any", "sv", "da"].map(|metro| price(&plan, metro)),
            [0.75, 0.9, 0.75].map(Some)
        );
        assert_eq!(price(&json!({ "pricing": null, "available_in_metros": null }), "sv"), None);
    }

    #[test]
    fn only_unfinished_batches_are_queued_orders() {
        let batch = |state: Value, quantity: Value, devices: Value| {
            queued_order(&json!({ "state": state, "quantity": quantity, "devices": devices }))
        };
        assert_eq!(batch(json!("queued"), json!(1), json!([])), Some(QueuedOrder::default()));
        assert_eq!(
            batch(json!("in_progress"), json!(null), json!(null)),
            Some(QueuedOrder::default())
        );
        let machine = json!([{ "href": "/devices/1" }]);
        for (state, quantity, devices) in [
            (json!("completed"), 1, json!([])),
            (json!("failed"), 1, json!([])),
            (json!("queued"), 5, json!([])),
            (json!("in_progress"), 1, machine),
            (json!(null), 1, json!([])),
        ] {
            assert_eq!(batch(state.clone(), json!(quantity), devices), None, "{state} {quantity}");
        }
        let echoed = queued_order(&json!({
            "state": "queued", "created_at": "2026-01-01T00:00:00Z", "hostnames": ["m1"], "tags": ["mesoform:host=m1"],
        }));
        let echoed = echoed.unwrap();
        assert_eq!(echoed.created, "2026-01-01T00:00:00Z".parse().ok());
        assert_eq!(echoed.hostname.as_deref(), Some("m1"));
        assert_eq!(echoed.labels.unwrap().host, "m1");
    }

    #[test]
    fn nulls_and_wrong_types_are_accepted() {
        let value = json!({
            "id": "d1", "hostname": null, "state": null, "description": 7, "facility": null, "metro": "sv",
            "plan": null, "tags": [null, 3, "mesoform:host=h1", "mesoform:other=x", "rack:a"],
            "ip_addresses": [null, {"address": null}, {"address": "2001:db8::1", "public": true},
                {"address": "192.0.2.7", "public": true, "management": null}, {"address": "10.0.0.7", "public": false}],
            "created_at": 12, "termination_time": null, "provisioning_percentage": "soon",
        });
        let device = device(&value).unwrap();
        assert_eq!((device.state, device.status().as_str()), (State::Pending, "unknown"));
        assert_eq!(device.public, Some([192, 0, 2, 7].into()));
        assert_eq!(device.private, Some([10, 0, 0, 7].into()));
        assert_eq!(device.labels.host, "h1");
        assert_eq!(device.tags, ["mesoform:other=x", "rack:a"]);
        assert_eq!(super::device(&json!({ "id": null })), None);
        assert_eq!(event(&json!({ "body": null, "interpolated": null })), None);
    }

    #[test]
    fn failed_provisioning_step_is_no_failure_of_user_data() {
        let user_data_failed = |kind: &str, state: &str| {
            let value = json!({ "type": kind, "state": state, "body": "text" });
            event(&value).unwrap().user_data_failed
        };
        assert!(user_data_failed("user.1001", "failed"));
        assert!(!user_data_failed("user.1001", "running"));
        assert!(!user_data_failed("provisioning.104", "failed"));
    }
}
