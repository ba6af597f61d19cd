use super::Problems;
use super::read::Object;
use super::unknown_fields::warn_unknown;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The protocols of a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Protocol {
    #[default]
    #[serde(rename = "tcp")]
    Tcp,
    #[serde(rename = "udp")]
    Udp,
    #[serde(rename = "udp,tcp", alias = "tcp,udp")]
    Both,
}

impl Protocol {
    /// The names of the protocols in Mesos.
    pub const fn names(self) -> &'static [&'static str] {
        match self {
            Self::Tcp => &["tcp"],
            Self::Udp => &["udp"],
            Self::Both => &["udp", "tcp"],
        }
    }
}

/// A host port that each instance gets.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PortDefinition {
    /// The service port for load balancers, or the host port if `requirePorts` is set. 0: not
    /// assigned yet.
    #[serde(default)]
    pub port: u16,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default)]
    pub protocol: Protocol,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

impl PortDefinition {
    /// The default of an app without ports.
    pub fn default_list() -> Vec<Self> {
        vec![Self { name: Some("default".to_owned()), ..Self::default() }]
    }

    /// Reads `portDefinitions`, or the older `ports`.
    pub(super) fn read_all(object: &Object<'_>, problems: &mut Problems) -> Option<Vec<Self>> {
        let ports = object.ports("ports", problems);
        let definitions: Option<Vec<Self>> = object
            .objects("portDefinitions", problems)
            .map(|list| list.iter().map(|item| Self::read(item, problems)).collect());
        match (definitions, ports) {
            // Both may be set if their ports are the same, as in Marathon.
            (Some(definitions), Some(ports)) => {
                if !definitions.iter().map(|d| d.port).eq(ports) {
                    problems.add("/", "cannot specify both ports and port definitions");
                }
                Some(definitions)
            }
            (Some(definitions), None) => Some(definitions),
            (None, ports) => {
                let numbered = |port| Self { port, ..Self::default() };
                Some(ports?.into_iter().map(numbered).collect())
            }
        }
    }

    fn read(object: &Object<'_>, problems: &mut Problems) -> Self {
        warn_unknown(object, &["port", "name", "protocol", "labels"], problems);
        Self {
            port: object.port("port", problems).unwrap_or_default(),
            name: object.string("name", problems),
            protocol: object.choice("protocol", problems).unwrap_or_default(),
            labels: object.text_map("labels", problems).unwrap_or_default(),
        }
    }
}
