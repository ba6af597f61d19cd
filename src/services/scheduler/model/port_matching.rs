//! Finds the ports that have the same purpose in two versions of an app.

use super::{AppDefinition, Protocol};

/// What identifies a port. Service ports do not, since automatic ones are assigned by position.
struct Identity<'a> {
    index: usize,
    /// The number of the app's ports.
    count: usize,
    name: Option<&'a str>,
    protocol: Protocol,
    container_port: Option<u16>,
    hosts: Option<&'a str>,
    /// Whether a balancer may route to it, depending on its settings.
    is_exposed: bool,
}

/// Each rule pairs the old and new ports that the rules before it have left, in their order.
const RULES: [fn(&Identity<'_>, &Identity<'_>) -> bool; 7] = [
    |old, new| old.name.is_some() && old.name == new.name,
    |old, new| old.is_exposed && old.hosts.is_some() && old.hosts == new.hosts,
    |old, new| old.container_port.is_some() && old.container_port == new.container_port,
    |old, new| old.is_exposed && new.is_exposed && (old.index, old.count) == (new.index, new.count),
    |old, new| old.is_exposed && new.is_exposed,
    // At most its labels have changed.
    |old, new| {
        (old.index, old.count, old.name, old.container_port)
            == (new.index, new.count, new.name, new.container_port)
    },
    |old, new| !old.is_exposed && !new.is_exposed,
];

impl AppDefinition {
    /// For each port, the index of the same port in the version `old`.
    pub fn matching_ports(&self, old: &Self) -> Vec<Option<usize>> {
        if self.config_version() == old.config_version() {
            return (0..self.ports().count()).map(Some).collect();
        }
        let (ports, mut unmatched) = (identities(self), identities(old));
        let mut matches = vec![None; ports.len()];
        for rule in RULES {
            for (new, found) in ports.iter().zip(&mut matches).filter(|(_, it)| it.is_none()) {
                let at =
                    unmatched.iter().position(|old| share_protocol(old, new) && rule(old, new));
                *found = at.map(|at| unmatched.remove(at).index);
            }
        }
        matches
    }
}

/// The spellings of marathon-lb.
fn is_true(flag: &str) -> bool {
    ["true", "t", "yes", "y", "on", "1"].iter().any(|it| flag.eq_ignore_ascii_case(it))
}

fn share_protocol(a: &Identity<'_>, b: &Identity<'_>) -> bool {
    a.protocol == b.protocol || [a.protocol, b.protocol].contains(&Protocol::Both)
}

fn identities(app: &AppDefinition) -> Vec<Identity<'_>> {
    let first_tcp = app.ports().position(|port| port.protocol != Protocol::Udp);
    let count = app.ports().count();
    let identities = app.ports().enumerate().map(|(index, port)| {
        let label = |name| app.labels.get(&format!("HAPROXY_{index}_{name}")).map(|it| it.trim());
        let has_route = first_tcp == Some(index)
            || label("VHOST").or(label("GROUP")).is_some()
            || app.labels.contains_key("HAPROXY_GROUP");
        Identity {
            index,
            count,
            name: port.name,
            protocol: port.protocol,
            container_port: port.mapping.map(|it| it.container_port).filter(|port| *port != 0),
            hosts: label("VHOST"),
            is_exposed: has_route && label("ENABLED").is_none_or(is_true),
        }
    });
    identities.collect()
}
