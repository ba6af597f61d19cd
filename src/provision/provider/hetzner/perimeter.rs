//! The cluster's network and firewall. Hetzner's firewalls do not filter the private network, and a packet passes if
//! any firewall of the server allows it.

use super::Hetzner;
use super::write::{PREFIX, cluster_labels};
use crate::http::Call;
use crate::{Perimeter, Protection, ProviderError};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Apart from the default ranges of the overlay network, Docker and Podman.
const RANGE: &str = "10.0.0.0/16";
/// The description of our rules. Others are the operator's, and stay.
const OURS: &str = "mesoform";
/// A firewall stays in use for a moment after its last server was deleted.
const MAX_DELETIONS: u32 = 30;
const RETRIES: u32 = 2;

/// The ids that a new server refers to.
pub(super) struct Membership {
    pub network: u64,
    pub firewall: u64,
}

impl Hetzner {
    /// After a lost response, the next attempt sees whether the request had an effect.
    pub(super) async fn update_perimeter(
        &self,
        wanted: &Perimeter,
        is_check: bool,
    ) -> Result<Protection, ProviderError> {
        for _ in 0..RETRIES {
            match self.try_update(wanted, is_check).await {
                Err(ProviderError::Lost { .. }) => tokio::time::sleep(super::POLL_INTERVAL).await,
                result => return result,
            }
        }
        self.try_update(wanted, is_check).await
    }

    async fn try_update(
        &self,
        wanted: &Perimeter,
        is_check: bool,
    ) -> Result<Protection, ProviderError> {
        let locations = match self.list("/locations", &[], "locations").await {
            // Compatible services may have no networks.
            Err(error) if error.is_missing() => return Ok(Protection::Unsupported),
            locations => locations?,
        };
        let is_used =
            |it: &&Value| wanted.locations.iter().any(|name| super::catalog::is_called(it, name));
        let zones = locations.iter().filter(is_used).filter_map(|it| it["network_zone"].as_str());
        let zone = match Vec::from_iter(zones.collect::<BTreeSet<_>>())[..] {
            [zone] => zone,
            [] => return Ok(Protection::Unsupported),
            ref zones => {
                let zones = zones.join(", ");
                return Ok(Protection::Impossible(format!(
                    "they are in several network zones ({zones})"
                )));
            }
        };
        let name = format!("{}-{}", wanted.cluster, wanted.cluster_id);
        let labels = cluster_labels(&wanted.cluster, &wanted.cluster_id);
        let (rules, mut requests) = (rules(wanted), Vec::new());
        let ports: Vec<String> = wanted.open_ports.iter().map(u16::to_string).collect();
        let ports = ports.join(", ");
        if self.of_cluster("networks", &wanted.cluster_id).await?.is_none() {
            let subnet = json!({ "type": "cloud", "ip_range": RANGE, "network_zone": zone });
            let body =
                json!({ "name": name, "labels": labels, "ip_range": RANGE, "subnets": [subnet] });
            requests.push((
                format!("create a private network {RANGE} in {zone}"),
                "/networks".to_owned(),
                body,
            ));
        }
        match self.of_cluster("firewalls", &wanted.cluster_id).await? {
            None => {
                let ids = wanted.machines.iter().filter_map(|id| id.parse::<u64>().ok());
                let servers: Value =
                    ids.map(|id| json!({ "type": "server", "server": { "id": id } })).collect();
                let body =
                    json!({ "name": name, "labels": labels, "rules": rules, "apply_to": servers });
                requests.push((
                    format!("create a firewall with the open ports {ports}"),
                    "/firewalls".to_owned(),
                    body,
                ));
            }
            Some(firewall) => {
                let found = firewall["rules"].as_array().into_iter().flatten().map(as_request);
                let (ours, others): (Vec<_>, Vec<_>) =
                    found.partition(|it| it["description"] == OURS);
                if ours.len() != rules.len() || !rules.iter().all(|rule| ours.contains(rule)) {
                    let path = format!("/firewalls/{}/actions/set_rules", firewall["id"]);
                    let all = [rules, others].concat();
                    requests.push((
                        format!("update the firewall, with the open ports {ports}"),
                        path,
                        json!({ "rules": all }),
                    ));
                }
            }
        }
        for (_, path, body) in requests.iter().filter(|_| !is_check) {
            self.call_and_wait(Call::post(path, Some(body))).await?;
        }
        Ok(Protection::Active(requests.into_iter().map(|(change, ..)| change).collect()))
    }

    pub(super) async fn membership(&self, cluster_id: &str) -> Result<Membership, ProviderError> {
        let id = async |kind: &str| {
            let id =
                self.of_cluster(kind, cluster_id).await?.and_then(|found| found["id"].as_u64());
            id.ok_or_else(|| self.client.malformed(&format!("GET /{kind}"), "the cluster has none"))
        };
        Ok(Membership { network: id("networks").await?, firewall: id("firewalls").await? })
    }

    pub(super) async fn remove_perimeter(&self, cluster_id: &str) -> Result<(), ProviderError> {
        for kind in ["firewalls", "networks", "placement_groups"] {
            let found = match self.of_cluster(kind, cluster_id).await {
                Err(error) if error.is_missing() => None,
                found => found?,
            };
            let Some(path) = found.map(|it| format!("/{kind}/{}", it["id"])) else { continue };
            for attempt in 1..=MAX_DELETIONS {
                match self.client.call(Call::delete(&path)).await {
                    Err(ProviderError::Refused { cause, .. })
                        if cause.ends_with("(resource_in_use)") && attempt < MAX_DELETIONS =>
                    {
                        tokio::time::sleep(super::POLL_INTERVAL).await;
                    }
                    Err(error) if !error.is_missing() => return Err(error),
                    _ => break,
                }
            }
        }
        Ok(())
    }

    pub(super) async fn of_cluster(
        &self,
        kind: &str,
        id: &str,
    ) -> Result<Option<Value>, ProviderError> {
        let selector = format!("{PREFIX}cluster-id={id}");
        let found = self.list(&format!("/{kind}"), &[("label_selector", &selector)], kind).await?;
        Ok(found.into_iter().next())
    }
}

/// Without rules for outgoing packets, all of those pass.
fn rules(perimeter: &Perimeter) -> Vec<Value> {
    let rule = |protocol: &str, port: Option<String>, sources: &[String]| {
        as_request(&json!({
            "description": OURS, "direction": "in", "protocol": protocol, "port": port, "source_ips": sources,
        }))
    };
    let everyone = ["0.0.0.0/0", "::/0"].map(str::to_owned);
    let trusted: Vec<String> =
        perimeter.trusted_networks.iter().map(|it| it.trunc().to_string()).collect();
    let open =
        perimeter.open_ports.iter().map(|port| rule("tcp", Some(port.to_string()), &everyone));
    let all_ports = ["tcp", "udp"].map(|it| rule(it, Some("1-65535".to_owned()), &trusted));
    // Path MTU discovery needs ICMP.
    open.chain([rule("icmp", None, &everyone)])
        .chain(all_ports.into_iter().filter(|_| !trusted.is_empty()))
        .collect()
}

/// Responses have `null` and empty lists, which requests leave out.
fn as_request(rule: &Value) -> Value {
    let mut rule = rule.as_object().cloned().unwrap_or_default();
    rule.retain(|_, value| !value.is_null() && value.as_array().is_none_or(|it| !it.is_empty()));
    for list in rule.values_mut().filter_map(Value::as_array_mut) {
        list.sort_by_key(Value::to_string);
    }
    rule.into()
}
