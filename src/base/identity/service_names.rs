//! The names under which the cluster's DNS service lists the cluster's own services.

use crate::Role;

/// The DNS service numbers the masters that answer.
const MAX_MASTERS: u8 = 7;
const MAX_LABEL: usize = 63;

impl Role {
    /// The names that the certificate of this service on `host` has, besides those of the host.
    pub fn names_in_dns(self, host: &str) -> Vec<String> {
        let (in_mesos, in_consul): (&[&str], &[&str]) = match self {
            Self::Quorum => (&[], &["quorum", "zookeeper", "zookeeper-2181"]),
            Self::Master => (&["leader", "master"], &["master", "mesos"]),
            Self::Scheduler => (&["marathon"], &["scheduler", "marathon", "consul"]),
            Self::Agent => (&["slave", "agent"], &["agent"]),
            Self::Balancer => (&[], &["balancer"]),
            _ => return Vec::new(),
        };
        let mut names: Vec<String> = in_mesos.iter().map(|name| format!("{name}.mesos")).collect();
        names.extend(in_consul.iter().map(|name| format!("{name}.service.consul")));
        if matches!(self, Self::Master | Self::Scheduler) {
            names.extend(in_consul.iter().map(|name| format!("leader.{name}.service.consul")));
        }
        if self == Self::Master {
            names.extend((0..MAX_MASTERS).map(|index| format!("master{index}.mesos")));
        }
        let host = host.to_ascii_lowercase();
        if host.len() <= MAX_LABEL && !host.contains(':') {
            names.push(format!("{host}.node.consul"));
            let label = host.replace(['.', '_'], "-");
            names.extend((self == Self::Agent).then(|| format!("{label}.slave.mesos")));
        }
        names
    }
}
