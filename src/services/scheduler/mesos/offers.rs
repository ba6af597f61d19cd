use crate::core::{Offer, ReservationList, StatusUpdate, decimal};
use mesoform_mesos::{Attribute, RangeSet, Resources, TaskStatus, ValueType, agent_capability};
use std::collections::BTreeMap;

/// Converts an offer, without resources of unsupported kinds, such as revocable ones.
pub fn offer(offer: mesoform_mesos::Offer) -> Offer {
    let mut attributes = attributes(&offer.attributes);
    // Constraints refer to the parts of the fault domain as `@region` and `@zone`.
    for part in ["region", "zone"] {
        let name = &offer.extra.get("domain").unwrap_or_default()["fault_domain"][part]["name"];
        if let Some(name) = name.as_str() {
            attributes.insert(format!("@{part}"), name.to_owned());
        }
    }
    let mut resources = Resources::new();
    for resource in offer.resources.iter().filter_map(|resource| Resources::read([resource]).ok()) {
        resources.add(&resource);
    }
    let beyond_ports = RangeSet::new([(u64::from(u16::MAX) + 1, u64::MAX)]);
    resources.subtract(&Resources::new().with_ranges("ports", beyond_ports));
    Offer {
        id: offer.id.value,
        agent_id: offer.agent_id.value,
        address: offer.url.and_then(|url| url.address.ip.or(url.address.hostname)),
        host: offer.hostname,
        attributes,
        written_attributes: written_attributes(&offer.attributes),
        resources: resources.unreserved(),
        reserved: resources.reserved(),
        total: offer
            .extra
            .get("mesoform_total")
            .and_then(|it| serde_json::from_value(it.clone()).ok()),
        is_engine_silent: false,
        can_reserve: offer.agent_capabilities.iter().any(|it| it == agent_capability::RESERVATIONS),
    }
}

pub fn reservations(list: mesoform_mesos::ReservationList) -> ReservationList {
    let connected = list.agents.into_iter().filter(|agent| agent.is_connected);
    let agents = connected.map(|agent| Offer {
        agent_id: agent.agent_id.value,
        host: agent.hostname,
        attributes: attributes(&agent.attributes),
        written_attributes: written_attributes(&agent.attributes),
        reserved: agent.reserved,
        ..Offer::default()
    });
    ReservationList {
        agents: agents.collect(),
        hosts: list.settled_hosts.into_iter().collect(),
        is_complete: list.unknown_hosts.is_empty(),
    }
}

fn attributes(all: &[Attribute]) -> BTreeMap<String, String> {
    all.iter().filter_map(|it| Some((it.name.clone(), attribute_text(it)?))).collect()
}

fn written_attributes(all: &[Attribute]) -> BTreeMap<String, String> {
    let parsed = all.iter().filter(|it| it.kind != ValueType::Text);
    parsed.filter_map(|it| Some((it.name.clone(), it.text.clone()?.value))).collect()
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
