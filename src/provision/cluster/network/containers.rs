//! Tries the connections of apps from the networks of running containers, whose packets pass other rules than those of
//! their hosts. Starts no container, and sends no data.

use super::needs::task_ports;
use super::probe::{OPEN, REFUSED, User};
use super::{Prober, Route};
use crate::HostSpec;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The other hosts that each container tries, so that the work stays linear.
const PEERS: usize = 4;
/// Containers refuse connections to this port, which shows that packets arrive.
const DISCARD_PORT: u16 = 9;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Container {
    pid: u32,
    address: IpAddr,
    bridge: String,
    host_port: Option<u16>,
}

impl Container {
    /// Reads `PID ADDRESS BRIDGE 80/tcp=31005 …`.
    pub fn parse(words: &[&str]) -> Option<Self> {
        let [pid, address, bridge, ports @ ..] = words else { return None };
        Some(Self {
            pid: pid.parse().ok()?,
            address: address.parse().ok()?,
            bridge: (*bridge).to_owned(),
            host_port: ports.iter().find_map(|it| it.split_once("/tcp=")?.1.parse().ok()),
        })
    }

    fn is_on_overlay(&self) -> bool {
        self.bridge == mesoform_subnets::BRIDGE_INTERFACE
    }
}

/// A connection from a container on the host `source`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BlockedPath {
    pub source: String,
    pub bridge: String,
    pub target: String,
    pub goal: Goal,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Goal {
    HostPort,
    Container,
}

/// `agents` have their containers. `routes` has the addresses of hosts with names. Returns the number of connections,
/// and the failed ones.
pub(crate) async fn try_from_containers(
    prober: &Prober,
    agents: &[(&HostSpec, &[Container])],
    routes: &BTreeMap<(String, String), Route>,
) -> (usize, Vec<BlockedPath>) {
    let address_of = |host: &HostSpec| {
        let resolved = routes.iter().find_map(|((_, target), route)| match route {
            Route::Found { address, .. } if *target == host.name => Some(*address),
            _ => None,
        });
        host.address
            .parse()
            .ok()
            .or(resolved)
            .filter(|it: &IpAddr| it.is_ipv4() && !it.is_loopback())
    };
    let mut calls = Vec::new();
    for (index, (source, containers)) in agents.iter().enumerate() {
        let Some(from) = containers.iter().max_by_key(|it| it.is_on_overlay()) else { continue };
        let ring = agents.iter().cycle().skip(index).take(agents.len().min(PEERS + 1));
        for (target, theirs) in ring {
            // Engines forward the host ports of containers; those of commands pass other rules.
            let published = theirs.iter().find_map(|it| it.host_port);
            let ports = task_ports(target).map(|range| range.last).take(1).chain(published);
            let host_ports =
                ports.filter_map(|port| Some((Goal::HostPort, address_of(target)?, port)));
            let peer =
                theirs.iter().find(|it| it.is_on_overlay() && from.is_on_overlay() && *it != from);
            let peer = peer.map(|it| (Goal::Container, it.address, DISCARD_PORT));
            calls.extend(host_ports.chain(peer).map(|(goal, address, port)| {
                let (source, target) = (source.name.clone(), target.name.clone());
                let path = BlockedPath { source, bridge: from.bridge.clone(), target, goal };
                (path, format!("connect_from {} {address} {port}", from.pid))
            }));
        }
    }
    let mut answers =
        prober.call_as(User::Root, calls, |(path, call)| (path.source.clone(), call.clone())).await;
    answers.retain(|(_, answer)| !answer.is_empty());
    let tried = answers.len();
    answers.retain(|(_, answer)| ![OPEN, REFUSED].contains(&answer.as_str()));
    (tried, answers.into_iter().map(|((path, _), _)| path).collect())
}
