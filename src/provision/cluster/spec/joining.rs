//! The variables for agents that join with the lasting token, and these agents as further lines of the inventory.

use super::balancer::list;
use super::reader::Reader;
use super::{HostSpec, roles};
use ipnet::IpNet;
use mesoform_endpoints::routes::parse_network;
use mesoform_identity::placeholder_for;
use mesoform_inventory::{Host, Inventory, JOINED_GROUP};
use mesoform_plan::has_placeholder;
use mesoform_settings::Attribute;
use serde::Serialize;
use std::collections::BTreeSet;
use std::net::IpAddr;

const NETWORKS: &str = "mesoform_join_from";
const METADATA: &str = "mesoform_metadata_addresses";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct JoinOptions {
    /// `mesoform_join_from`. Empty: no agent may join with the lasting token.
    pub networks: Vec<IpNet>,
    /// `mesoform_metadata_addresses`.
    pub metadata_addresses: Option<Vec<IpAddr>>,
}

/// What the masters need to admit machines that are not in the inventory.
#[derive(Debug, Clone, Default)]
pub struct UnlistedAgents {
    /// An agent with placeholders for each family of addresses.
    pub templates: Vec<HostSpec>,
    /// The groups of the inventory, and its hosts.
    pub reserved_names: BTreeSet<String>,
}

impl JoinOptions {
    pub(super) fn read(reader: &mut Reader) -> Self {
        let networks =
            list(reader, NETWORKS, "10.0.1.0/24,10.0.2.7", parse_network).unwrap_or_default();
        let is_none = |text: String| text.trim().eq_ignore_ascii_case("none");
        let metadata_addresses =
            if reader.get(METADATA).and_then(|var| var.as_text()).is_some_and(is_none) {
                Some(Vec::new())
            } else {
                list(reader, METADATA, "169.254.169.254, or none", |text| text.parse().ok())
            };
        Self { networks, metadata_addresses }
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The INI lines for the agents in `joined`, and for the placeholders of further ones.
pub fn joined_agent_lines(
    inventory: &Inventory,
    options: &JoinOptions,
    joined: &[(&str, IpAddr)],
) -> String {
    let placeholders =
        BTreeSet::from_iter(options.networks.iter().map(|it| placeholder_for(it.addr())));
    let hosts = joined.iter().copied().chain(placeholders);
    let lines =
        String::from_iter(hosts.map(|(name, address)| format!("{name} ansible_host={address}\n")));
    let [_, agents] = roles::group_names(inventory);
    if lines.is_empty() {
        lines
    } else {
        format!("\n[{agents}]\n{lines}\n[{JOINED_GROUP}]\n{lines}")
    }
}

pub(super) fn has_joined(host: &Host) -> bool {
    host.in_group(JOINED_GROUP)
}

/// Adds the attribute by which the scheduler keeps new volumes off a machine that its group may delete.
pub(super) fn with_mark(host: &Host, mut attributes: Vec<Attribute>) -> Vec<Attribute> {
    if has_joined(host) {
        attributes.retain(|attribute| attribute.name != JOINED_GROUP);
        attributes.push(Attribute { name: JOINED_GROUP.to_owned(), value: "true".to_owned() });
    }
    attributes
}

impl UnlistedAgents {
    /// Takes the placeholders out of `hosts`.
    pub(super) fn take_from(hosts: &mut Vec<HostSpec>, inventory: &Inventory) -> Self {
        let is_template = |host: &mut HostSpec| host.has_joined && has_placeholder(&host.name);
        let templates = Vec::from_iter(hosts.extract_if(.., is_template));
        if templates.is_empty() {
            return Self::default();
        }
        let listed = inventory.hosts().filter(|host| !has_joined(host)).map(Host::name);
        let groups = inventory.groups().map(|group| group.name());
        Self {
            templates,
            reserved_names: listed.chain(groups).map(str::to_ascii_lowercase).collect(),
        }
    }
}
