//! Which host connects to which port of which other host. `docs/reference/ports.md` has the same list.

use crate::{ClusterSpec, HostSpec, Service};
use mesoform_settings::ResourceSettings;
use std::fmt;

/// All hosts of an overlay network reach each other. Each is tried with this many, so that the work stays linear.
const OVERLAY_PEERS: usize = 8;

/// What listens on a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    Service(Service),
    Tasks,
    ExternalEtcd,
}

/// A port, or a range of which only the last port is tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Port {
    pub first: u16,
    pub last: u16,
    pub purpose: Purpose,
}

impl Port {
    pub fn of(service: Service, number: u16) -> Self {
        Self { first: number, last: number, purpose: Purpose::Service(service) }
    }

    pub fn is_udp(self) -> bool {
        self.purpose == Purpose::Service(Service::Overlay)
    }

    /// The number, or the range with this separator.
    pub fn numbers(self, separator: char) -> String {
        match self.first == self.last {
            true => self.first.to_string(),
            false => format!("{}{separator}{}", self.first, self.last),
        }
    }
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let purpose = match self.purpose {
            Purpose::Service(service) => service.name(),
            Purpose::Tasks => "tasks",
            Purpose::ExternalEtcd => "etcd",
        };
        write!(f, "{}{} ({purpose})", self.numbers('-'), if self.is_udp() { "/udp" } else { "" })
    }
}

/// A connection that a service opens.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Need {
    pub source: String,
    /// The name in the inventory; for an external etcd, its address.
    pub target: String,
    pub address: String,
    pub port: Port,
}

impl Need {
    pub fn is_local(&self) -> bool {
        self.source == self.target
    }
}

/// The connections that `source` opens.
pub(crate) fn needs_of(spec: &ClusterSpec, source: &HostSpec) -> Vec<Need> {
    use Service::{Agent, Balancer, Dns, Master, Overlay, Quorum, Scheduler};
    let (options, ports) = (&spec.options, spec.options.ports);
    let clients_of_ports: [(Service, u16, &[Service]); 8] = [
        (Quorum, ports.quorum_client, &[Master, Scheduler]),
        (Quorum, ports.quorum_peer, &[Quorum]),
        (Master, ports.master, &[Master, Scheduler]),
        (Master, ports.master_agents, &[Agent, Scheduler, Overlay]),
        (Master, ports.master_enrolment, &Service::ALL),
        (Agent, ports.agent, &[Master, Scheduler]),
        (Scheduler, ports.scheduler, &[Master, Scheduler, Agent, Dns, Balancer]),
        (Balancer, options.balancer.api_port, &[Balancer, Scheduler]),
    ];
    let runs_any = |services: &[Service]| services.iter().any(|service| source.runs(*service));
    let mut targets: Vec<(&HostSpec, Port)> = Vec::new();
    for (service, number, _) in
        clients_of_ports.into_iter().filter(|(.., clients)| runs_any(clients))
    {
        targets.extend(spec.hosts_with(service).map(|host| (host, Port::of(service, number))));
    }
    // For health checks, and for requests.
    if runs_any(&[Scheduler, Balancer]) {
        targets.extend(
            spec.hosts_with(Agent).flat_map(|host| task_ports(host).map(move |port| (host, port))),
        );
    }
    if source.runs(Overlay) {
        let ring = spec
            .hosts
            .iter()
            .chain(&spec.hosts)
            .skip_while(|host| host.name != source.name)
            .skip(1);
        let peers = ring.take_while(|host| host.name != source.name).take(OVERLAY_PEERS);
        targets.extend(peers.map(|host| (host, Port::of(Overlay, options.overlay.needed_port()))));
    }
    let need = |target: &str, address: &str, port| Need {
        source: source.name.clone(),
        target: target.into(),
        address: address.into(),
        port,
    };
    let of_hosts = targets.into_iter().filter(|(host, _)| host.name != source.name);
    let endpoints = spec
        .etcd
        .iter()
        .filter(|_| runs_any(&[Master, Scheduler]))
        .flat_map(|etcd| &etcd.endpoints);
    let of_etcd = endpoints.filter_map(|endpoint| {
        let (address, number) = endpoint.rsplit_once(':')?;
        let (address, number) = (address.trim_matches(['[', ']']), number.parse().ok()?);
        Some(need(
            address,
            address,
            Port { first: number, last: number, purpose: Purpose::ExternalEtcd },
        ))
    });
    // `status` asks each service on its own host, and a rule for a port may apply to loopback, too.
    let own = clients_of_ports.into_iter().filter(|(service, ..)| source.runs(*service));
    let own =
        own.map(|(service, number, _)| need(&source.name, "127.0.0.1", Port::of(service, number)));
    of_hosts
        .map(|(host, port)| need(&host.name, &host.address, port))
        .chain(own)
        .chain(of_etcd)
        .collect()
}

pub(super) fn task_ports(agent: &HostSpec) -> impl Iterator<Item = Port> {
    let ranges = agent.resources.ports.as_deref().unwrap_or(&[ResourceSettings::DEFAULT_PORTS]);
    ranges.iter().map(|&(first, last)| Port { first, last, purpose: Purpose::Tasks })
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::{ExtraVars, Inventory};

    fn spec(inventory: &str) -> ClusterSpec {
        crate::resolve(
            &Inventory::parse(inventory, "hosts.ini".as_ref(), &ExtraVars::default()).unwrap(),
        )
        .unwrap()
    }

    #[test]
    fn only_ports_that_a_host_uses_are_needed() {
        let spec =
            spec("[masters]\nm[1:3]\n[agents]\na[1:2]\n[all:vars]\nmesoform_agent_port=6000\n");
        let ports = |source, target: &str| {
            let needs = needs_of(&spec, spec.host(source).unwrap())
                .into_iter()
                .filter(|need| need.target == target);
            needs.map(|need| need.port.numbers('-')).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(ports("m1", "m2"), "2379 2380 5050 5055 5056 8080");
        assert_eq!(ports("m1", "a1"), "6000 31000-32000");
        assert_eq!(ports("a1", "m1"), "5055 5056 8080");
        assert_eq!(ports("a1", "a2"), "");
        assert_eq!(ports("a1", "a1"), "6000");
    }

    #[test]
    fn each_host_of_a_large_overlay_is_tried_from_a_few_others() {
        let spec = spec("[masters]\nm1\n[agents]\na[1:40]\n[all:vars]\nmesoform_overlay=yes\n");
        let needs: Vec<Need> = spec.hosts.iter().flat_map(|host| needs_of(&spec, host)).collect();
        for host in &spec.hosts {
            let sources =
                needs.iter().filter(|need| need.port.is_udp() && need.target == host.name);
            assert_eq!(sources.count(), OVERLAY_PEERS, "{}", host.name);
        }
    }
}
