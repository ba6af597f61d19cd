//! The commands that open ports in each kind of firewall.

use crate::network::Port;
use mesoform_subnets::WIREGUARD_INTERFACE;
use mesoform_transport::shell_word;
use std::collections::BTreeSet;
use std::net::IpAddr;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Firewall {
    Ufw,
    Firewalld,
    Iptables,
    /// A chain of nftables.
    Nftables {
        family: String,
        table: String,
        chain: String,
    },
}

/// Lets some machines use some ports.
pub(super) struct Opening<'a> {
    /// The rule is for the host that connects, and `peers` are the targets.
    pub is_outgoing: bool,
    pub peers: &'a BTreeSet<IpAddr>,
    pub ports: &'a BTreeSet<Port>,
    /// For firewalld; `None` for its default zone.
    pub zone: Option<&'a String>,
    /// Some of the ports were tried through WireGuard, where packets have other addresses.
    pub needs_tunnel: bool,
}

impl Firewall {
    pub fn parse(words: &[&str]) -> Option<Self> {
        Some(match *words {
            ["ufw"] => Self::Ufw,
            ["firewalld"] => Self::Firewalld,
            ["iptables"] => Self::Iptables,
            ["nftables", family, table, chain] => {
                Self::Nftables { family: family.into(), table: table.into(), chain: chain.into() }
            }
            _ => return None,
        })
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::Ufw => "ufw",
            Self::Firewalld => "firewalld",
            Self::Iptables => "iptables",
            Self::Nftables { .. } => "nftables",
        }
    }

    /// Whether the rules of [`Self::commands`] outlast a reboot.
    pub fn stores_rules(&self) -> bool {
        matches!(self, Self::Ufw | Self::Firewalld)
    }

    /// One command for each protocol and version of IP. The rules take precedence over those that exist.
    pub(super) fn commands(&self, opening: &Opening) -> Vec<String> {
        let mut commands = Vec::new();
        for (protocol, is_ipv6) in [("tcp", false), ("udp", false), ("tcp", true), ("udp", true)] {
            let peers: Vec<String> = opening
                .peers
                .iter()
                .filter(|peer| peer.is_ipv6() == is_ipv6)
                .map(IpAddr::to_string)
                .collect();
            let ports = opening.ports.iter().filter(|port| port.is_udp() == (protocol == "udp"));
            let ports: Vec<String> =
                ports.map(|port| port.numbers(self.range_separator())).collect();
            if !peers.is_empty() && !ports.is_empty() && self.filters(is_ipv6) {
                let for_peer = |peer: &str| {
                    for_each("port", &ports, |port| {
                        self.rule(opening, is_ipv6, protocol, peer, port)
                    })
                };
                commands.push(for_each("peer", &peers, for_peer));
            }
        }
        // The overlay service adds such rules to the other firewalls.
        if opening.needs_tunnel
            && let Self::Nftables { family, table, chain } = self
        {
            let chain = [family, table, chain].map(shell_word).join(" ");
            let side = if opening.is_outgoing { "oifname" } else { "iifname" };
            commands.push(format!("nft insert rule {chain} {side} {WIREGUARD_INTERFACE} accept"));
        }
        commands
    }

    fn range_separator(&self) -> char {
        if matches!(self, Self::Ufw | Self::Iptables) { ':' } else { '-' }
    }

    fn filters(&self, is_ipv6: bool) -> bool {
        let own = if is_ipv6 { "ip6" } else { "ip" };
        !matches!(self, Self::Nftables { family, .. } if family != "inet" && family != own)
    }

    fn rule(
        &self,
        opening: &Opening,
        is_ipv6: bool,
        protocol: &str,
        peer: &str,
        port: &str,
    ) -> String {
        let (six, side) =
            (if is_ipv6 { "6" } else { "" }, if opening.is_outgoing { 'd' } else { 's' });
        match self {
            Self::Ufw => {
                format!("ufw prepend allow proto {protocol} from {peer} to any port {port}")
            }
            // Adding the rule twice avoids a reload, which would drop the rules of container engines.
            Self::Firewalld => {
                let zone = opening
                    .zone
                    .map(|zone| format!(" --zone {}", shell_word(zone)))
                    .unwrap_or_default();
                let family = if is_ipv6 { "ipv6" } else { "ipv4" };
                format!(
                    "for scope in '' --permanent; do firewall-cmd $scope{zone} --add-rich-rule \"rule priority=-1 \
                     family={family} source address={peer} port port={port} protocol={protocol} accept\"; done"
                )
            }
            Self::Iptables => {
                let chain = if opening.is_outgoing { "OUTPUT" } else { "INPUT" };
                format!(
                    "ip{six}tables -I {chain} -{side} {peer} -p {protocol} --dport {port} -j ACCEPT"
                )
            }
            Self::Nftables { family, table, chain } => {
                let chain = [family, table, chain].map(shell_word).join(" ");
                format!(
                    "nft insert rule {chain} ip{six} {side}addr {peer} {protocol} dport {port} accept"
                )
            }
        }
    }
}

/// A loop of the shell, unless there is only one value.
fn for_each(variable: &str, values: &[String], command: impl Fn(&str) -> String) -> String {
    match values {
        [value] => command(value),
        _ => format!(
            "for {variable} in {}; do {}; done",
            values.join(" "),
            command(&format!("${variable}"))
        ),
    }
}
