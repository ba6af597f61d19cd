use crate::names::{NamedApp, NamedPort, Naming};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The parts of an app's definition that decide its names and routes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct App {
    /// Such as `/shop/web`.
    pub id: Arc<str>,
    pub labels: BTreeMap<String, String>,
    pub ports: Vec<Port>,
    pub naming: Naming,
    pub has_health_checks: bool,
    pub privacy: Privacy,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub canary: Option<Canary>,
    /// The routes that it asks for, and that another app holds; see [`crate::routes::claims`].
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub lost_routes: BTreeSet<String>,
    /// Its instances only finish their requests, so any other app may have its routes.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_removed: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceAddress>,
}

/// A new version that gets a share of the requests. The rest of the [`App`] is the stable version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Canary {
    pub version: String,
    pub percent: u8,
}

/// The scheduler's decision by [`crate::routes::PrivacyRules`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Privacy {
    #[default]
    Public,
    /// It has no route, and its host ports answer only the cluster.
    Private,
    /// It has routes, but its host ports answer only the cluster.
    Guarded,
    /// Its labels ask for privacy, but the cluster was upgraded, and treats it as before.
    Unprotected,
}

impl Privacy {
    pub fn closes_host_ports(self) -> bool {
        matches!(self, Self::Private | Self::Guarded)
    }
}

/// A port of an app.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Port {
    pub name: Option<String>,
    pub protocol: Protocol,
    /// The port on which balancers may listen for the app; 0 if there is none.
    pub service_port: u16,
    /// The `containerPort` of a port mapping.
    pub container_port: Option<u16>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Whether an HTTP health check uses this port.
    pub has_http_check: bool,
}

impl Port {
    /// The service ports that the scheduler assigns.
    pub const AUTOMATIC: std::ops::RangeInclusive<u16> = 10_000..=20_000;
}

/// The protocols of a port.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    #[default]
    Tcp,
    Udp,
    #[serde(rename = "udp,tcp", alias = "tcp,udp")]
    Both,
}

impl Protocol {
    pub fn has_tcp(self) -> bool {
        self != Self::Udp
    }

    pub fn has_udp(self) -> bool {
        self != Self::Tcp
    }
}

impl App {
    /// The app as the rules for DNS names see it.
    pub fn named(&self) -> NamedApp<'_> {
        let ports = self.ports.iter().map(|port| NamedPort {
            name: port.name.as_deref(),
            container_port: port.container_port,
            tcp: port.protocol.has_tcp(),
            udp: port.protocol.has_udp(),
        });
        NamedApp {
            id: &self.id,
            labels: &self.labels,
            naming: &self.naming,
            ports: ports.collect(),
        }
    }
}

/// An address that outlasts the instances of its app. Agents translate it to one of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceAddress {
    pub address: Ipv4Addr,
    /// Whether the app asks for at most one instance.
    pub is_single: bool,
}
