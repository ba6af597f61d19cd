use super::{has_duplicates, read_name};
use crate::model::read::Object;
use crate::model::unknown_fields::warn_unknown;
use crate::model::{Network, NetworkMode, PortDefinition, PortMapping, Problems, Protocol};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const FIELDS: [&str; 6] =
    ["name", "containerPort", "hostPort", "protocol", "labels", "networkNames"];

/// A port of a pod's container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Endpoint {
    pub name: String,
    /// 0: the same as the host port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container_port: Option<u16>,
    /// 0: any free port. `None`: the port exists only at the pod's own address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_port: Option<u16>,
    /// Any names. All but `udp`, such as `http`, stand for TCP.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub protocol: Vec<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub network_names: Vec<String>,
}

impl Endpoint {
    /// `networks` are those of the pod.
    pub(super) fn read(object: &Object<'_>, networks: &[Network], problems: &mut Problems) -> Self {
        warn_unknown(object, &FIELDS, problems);
        let has_mode = |mode| networks.iter().any(|network| network.mode == mode);
        let has_named_network = has_mode(NetworkMode::Container);
        let endpoint = Self {
            name: read_name(object, problems),
            container_port: object.port("containerPort", problems),
            host_port: object.port("hostPort", problems).or((!has_named_network).then_some(0)),
            protocol: object.text_list("protocol", problems).unwrap_or_default(),
            labels: object.text_map("labels", problems).unwrap_or_default(),
            network_names: object.text_list("networkNames", problems).unwrap_or_default(),
        };
        let port_path = object.path("containerPort");
        if endpoint.container_port.is_some() && has_mode(NetworkMode::Host) {
            let message = "is not allowed when using host-mode networking; set 'networks' with \
                           the mode container/bridge, or listen on $ENDPOINT_<NAME>";
            problems.add(&port_path, message);
        }
        if object.get("containerPort").is_none() && has_named_network {
            problems.add(&port_path, "is required when using container-mode networking");
        }
        if has_duplicates(&endpoint.protocol) {
            let message = "Duplicate protocols within the same endpoint are not allowed";
            problems.add(&object.path("protocol"), message);
        }
        let is_known = |name: &String| networks.iter().any(|it| it.name.as_ref() == Some(name));
        if !endpoint.network_names.iter().all(is_known) {
            problems.add(&object.path("networkNames"), "must name the network of the pod");
        }
        endpoint
    }

    /// The endpoint in the host's network.
    pub(super) fn to_definition(&self) -> PortDefinition {
        PortDefinition {
            port: self.host_port.unwrap_or_default(),
            name: Some(self.name.clone()),
            protocol: self.transport(),
            labels: self.labels.clone(),
        }
    }

    /// The endpoint in a network of the pod's own.
    pub(super) fn to_mapping(&self) -> PortMapping {
        PortMapping {
            container_port: self.container_port.unwrap_or_default(),
            host_port: self.host_port,
            labels: self.labels.clone(),
            name: Some(self.name.clone()),
            protocol: self.transport(),
            ..PortMapping::default()
        }
    }

    fn transport(&self) -> Protocol {
        match self.protocol.iter().filter(|name| name.eq_ignore_ascii_case("udp")).count() {
            0 => Protocol::Tcp,
            count if count == self.protocol.len() => Protocol::Udp,
            _ => Protocol::Both,
        }
    }
}
