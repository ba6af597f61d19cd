//! The DNS names of an app, by the rules of Mesos-DNS, Consul with Registrator, and WeaveDNS. The DNS service answers
//! them, and the scheduler shows them.

mod label;
mod registrator;
#[cfg(test)]
mod tests;

pub use label::{MAX_LABEL, app_label, label};
pub use registrator::Service;

pub(crate) use label::domain_name;
use label::task_name;
use mesoform_api::labels::NAMES;
use mesoform_mesos::GroupNames;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Asks for the root's TXT record in the class CHAOS, which the DNS service refuses without asking another server.
pub const PROBE_QUERY: [u8; 17] = [0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 16, 0, 3];

/// Below it, `NAME.APP.GROUP` has the address of the container that asks, since programs listen on their own names.
pub const OWN_ZONE: &str = ".self.mesos";

/// The parts of an app's container and environment that give it names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Naming {
    /// The image without registry, owner and tag.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The container's host name and network aliases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hostnames: Vec<String>,
    /// `SERVICE_NAME`, `SERVICE_TAGS` and `SERVICE_IGNORE`, also with a port.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub registrator: BTreeMap<String, String>,
}

impl Naming {
    /// Selects from an app's Docker `parameters` and its variables. The result has no secrets.
    pub fn new<'a>(
        image: Option<&str>,
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
        env: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let mut settings: Vec<(&str, &str)> = env.into_iter().collect();
        let (mut hostname, mut domain, mut aliases) = (None, None, Vec::new());
        for (key, value) in parameters {
            match key.trim_start_matches('-') {
                "hostname" | "h" => hostname = domain_name(value),
                "domainname" => domain = domain_name(value),
                "network-alias" | "net-alias" => aliases.extend(domain_name(value)),
                "env" | "e" | "label" | "l" => settings.extend(value.trim().split_once('=')),
                _ => {}
            }
        }
        let hostname = hostname.map(|name| match domain {
            Some(domain) if !name.contains('.') => format!("{name}.{domain}"),
            _ => name,
        });
        settings.retain(|(key, _)| registrator::is_setting(key));
        Self {
            image: image.and_then(image_label),
            hostnames: hostname.into_iter().chain(aliases).collect(),
            registrator: settings.into_iter().map(|(k, v)| (k.to_owned(), v.to_owned())).collect(),
        }
    }
}

/// `registry.example.com:5000/owner/name:tag` becomes `name`.
fn image_label(image: &str) -> Option<String> {
    let name = image.rsplit('/').next()?.split([':', '@']).next()?;
    Some(label(name)).filter(|name| !name.is_empty())
}

/// What the label `MESOFORM_NAMES` asks for, without invalid names.
pub fn group_names(app_id: &str, labels: &BTreeMap<String, String>) -> Option<GroupNames> {
    let own = NAMES.text(labels)?.split_whitespace().filter_map(domain_name).collect();
    let group = task_name(app_id.rsplit_once('/')?.0);
    Some(GroupNames {
        domain: format!("{group}.marathon.mesos").trim_start_matches('.').to_owned(),
        own,
        own_domain: Some(format!("{}{OWN_ZONE}", task_name(app_id))),
        host_name: None,
    })
}

/// `shop-web-1` for the first instance of `/shop/web`, as Compose names its containers.
pub fn instance_name(app_id: &str, number: usize) -> String {
    let (app, suffix) =
        (app_id.trim_start_matches('/').replace(['/', '.'], "-"), format!("-{number}"));
    // The end tells the apps of a group apart.
    let end = app.get((app.len() + suffix.len()).saturating_sub(MAX_LABEL)..).unwrap_or_default();
    format!("{}{suffix}", end.trim_start_matches('-'))
}

/// A port of a [`NamedApp`].
#[derive(Debug, Clone, Copy)]
pub struct NamedPort<'a> {
    pub name: Option<&'a str>,
    pub container_port: Option<u16>,
    pub tcp: bool,
    pub udp: bool,
}

/// An app as the rules for names see it. All names are in lower case and without a final dot.
#[derive(Debug, Clone)]
pub struct NamedApp<'a> {
    pub id: &'a str,
    pub labels: &'a BTreeMap<String, String>,
    pub naming: &'a Naming,
    pub ports: Vec<NamedPort<'a>>,
}

impl NamedPort<'_> {
    /// The labels `_tcp` and `_udp` of the port's SRV records.
    pub fn protocol_labels(&self) -> impl Iterator<Item = &'static str> + use<> {
        [self.tcp.then_some("_tcp"), self.udp.then_some("_udp")].into_iter().flatten()
    }
}

impl NamedApp<'_> {
    /// The main names of the app, for people. `zone` is the zone of containers' host names.
    pub fn names(&self, zone: &str) -> Vec<String> {
        let label = app_label(self.id);
        let mut names = vec![format!("{label}.marathon.mesos")];
        for protocol in self.ports.iter().flat_map(NamedPort::protocol_labels) {
            let name = format!("_{label}.{protocol}.marathon.mesos");
            if !names.contains(&name) && label.len() < MAX_LABEL {
                names.push(name);
            }
        }
        let mut services = self.services();
        services.dedup_by_key(|service| service.port);
        services.retain(|service| service.name.len() <= MAX_LABEL);
        names.extend(services.iter().map(|service| format!("{}.service.consul", service.name)));
        names.extend(self.container_names(zone));
        names
    }

    /// What precedes `.marathon.mesos`: for `/shop/web`, Mesos-DNS has both `web-shop` and `web.shop`.
    pub fn task_names(&self) -> Vec<String> {
        let mut names = vec![app_label(self.id), task_name(self.id)];
        names.dedup();
        names
    }

    /// The container's names in `zone`. A short name gets the zone; names in other domains are left out. An app with
    /// names in its group has only these.
    pub fn container_names(&self, zone: &str) -> Vec<String> {
        if let Some(GroupNames { domain, own, .. }) = group_names(self.id, self.labels) {
            let default = format!("{}.marathon.mesos", task_name(self.id));
            return own
                .iter()
                .map(|name| format!("{name}.{domain}"))
                .filter(|name| *name != default)
                .collect();
        }
        let suffix = format!(".{zone}");
        let in_zone = |name: &String| match name.contains('.') {
            true => name.ends_with(&suffix).then(|| name.clone()),
            false => Some(format!("{name}{suffix}")),
        };
        self.naming.hostnames.iter().filter_map(in_zone).collect()
    }
}
