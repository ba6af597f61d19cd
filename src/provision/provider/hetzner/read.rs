//! Parses the API's responses.

use super::write;
use crate::http::{PageInfo, message};
use crate::{Device, Event, Labels, State};
use jiff::Timestamp;
use serde_json::Value;
use std::net::{IpAddr, Ipv6Addr};

pub(super) fn page(response: &Value) -> PageInfo {
    let page = &response["meta"]["pagination"];
    PageInfo { more: page["next_page"].is_number(), total: page["total_entries"].as_u64() }
}

/// Returns `None` for an object without an id.
pub(super) fn device(value: &Value) -> Option<Device> {
    let id = value["id"].as_u64()?.to_string();
    let provider_state = value["status"].as_str().unwrap_or("unknown").to_owned();
    let name = |value: &Value| value["name"].as_str().unwrap_or_default().to_owned();
    // Compatible services may still have `datacenter`, which Hetzner has replaced by `location`.
    let location = match &value["location"] {
        Value::Null => &value["datacenter"]["location"],
        location => location,
    };
    let (labels, tags) = labels(value);
    let private = value["private_net"].as_array().into_iter().flatten();
    Some(Device {
        id,
        state: state(&provider_state),
        provider_state,
        progress: None,
        public: public(&value["public_net"]),
        private: private.filter_map(|net| net["ip"].as_str()?.parse().ok()).next(),
        plan: name(&value["server_type"]),
        location: name(location),
        created: value["created"].as_str().and_then(|time| time.parse().ok()),
        terminate_at: None,
        labels,
        tags,
    })
}

fn state(provider_state: &str) -> State {
    match provider_state {
        "running" => State::Active,
        "off" => State::Off,
        "deleting" => State::Gone,
        _ => State::Pending,
    }
}

fn labels(value: &Value) -> (Labels, Vec<String>) {
    let (mut labels, mut others) = (Labels::default(), Vec::new());
    for (name, value) in value["labels"].as_object().into_iter().flatten() {
        let value = value.as_str().unwrap_or_default();
        if !name.strip_prefix(write::PREFIX).is_some_and(|name| labels.set(name, value)) {
            others.push(format!("{name}={value}"));
        }
    }
    (labels, others)
}

/// The public address, preferably IPv4. For IPv6, the API returns a network, and the server has the
/// first address of that network.
fn public(net: &Value) -> Option<IpAddr> {
    if let Some(address) = net["ipv4"]["ip"].as_str().and_then(|ip| ip.parse().ok()) {
        return Some(address);
    }
    let (network, _) = net["ipv6"]["ip"].as_str()?.split_once('/')?;
    let network: Ipv6Addr = network.parse().ok()?;
    Some(Ipv6Addr::from(u128::from(network) | 1).into())
}

pub(super) fn event(value: &Value) -> Option<Event> {
    let command = value["command"].as_str()?;
    let status = value["status"].as_str().unwrap_or("unknown");
    let error = value["error"]["message"].as_str().filter(|_| status == "error");
    let text = match error {
        Some(error) => format!("{command}: {status}: {error}"),
        None => format!("{command}: {status}"),
    };
    let time = value["started"].as_str().unwrap_or_default().to_owned();
    Some(Event { time, text, user_data_failed: false })
}

/// The ids of the servers that an action creates, each with the time when the action began.
pub(super) fn created_servers(action: &Value) -> Vec<(Option<Timestamp>, u64)> {
    if action["command"] != "create_server" {
        return Vec::new();
    }
    let began = action["started"].as_str().and_then(|time| time.parse().ok());
    let resources = action["resources"].as_array().into_iter().flatten();
    let servers = resources.filter(|resource| resource["type"] == "server");
    servers.filter_map(|server| Some((began, server["id"].as_u64()?))).collect()
}

/// The cause of a failed action.
pub(super) fn action_error(action: &Value) -> String {
    message(&action["error"]).unwrap_or_else(|| "no reason is given".to_owned())
}

/// The hourly price of a server type, with the VAT and in the currency of the account.
pub(super) fn price(pricing: &Value, server_type: &str, location: &str) -> Option<String> {
    let types = pricing["server_types"].as_array()?;
    let prices = types.iter().find(|one| one["name"] == server_type)?["prices"].as_array()?;
    let price = prices.iter().find(|price| price["location"] == location)?;
    let price: f64 = price["price_hourly"]["gross"].as_str()?.parse().ok()?;
    Some(format!("{price:.4} {} an hour", pricing["currency"].as_str()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_server_without_ipv4_has_the_first_address_of_its_network() {
        let value = json!({
            "id": 7, "status": "initializing", "labels": {"mesoform-host": "h1", "team": "a"}, "location": null,
            "datacenter": {"location": {"name": "fsn1"}}, "private_net": null, "created": null,
            "public_net": {"ipv4": null, "ipv6": {"ip": "2001:db8:1::/64"}},
        });
        let device = device(&value).unwrap();
        assert_eq!(device.public, Some("2001:db8:1::1".parse().unwrap()));
        assert_eq!((device.state, device.location.as_str()), (State::Pending, "fsn1"));
        assert_eq!((device.labels.host.as_str(), device.tags), ("h1", vec!["team=a".to_owned()]));
    }

    #[test]
    fn nulls_and_wrong_types_are_accepted() {
        let value = json!({
            "id": 7, "status": null, "labels": {"mesoform-host": "h1", "team": null}, "location": null,
            "datacenter": null, "server_type": "cx23", "public_net": null, "private_net": [null, {"ip": null}],
            "created": 12,
        });
        let device = device(&value).unwrap();
        assert_eq!((device.state, device.status().as_str()), (State::Pending, "unknown"));
        assert_eq!((device.labels.host.as_str(), device.address()), ("h1", None));
        assert_eq!(super::device(&json!({ "id": null })), None);
        assert_eq!(event(&json!({ "command": null })), None);
        let resources = json!([null, { "id": 7, "type": "server" }]);
        let action = json!({ "command": "create_server", "started": null, "resources": resources });
        assert_eq!(created_servers(&action), [(None, 7)]);
        assert_eq!(price(&json!({ "server_types": [null] }), "cx23", "fsn1"), None);
        assert!(!page(&json!({ "meta": null })).more);
    }
}
