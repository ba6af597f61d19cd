//! Checks that the range and the port of the overlay network are free on a host.

use crate::OverlayOptions;
use mesoform_subnets::{
    BRIDGE_INTERFACE, ENGINE_NETWORK, Ipv4Net, OverlayRange, VXLAN_INTERFACE, WIREGUARD_INTERFACE,
};
use mesoform_transport::shell_word;
use std::net::Ipv4Addr;
use thiserror::Error;

/// Prints the input of [`check`], and changes nothing.
pub(crate) const SCRIPT: &str = include_str!("overlay.sh");

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum OverlayProblem {
    #[error(
        "the range {range} of the overlay network overlaps its {what}; set mesoform_overlay_range \
         to a private range that your networks do not use"
    )]
    Overlap { range: OverlayRange, what: String },
    #[error(
        "UDP port {0} of the overlay network is in use (`ss -lunp sport = :{0}` shows the process; \
         without one, it is a VXLAN interface); set mesoform_overlay_port to a free port"
    )]
    PortInUse(u16),
    #[error("UDP port {0} for WireGuard is in use; set mesoform_wireguard_port to a free port")]
    TunnelPortInUse(u16),
    #[error(
        "its kernel has no WireGuard, which mesoform_overlay=encrypted needs; use Linux 5.6 or later with the module wireguard, or set mesoform_overlay=yes for a network without encryption"
    )]
    NoWireGuard,
    #[error(
        "its own rules of nftables would drop the traffic of apps from WireGuard; run `{command}` there, and save the rules"
    )]
    ClosedChain { command: String },
    #[error(
        "its UDP port {port} for WireGuard gets no packets from {sources}; open it, also at your provider. `mesoform doctor` prints the commands for the host's firewall"
    )]
    BlockedPort { port: u16, sources: String },
    #[error(
        "its containers use the range {found}, which is not inside mesoform_overlay_range \
         ({wanted}); to change the range, run `up` with mesoform_overlay=no first"
    )]
    OtherRange { found: Ipv4Net, wanted: OverlayRange },
}

/// Whether the host's own network already has the needed port, from the output of [`SCRIPT`].
pub(crate) fn has_port(output: &str, options: &OverlayOptions) -> bool {
    let (device, key) = match options.is_encrypted {
        true => (WIREGUARD_INTERFACE, "wireguard-port: "),
        false => (VXLAN_INTERFACE, "port: "),
    };
    // During a switch back, WireGuard runs without a setting.
    let port = output.lines().find_map(|line| line.strip_prefix(key)?.trim().parse::<u16>().ok());
    output.contains(&format!(" dev {device} ")) && port.is_none_or(|it| it == options.needed_port())
}

/// The problems of a host, from the output of [`SCRIPT`].
pub(crate) fn check(
    output: &str,
    range: OverlayRange,
    options: &OverlayOptions,
) -> Vec<OverlayProblem> {
    let (mut problems, port, has_port) =
        (Vec::new(), options.needed_port(), has_port(output, options));
    let (mut overlaps, mut is_port_used) = (Vec::new(), false);
    for line in output.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        match words[..] {
            ["network", name, ref subnets @ ..] if name != ENGINE_NETWORK => {
                let found = subnets.iter().filter_map(|subnet| network(subnet));
                let found = found.filter(|subnet| range.overlaps(*subnet));
                overlaps.extend(found.map(|net| format!("container network {name} ({net})")));
            }
            ["route", ..] => match route(&words) {
                Some((found, VXLAN_INTERFACE | WIREGUARD_INTERFACE)) => {
                    let is_other = words.contains(&"link") && !range.net().contains(&found);
                    problems.extend(
                        is_other.then_some(OverlayProblem::OtherRange { found, wanted: range }),
                    );
                }
                Some((to, device))
                    if device != BRIDGE_INTERFACE && range.conflicts_with_route(to) =>
                {
                    overlaps.push(format!("network {to} on {device}"));
                }
                _ => {}
            },
            ["nameserver", address, ..] if network(address).is_some_and(|a| range.overlaps(a)) => {
                overlaps.push(format!("name server {address}"));
            }
            ["udp", _, local, ..] => is_port_used |= local.ends_with(&format!(":{port:04X}")),
            ["no-wireguard"] => problems.push(OverlayProblem::NoWireGuard),
            ["closed", family, table, chain] if !has_port => {
                let chain = [family, table, chain].map(shell_word).join(" ");
                let command = format!(
                    "nft insert rule {chain} iifname {{ {WIREGUARD_INTERFACE}, {BRIDGE_INTERFACE} }} accept"
                );
                problems.push(OverlayProblem::ClosedChain { command });
            }
            _ => {}
        }
    }
    // One network has several routes, so only the first overlap is reported.
    problems
        .extend(overlaps.into_iter().next().map(|what| OverlayProblem::Overlap { range, what }));
    if is_port_used && !has_port {
        problems.push(if options.is_encrypted {
            OverlayProblem::TunnelPortInUse(port)
        } else {
            OverlayProblem::PortInUse(port)
        });
    }
    problems
}

/// The destination and the interface in `route [TYPE] DESTINATION … dev NAME …`.
fn route<'a>(words: &[&'a str]) -> Option<(Ipv4Net, &'a str)> {
    let destination = words.iter().take(3).find_map(|word| network(word))?;
    Some((destination, words.iter().skip_while(|word| **word != "dev").nth(1)?))
}

fn network(text: &str) -> Option<Ipv4Net> {
    text.parse().ok().or_else(|| text.parse::<Ipv4Addr>().ok().map(Ipv4Net::from))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const FREE: &str = "network podman 10.88.0.0/16\n\
        route default via 10.40.0.1 dev eth0\n\
        route 0.0.0.0/1 via 10.8.0.1 dev tun0\n\
        route unreachable 10.0.0.0/8\n\
        route local 192.0.2.5 dev eth0 table local proto kernel scope host src 192.0.2.5\n\
        udp  123: 3500007F:0035 00000000:12B5 07\n\
        nameserver 127.0.0.53\n";
    const VXLAN_SOCKET: &str = "udp  902: 00000000:12B5 00000000:0000 07\n";
    const RUNNING: &str = "route 10.32.0.0/12 dev mesoform-vxlan scope link src 10.32.7.1 metric 1\n\
        route 10.32.9.0/24 via 10.32.9.1 dev mesoform-vxlan src 10.32.7.1 onlink\n\
        route 10.32.7.0/24 dev mesoform0 proto kernel scope link src 10.32.7.1\n\
        port: 4789\n";

    fn problems(lines: &str, range: &str) -> String {
        let problems =
            check(&format!("{FREE}{lines}"), range.parse().unwrap(), &OverlayOptions::default());
        problems.iter().map(|problem| format!("{problem}\n")).collect()
    }

    #[test]
    fn used_addresses_and_ports_are_named() {
        assert_eq!(problems("", "10.32.0.0/12"), "");
        for (lines, expected) in [
            ("route 10.0.0.0/8 via 10.0.0.1 dev ens10", "its network 10.0.0.0/8 on ens10;"),
            ("route local 10.33.0.9 dev lo table local", "its network 10.33.0.9/32 on lo;"),
            ("network shop fd00::/64 10.40.0.0/24", "its container network shop (10.40.0.0/24);"),
            ("nameserver 10.32.0.10", "its name server 10.32.0.10;"),
            (VXLAN_SOCKET, "UDP port 4789"),
        ] {
            let found = problems(lines, "10.32.0.0/12");
            assert!(found.contains(expected), "{found}");
        }
    }

    #[test]
    fn range_of_a_running_network_can_only_grow() {
        let running = format!("{RUNNING}{VXLAN_SOCKET}");
        assert_eq!(problems(&running, "10.32.0.0/12"), "");
        assert_eq!(problems(&running, "10.32.0.0/11"), "");
        let found = problems(&running, "172.24.0.0/16");
        assert!(found.starts_with("its containers use the range 10.32.0.0/12"), "{found}");
        assert_eq!(found.lines().count(), 1);
    }

    proptest! {
        #[test]
        fn any_output_is_read(output in "((route|udp|network|port:|dev|10.32.0.1/?[0-9]?|.)[ \n]){0,30}") {
            let problems = check(&output, "10.32.0.0/12".parse().unwrap(), &OverlayOptions::default());
            prop_assert!(problems.len() <= 1, "{problems:?}");
        }
    }
}
