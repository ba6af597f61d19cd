use mesoform_identity::Role;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use thiserror::Error;

/// A service of the cluster. The variants are in start order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Service {
    /// The replicated key-value store, with the etcd v3 API.
    Quorum,
    /// Manages agents, offers and frameworks.
    Master,
    /// Runs apps.
    Scheduler,
    /// Runs tasks on its host.
    Agent,
    /// Connects the containers of its host with those of the other hosts.
    Overlay,
    /// Resolves the names of apps.
    Dns,
    /// Forwards the requests of users to apps.
    Balancer,
}

/// Aliases on the command line, for operators who know Mesos and Marathon.
const ALIASES: &[(&str, Service)] = &[
    ("zookeeper", Service::Quorum),
    ("zookeeper-equivalent", Service::Quorum),
    ("mesos-master", Service::Master),
    ("mesos-agent", Service::Agent),
    ("mesos-slave", Service::Agent),
    ("marathon", Service::Scheduler),
    ("mesos-dns", Service::Dns),
    ("marathon-lb", Service::Balancer),
];

impl Service {
    pub const ALL: [Self; 7] = [
        Self::Quorum,
        Self::Master,
        Self::Scheduler,
        Self::Agent,
        Self::Overlay,
        Self::Dns,
        Self::Balancer,
    ];

    /// The services that run apps. The others connect the apps with their clients.
    pub const CORE: [Self; 4] = [Self::Quorum, Self::Master, Self::Scheduler, Self::Agent];

    pub fn is_core(self) -> bool {
        Self::CORE.contains(&self)
    }

    /// The services that all other hosts depend on.
    pub const CENTRAL: [Self; 3] = [Self::Quorum, Self::Master, Self::Scheduler];

    /// Whether the service has an HTTP API for users.
    pub fn has_api(self) -> bool {
        matches!(self, Self::Master | Self::Scheduler | Self::Agent | Self::Balancer)
    }

    /// The name in command lines and file names.
    pub fn name(self) -> &'static str {
        match self {
            Self::Quorum => "quorum",
            Self::Master => "master",
            Self::Scheduler => "scheduler",
            Self::Agent => "agent",
            Self::Overlay => "overlay",
            Self::Dns => "dns",
            Self::Balancer => "balancer",
        }
    }

    /// The name of the systemd unit.
    pub fn unit(self) -> String {
        format!("mesoform-{}.service", self.name())
    }

    /// The role in the service's certificate.
    pub fn role(self) -> Role {
        match self {
            Self::Quorum => Role::Quorum,
            Self::Master => Role::Master,
            Self::Scheduler => Role::Scheduler,
            Self::Agent => Role::Agent,
            Self::Overlay => Role::Overlay,
            Self::Dns => Role::Dns,
            Self::Balancer => Role::Balancer,
        }
    }
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

#[derive(Debug, Error, PartialEq, Eq)]
#[error(
    "there is no service {0:?}; the services are quorum (also: zookeeper, zookeeper-equivalent), \
     master (mesos-master), scheduler (marathon), agent (mesos-agent, mesos-slave), overlay, \
     dns (mesos-dns) and balancer (marathon-lb)"
)]
pub struct UnknownService(pub String);

impl FromStr for Service {
    type Err = UnknownService;

    fn from_str(name: &str) -> Result<Self, UnknownService> {
        let service = Self::ALL.into_iter().find(|s| s.name() == name);
        let alias = || ALIASES.iter().find(|(alias, _)| *alias == name).map(|(_, s)| *s);
        service.or_else(alias).ok_or_else(|| UnknownService(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_mesos_and_marathon_are_supported() {
        assert_eq!("zookeeper-equivalent".parse(), Ok(Service::Quorum));
        assert_eq!("marathon".parse(), Ok(Service::Scheduler));
        assert!("chronos".parse::<Service>().unwrap_err().to_string().contains("zookeeper"));
    }
}
