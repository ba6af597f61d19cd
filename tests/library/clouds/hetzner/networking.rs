//! Networks, firewalls and placement groups, after `schema/` and `error.go` of hcloud-go.

use super::{Inner, Reply, Request, error, invalid_input, page};
use serde_json::{Value, json};

const CREATED: &str = "2026-01-01T00:00:00Z";

#[derive(Default)]
pub(super) struct Networking {
    pub networks: Vec<Value>,
    pub firewalls: Vec<Value>,
    pub placement_groups: Vec<Value>,
    /// The firewalls of deleted servers. The API refuses to delete each once.
    pub detaching: Vec<Value>,
}

impl Networking {
    fn of_kind(&mut self, kind: &str) -> &mut Vec<Value> {
        match kind {
            "networks" => &mut self.networks,
            "firewalls" => &mut self.firewalls,
            _ => &mut self.placement_groups,
        }
    }

    /// Returns the name of an invalid field of a new server, and the reason.
    pub fn check_order(
        &self,
        order: &Value,
        zone: &Value,
    ) -> Result<(), (&'static str, &'static str)> {
        for id in order["networks"].as_array().into_iter().flatten() {
            let network = self.networks.iter().find(|it| it["id"] == *id);
            let subnets = network.ok_or(("networks", "network not found"))?["subnets"].as_array();
            if !subnets.into_iter().flatten().any(|subnet| subnet["network_zone"] == *zone) {
                return Err(("networks", "no subnet in the network zone of the server"));
            }
        }
        if let Some(id) = order.get("placement_group")
            && self.placement_groups.iter().all(|it| it["id"] != *id)
        {
            return Err(("placement_group", "placement group not found"));
        }
        let is_known = |id| self.firewalls.iter().any(|it| it["id"] == id);
        firewalls_of(order).all(is_known).then_some(()).ok_or(("firewalls", "firewall not found"))
    }
}

pub(super) fn firewalls_of(order: &Value) -> impl Iterator<Item = Value> {
    order["firewalls"].as_array().into_iter().flatten().map(|it| it["firewall"].clone())
}

impl Inner {
    pub(super) fn networking(&self, kind: &str, rest: &[&str], request: &Request) -> Reply {
        let (mut state, body) = (self.state(), &request.body);
        let Some((id, rest)) = rest.split_first() else {
            if request.method == "GET" {
                let selector = request.query("label_selector").unwrap_or_default();
                let (name, value) = selector.split_once('=').unwrap_or_default();
                let found =
                    state.networking.of_kind(kind).iter().filter(|it| it["labels"][name] == value);
                return page(request, kind, found.cloned().collect());
            }
            if state.networking.of_kind(kind).iter().any(|it| it["name"] == body["name"]) {
                return error(409, "uniqueness_error", "name is already used");
            }
            let id = state.next_id();
            let (object, answer) = if kind == "networks" {
                let network = network(id, body);
                (network.clone(), json!({ "network": network }))
            } else if kind == "placement_groups" {
                let group = json!({
                    "id": id, "name": body["name"], "labels": body["labels"], "created": CREATED,
                    "type": body["type"], "servers": [],
                });
                (group.clone(), json!({ "placement_group": group }))
            } else {
                let Some(rules) = rules(body) else {
                    return invalid_input("rules", "invalid rule");
                };
                let firewall = json!({
                    "id": id, "name": body["name"], "labels": body["labels"], "created": CREATED, "rules": rules,
                    "applied_to": body["apply_to"].as_array().cloned().unwrap_or_default(),
                });
                let action = state.start_action("set_firewall_rules", id);
                (firewall.clone(), json!({ "firewall": firewall, "actions": [action] }))
            };
            state.networking.of_kind(kind).push(object);
            return Reply::Json(201, answer);
        };
        let id = json!(id.parse::<u64>().ok());
        let Some(index) = state.networking.of_kind(kind).iter().position(|it| it["id"] == id)
        else {
            return error(404, "not_found", "not found");
        };
        match (request.method.as_str(), kind, rest) {
            ("POST", "firewalls", ["actions", "set_rules"]) => {
                let Some(rules) = rules(body) else {
                    return invalid_input("rules", "invalid rule");
                };
                state.networking.firewalls[index]["rules"] = rules;
                Reply::Json(
                    201,
                    json!({ "actions": [state.start_action("set_firewall_rules", 0)] }),
                )
            }
            ("DELETE", _, []) => {
                let is_used =
                    state.servers.iter().any(|it| firewalls_of(&it.order).any(|it| it == id));
                if is_used || std::mem::take(&mut state.networking.detaching).contains(&id) {
                    return error(422, "resource_in_use", "firewall is still in use");
                }
                state.networking.of_kind(kind).remove(index);
                Reply::Text(204, "Cache-Control: no-cache", "")
            }
            _ => error(404, "not_found", "not found"),
        }
    }
}

fn network(id: u64, body: &Value) -> Value {
    let mut subnets = body["subnets"].as_array().cloned().unwrap_or_default();
    subnets.iter_mut().for_each(|subnet| subnet["gateway"] = json!("10.0.0.1"));
    json!({
        "id": id, "name": body["name"], "labels": body["labels"], "created": CREATED, "ip_range": body["ip_range"],
        "subnets": subnets, "routes": [], "servers": [], "load_balancers": [], "protection": { "delete": false },
        "expose_routes_to_vswitch": false,
    })
}

/// The rules as responses have them. `None` if one is invalid.
fn rules(body: &Value) -> Option<Value> {
    let rule = |rule: &Value| {
        let has_ports = matches!(rule["protocol"].as_str()?, "tcp" | "udp");
        let sources = rule["source_ips"].as_array().filter(|all| !all.is_empty())?;
        let is_block =
            |it: &Value| it.as_str()?.parse::<ipnet::IpNet>().ok().filter(|it| *it == it.trunc());
        (has_ports == rule["port"].is_string() && sources.iter().all(|it| is_block(it).is_some())).then(|| {
            json!({
                "direction": rule["direction"], "source_ips": sources, "destination_ips": [],
                "protocol": rule["protocol"], "port": rule["port"], "description": rule["description"],
            })
        })
    };
    body["rules"].as_array()?.iter().map(rule).collect()
}
