use super::Problems;
use super::port_definition::Protocol;
use super::read::Object;
use super::unknown_fields::warn_unknown;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Marks a mapping that takes its container port from the ports that the image exposes. Definitions
/// for Marathon 0.6 need this, since they contain no container ports. The mark is a label, so that
/// it is preserved when a client reads an app and sends it back.
const EXPOSED_LABEL: &str = "MESOFORM_EXPOSED_PORT";

/// Maps a port of the container.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PortMapping {
    /// 0: the same as the host port, or any port if there is no host port. See also [`Self::takes_port_from_image`].
    #[serde(default)]
    pub container_port: u16,
    /// 0: any free port. `None`: no host port, which is only possible in networks with an address
    /// for each task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_port: Option<u16>,
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(default)]
    pub protocol: Protocol,
    /// For load balancers. 0: not assigned yet.
    #[serde(default)]
    pub service_port: u16,
    /// Empty: all networks of the app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub network_names: Vec<String>,
}

impl PortMapping {
    /// The default of a container without mappings.
    pub fn default_list() -> Vec<Self> {
        vec![Self { name: Some("default".to_owned()), ..Self::default() }]
    }

    /// A mapping with a free host port. The n-th such mapping gets the n-th port that the image exposes.
    pub(super) fn exposed(service_port: u16) -> Self {
        let labels = BTreeMap::from([(EXPOSED_LABEL.to_owned(), "true".to_owned())]);
        Self { service_port, labels, host_port: Some(0), ..Self::default() }
    }

    /// Whether the container port is unset, and is taken from the ports that the image exposes.
    pub fn takes_port_from_image(&self) -> bool {
        self.container_port == 0
            && self.labels.get(EXPOSED_LABEL).is_some_and(|value| value == "true")
    }

    /// Reads the list `portMappings`.
    pub(super) fn read_all(object: &Object<'_>, problems: &mut Problems) -> Option<Vec<Self>> {
        let list = object.objects("portMappings", problems)?;
        Some(list.iter().map(|mapping| Self::read(mapping, problems)).collect())
    }

    fn read(object: &Object<'_>, problems: &mut Problems) -> Self {
        warn_unknown(object, &FIELDS, problems);
        let name = object.string("name", problems);
        if name.as_deref().is_some_and(|name| !is_valid_name(name)) {
            let message = "must consist of lower case letters, digits and dashes, and must not begin \
                           or end with a dash";
            problems.add(&object.path("name"), message);
        }
        Self {
            name,
            container_port: object.port("containerPort", problems).unwrap_or_default(),
            host_port: object.port("hostPort", problems),
            service_port: object.port("servicePort", problems).unwrap_or_default(),
            protocol: object.choice("protocol", problems).unwrap_or_default(),
            labels: object.text_map("labels", problems).unwrap_or_default(),
            network_names: object.text_list("networkNames", problems).unwrap_or_default(),
        }
    }
}

const FIELDS: [&str; 7] =
    ["containerPort", "hostPort", "labels", "name", "protocol", "servicePort", "networkNames"];

pub(super) fn is_valid_name(name: &str) -> bool {
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    !name.is_empty() && name.chars().all(fits) && !name.starts_with('-') && !name.ends_with('-')
}
