use crate::core::{Offer, StatusUpdate, decimal, milli};
use mesoform_mesos::{Attribute, Resource, Resources, TaskStatus, ValueType};
use std::collections::BTreeMap;

/// Converts an offer, without resources that only some tasks can use, such as reserved ones.
pub fn offer(offer: mesoform_mesos::Offer) -> Offer {
    let mut attributes: BTreeMap<String, String> = offer
        .attributes
        .iter()
        .filter_map(|a| Some((a.name.clone(), attribute_text(a)?)))
        .collect();
    // Constraints refer to the parts of the fault domain as `@region` and `@zone`.
    for part in ["region", "zone"] {
        let name = &offer.extra.get("domain").unwrap_or_default()["fault_domain"][part]["name"];
        if let Some(name) = name.as_str() {
            attributes.insert(format!("@{part}"), name.to_owned());
        }
    }
    let unrestricted: Vec<&Resource> = offer
        .resources
        .iter()
        .filter(|r| Resources::read([*r]).is_ok_and(|r| !r.has_reservations()))
        .collect();
    Offer {
        id: offer.id.value,
        agent_id: offer.agent_id.value,
        address: offer.url.and_then(|url| url.address.ip.or(url.address.hostname)),
        host: offer.hostname,
        attributes,
        cpus: amount(&unrestricted, "cpus"),
        mem: amount(&unrestricted, "mem"),
        disk: amount(&unrestricted, "disk"),
        ports: ports(&unrestricted),
    }
}

/// The sum of the resource `name`, in thousandths of its unit.
fn amount(resources: &[&Resource], name: &str) -> i64 {
    let named = resources.iter().filter(|r| r.name == name);
    named.filter_map(|r| r.scalar).map(|s| milli(s.value)).sum()
}

fn ports(resources: &[&Resource]) -> Vec<(u16, u16)> {
    let named = resources.iter().filter(|r| r.name == "ports");
    let ranges = named.filter_map(|r| r.ranges.as_ref()).flat_map(|r| &r.range);
    let valid = ranges.filter(|r| r.begin <= r.end);
    valid.filter_map(|r| Some((u16::try_from(r.begin).ok()?, u16::try_from(r.end).ok()?))).collect()
}

/// An attribute as text for constraints, in Marathon's format.
fn attribute_text(attribute: &Attribute) -> Option<String> {
    match attribute.kind {
        ValueType::Text => Some(attribute.text.as_ref()?.value.clone()),
        ValueType::Scalar => Some(decimal(attribute.scalar?.value)),
        ValueType::Set => {
            let mut items = attribute.set.as_ref()?.item.clone();
            items.sort();
            Some(format!("{{{}}}", items.join(",")))
        }
        ValueType::Ranges => {
            let mut ranges = attribute.ranges.as_ref()?.range.clone();
            ranges.sort_by_key(|r| r.begin);
            let ranges: Vec<String> =
                ranges.iter().map(|r| format!("{}-{}", r.begin, r.end)).collect();
            Some(format!("[{}]", ranges.join(",")))
        }
    }
}

/// Converts a status for the core.
pub fn status_update(status: TaskStatus) -> StatusUpdate {
    let networks = status.container_status.iter().flat_map(|container| &container.network_infos);
    let addresses = networks.flat_map(|network| &network.ip_addresses);
    StatusUpdate {
        addresses: addresses.filter_map(|address| address.ip_address.clone()).collect(),
        healthy: status.healthy,
        task_id: status.task_id.value,
        agent_id: status.agent_id.map(|id| id.value),
        state: status.state,
        uuid: status.uuid.map(|uuid| uuid.0),
        message: status.message.unwrap_or_default(),
        reason: status.reason,
    }
}
