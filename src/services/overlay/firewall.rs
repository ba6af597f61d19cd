//! Lets packets of the overlay network pass the rules of container engines and firewalls. A rule in our own table
//! cannot do that, since a packet must be accepted by all tables. Hosts without these programs need no rules.

use crate::error::{OverlayError, Result};
use crate::topology::Topology;
use ipnet::Ipv4Net;
use mesoform_nftables::Connection;
use mesoform_subnets::PROBE_PORT;
use mesoform_subnets::{
    AppPorts, BRIDGE_INTERFACE as BRIDGE, Subnet, VXLAN_INTERFACE as VXLAN,
    WIREGUARD_INTERFACE as WIREGUARD,
};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;
use tokio::process::Command;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);
/// Docker keeps this chain when it restarts, and runs it before its own rules.
const DOCKER_CHAIN: &str = "DOCKER-USER";
const IPTABLES: &str = "iptables";
const IP6TABLES: &str = "ip6tables";
/// Tells the rules for WireGuard, which change with the host's ports, from those of the operator.
const TUNNEL_RULE_END: &str = "-m comment --comment mesoform-overlay -j ACCEPT";
const EGRESS_COMMENT: &str = "-m comment --comment mesoform-egress";
const TABLES: [&str; 2] = ["filter", "raw"];
/// The input and output interfaces between which packets are forwarded. `docker0` has the containers that were
/// started before the overlay network.
const FORWARDED: [(&str, &str); 4] =
    [(VXLAN, BRIDGE), (BRIDGE, VXLAN), ("docker0", BRIDGE), (BRIDGE, "docker0")];

/// Keeps the rules of iptables.
#[derive(Default)]
pub struct Iptables {
    /// The generation of the packet filter at the last check, with the tunnel's ports and whether there was a bridge.
    checked: Option<(u32, Option<AppPorts>, bool)>,
    /// The output of the last check, by program and table.
    listings: BTreeMap<(&'static str, &'static str), String>,
    /// Whether Docker has ever let packets leave the bridge.
    was_bridge_open: bool,
}

impl Iptables {
    /// Adds the rules that are missing. Returns whether one of them existed at the last check.
    pub async fn update(&mut self, topology: &Topology, has_bridge: bool) -> Result<bool> {
        let ports = topology.encryption.as_ref().map(|encryption| &encryption.own.app_ports);
        let state = Connection::generation().map(|number| (number, ports.cloned(), has_bridge));
        if state.is_some() && state == self.checked {
            return Ok(false);
        }
        let mut is_repair = false;
        let has_ipv6 = ports.is_some() && topology.underlay.address.is_ipv6();
        let of_ipv6 = has_ipv6.then_some((IP6TABLES, "filter"));
        for (program, table) in of_ipv6.into_iter().chain(TABLES.map(|table| (IPTABLES, table))) {
            let listing = list(program, table).await?;
            let mut added =
                if program == IPTABLES { missing_rules(table, &listing) } else { Vec::new() };
            for rule in &added {
                insert(program, table, &listing, rule).await?;
            }
            added.extend(update_tunnel_rules(program, table, &listing, ports).await?);
            let is_main_table = (program, table) == (IPTABLES, "filter");
            if is_main_table {
                self.was_bridge_open |=
                    docker_opens_bridge(&listing) || !egress_rules_in(&listing).is_empty();
                let is_needed = has_bridge && self.was_bridge_open;
                let wanted =
                    if is_needed { egress_rules(&listing, topology.subnet) } else { Vec::new() };
                added.extend(update_egress_rules(wanted).await?);
            }
            // Only Docker's rules in the table `raw` matter.
            let is_last = is_main_table && !has_docker_chain(&listing);
            let before = self.listings.insert((program, table), listing).unwrap_or_default();
            is_repair |= rules_in(&before).any(|rule| added.iter().any(|new| new == rule));
            if is_last {
                break;
            }
        }
        self.checked = state;
        Ok(is_repair)
    }

    /// Whether Docker has a network with the bridge.
    pub fn has_docker_network(&self) -> bool {
        self.listings.get(&(IPTABLES, "filter")).is_some_and(|listing| docker_opens_bridge(listing))
    }
}

/// Docker 28 has moved this rule to a chain of its own.
fn docker_opens_bridge(listing: &str) -> bool {
    let has = |rule: &str| rules_in(listing).any(|found| found == rule);
    has(&format!("FORWARD -i {BRIDGE} ! -o {BRIDGE} -j ACCEPT"))
        || has("FORWARD -j DOCKER-FORWARD") && has(&format!("DOCKER-FORWARD -i {BRIDGE} -j ACCEPT"))
}

/// Whether Docker also lets replies in, and lets containers reach each other.
fn docker_passes_all(listing: &str) -> bool {
    let has = |part: &str| rules_in(listing).any(|rule| rule.ends_with(part));
    let has_replies =
        has(&format!("-o {BRIDGE} -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT"))
            || listing.contains("--match-set docker-ext-bridges");
    let has_neighbours = has(&format!("FORWARD -i {BRIDGE} -o {BRIDGE} -j ACCEPT"))
        || has(&format!("DOCKER-FORWARD -i {BRIDGE} -j ACCEPT"));
    docker_opens_bridge(listing) && has_replies && has_neighbours
}

/// A reload removes Docker's rules, and often leaves a policy or a last rule that drops the rest. These rules then let
/// containers open connections, except to Docker's other networks. They come after all other rules of the operator.
fn egress_rules(listing: &str, subnet: Subnet) -> Vec<String> {
    let drops_rest = listing.contains("-P FORWARD DROP") || forward_rules(listing).any(drops_all);
    if docker_passes_all(listing) || !drops_rest || has_allow_list(listing, subnet) {
        return Vec::new();
    }
    let mut rules = Vec::new();
    if has_docker_chain(listing) {
        rules.push(format!("FORWARD -i {BRIDGE} {EGRESS_COMMENT} -j {DOCKER_CHAIN}"));
    }
    rules.push(format!("FORWARD -i {BRIDGE} ! -o br-+ {EGRESS_COMMENT} -j ACCEPT"));
    rules.push(format!(
        "FORWARD -o {BRIDGE} -m conntrack --ctstate RELATED,ESTABLISHED {EGRESS_COMMENT} -j ACCEPT"
    ));
    rules
}

fn forward_rules(listing: &str) -> impl Iterator<Item = &str> {
    rules_in(listing).filter(|rule| rule.starts_with("FORWARD "))
}

fn drops_all(rule: &str) -> bool {
    rule == "FORWARD -j DROP" || rule.starts_with("FORWARD -j REJECT")
}

/// Whether the operator says where containers may connect, so that all other targets are closed on purpose.
fn has_allow_list(listing: &str, subnet: Subnet) -> bool {
    rules_in(listing).any(|rule| {
        let words = Vec::from_iter(rule.split(' '));
        let value = |option: &str| {
            let index = words.iter().position(|word| *word == option)?;
            words.get(index + 1).copied().filter(|_| !words[..index].ends_with(&["!"]))
        };
        let chain = words.first().copied().unwrap_or_default();
        let forwards = chain == DOCKER_CHAIN || chain.to_lowercase().contains("forward");
        let source = value("-s").and_then(|source| source.parse::<Ipv4Net>().ok());
        let is_from_containers = value("-i") == Some(BRIDGE)
            || source.is_some_and(|source| {
                source.contains(&subnet.net()) || subnet.net().contains(&source)
            });
        let has_target =
            ["-d", "--dport", "--dports"].into_iter().any(|name| value(name).is_some());
        forwards && is_from_containers && has_target && value("-j") == Some("ACCEPT")
    })
}

fn egress_rules_in(listing: &str) -> Vec<&str> {
    rules_in(listing).filter(|rule| rule.contains(EGRESS_COMMENT)).collect()
}

/// Their order matters, so all are replaced if one differs, or if the operator has added a rule after them.
/// Returns the rules that were missing.
async fn update_egress_rules(mut wanted: Vec<String>) -> Result<Vec<String>> {
    let listing = list(IPTABLES, "filter").await?;
    let found = egress_rules_in(&listing);
    let reached = Vec::from_iter(forward_rules(&listing).take_while(|rule| !drops_all(rule)));
    let own_count = reached.iter().filter(|rule| found.contains(rule)).count();
    if found != wanted || !reached.ends_with(&found) {
        for rule in &found {
            change(IPTABLES, "filter", "-D", rule).await?;
        }
        for (number, rule) in (reached.len() - own_count + 1..).zip(&wanted) {
            let rule = rule.replacen("FORWARD", &format!("FORWARD {number}"), 1);
            change(IPTABLES, "filter", "-I", &rule).await?;
        }
    }
    wanted.retain(|rule| !found.contains(&rule.as_str()));
    Ok(wanted)
}

/// Returns the rules that were missing. Without `ports`, removes all rules for WireGuard.
async fn update_tunnel_rules(
    program: &str,
    table: &str,
    listing: &str,
    ports: Option<&AppPorts>,
) -> Result<Vec<String>> {
    let mut wanted = ports.map(|ports| tunnel_rules(table, listing, ports)).unwrap_or_default();
    let found = Vec::from_iter(
        rules_in(listing).filter(|rule| rule.ends_with(TUNNEL_RULE_END)).map(str::to_owned),
    );
    for rule in wanted.iter().filter(|rule| !found.contains(rule)) {
        insert(program, table, listing, rule).await?;
    }
    for rule in found.iter().filter(|rule| !wanted.contains(rule)) {
        change(program, table, "-D", rule).await?;
    }
    wanted.retain(|rule| !found.contains(rule));
    Ok(wanted)
}

/// The firewall's own rules for host ports name the addresses of hosts, which the packets in the tunnel lack.
fn tunnel_rules(table: &str, listing: &str, ports: &AppPorts) -> Vec<String> {
    let (mut rules, is_raw) = (Vec::new(), table == "raw");
    if is_raw && protects_containers(listing) {
        rules.push(format!("PREROUTING -i {WIREGUARD}"));
    }
    let chains = ["FORWARD"].into_iter().chain(has_docker_chain(listing).then_some(DOCKER_CHAIN));
    for chain in chains.filter(|_| can_drop("FORWARD", listing)) {
        rules.push(format!("{chain} -i {WIREGUARD} -o {BRIDGE}"));
        rules.push(format!("{chain} -i {BRIDGE} -o {WIREGUARD}"));
        rules.push(format!("{chain} -i {WIREGUARD} -m conntrack --ctstate DNAT"));
    }
    let ranges =
        [("tcp", &ports.tcp), ("udp", &ports.udp)].into_iter().flat_map(|(protocol, all)| {
            all.iter().chain(&[(PROBE_PORT, PROBE_PORT)]).map(move |range| (protocol, range))
        });
    for (protocol, (first, last)) in ranges.filter(|_| can_drop("INPUT", listing)) {
        let range = if first == last { first.to_string() } else { format!("{first}:{last}") };
        rules.push(format!("INPUT -i {WIREGUARD} -p {protocol} -m {protocol} --dport {range}"));
    }
    rules.iter().map(|rule| format!("{rule} {TUNNEL_RULE_END}")).collect()
}

fn can_drop(chain: &str, listing: &str) -> bool {
    listing.contains(&format!("-P {chain} DROP")) || listing.contains(&format!("-A {chain} "))
}

/// Docker 28 drops packets that are routed to a container, if the network was created by an earlier version.
fn protects_containers(listing: &str) -> bool {
    listing.contains(&format!("! -i {BRIDGE} -j DROP"))
}

/// Puts the interfaces into the zone `trusted`, if firewalld runs. A reload of firewalld keeps this setting.
///
/// Docker puts its bridge into a zone only if firewalld answers when Docker starts. Otherwise this trusts the bridge's
/// subnet: with the bridge itself in a zone of ours, Docker's next start would fail.
///
/// Returns whether an interface was missing in the zone.
pub async fn open_firewalld(topology: &Topology) -> Result<bool> {
    let Some(zones) = active_zones().await? else { return Ok(false) };
    let mut has_changed = false;
    for (name, is_used) in
        [(VXLAN, topology.has_vxlan()), (WIREGUARD, topology.encryption.is_some())]
    {
        if is_used && !zones.is_trusted(name) {
            firewall_cmd(&format!("--change-interface={name}")).await?;
            has_changed = true;
        }
    }
    let subnet = topology.subnet.to_string();
    if Path::new("/sys/class/net").join(BRIDGE).exists()
        && !zones.has(BRIDGE)
        && !zones.has(&subnet)
    {
        firewall_cmd(&format!("--add-source={subnet}")).await?;
    }
    Ok(has_changed)
}

/// Removes all that the other functions have added.
pub async fn close(subnet: Option<Subnet>) -> Result<()> {
    update_tunnel_rules(IP6TABLES, "filter", &list(IP6TABLES, "filter").await?, None).await?;
    update_egress_rules(Vec::new()).await?;
    for table in TABLES {
        let listing = list(IPTABLES, table).await?;
        update_tunnel_rules(IPTABLES, table, &listing, None).await?;
        let own = own_rules(table);
        for rule in rules_in(&listing).filter(|rule| own.iter().any(|own| own == rule)) {
            change(IPTABLES, table, "-D", rule).await?;
        }
    }
    let Some(zones) = active_zones().await? else { return Ok(()) };
    for name in [VXLAN, WIREGUARD].into_iter().filter(|name| zones.is_trusted(name)) {
        firewall_cmd(&format!("--remove-interface={name}")).await?;
    }
    if let Some(subnet) = subnet.filter(|subnet| zones.is_trusted(&subnet.to_string())) {
        firewall_cmd(&format!("--remove-source={subnet}")).await?;
    }
    Ok(())
}

/// Each rule starts with its chain, as in the output of `iptables -S`.
fn own_rules(table: &str) -> Vec<String> {
    if table == "raw" {
        return vec![format!("PREROUTING -i {VXLAN} -j ACCEPT")];
    }
    let rules = |chain| FORWARDED.map(|(from, to)| format!("{chain} -i {from} -o {to} -j ACCEPT"));
    ["FORWARD", DOCKER_CHAIN].map(rules).concat()
}

fn missing_rules(table: &str, listing: &str) -> Vec<String> {
    let is_needed =
        if table == "raw" { protects_containers(listing) } else { can_drop("FORWARD", listing) };
    let mut rules = if is_needed { own_rules(table) } else { Vec::new() };
    rules.retain(|rule| has_docker_chain(listing) || !rule.starts_with(DOCKER_CHAIN));
    rules.retain(|rule| !rules_in(listing).any(|found| found == rule));
    rules
}

fn rules_in(listing: &str) -> impl Iterator<Item = &str> {
    listing.lines().filter_map(|line| line.trim_end().strip_prefix("-A "))
}

fn has_docker_chain(listing: &str) -> bool {
    listing.lines().any(|line| line.strip_prefix("-N ") == Some(DOCKER_CHAIN))
}

/// Empty if the host lacks the program or the table, or if only `nft` can read the table.
async fn list(program: &str, table: &str) -> Result<String> {
    let output = run(program, &format!("-w 10 -t {table} -S")).await?;
    Ok(output
        .map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
        .unwrap_or_default())
}

async fn change(program: &str, table: &str, action: &str, rule: &str) -> Result<()> {
    run_checked(program, &format!("-w 10 -t {table} {action} {rule}")).await
}

async fn insert(program: &str, table: &str, listing: &str, rule: &str) -> Result<()> {
    let (chain, rest) = rule.split_once(' ').unwrap_or((rule, ""));
    let number = if table == "filter" { position(chain, listing) } else { 1 };
    change(program, table, "-I", &format!("{chain} {number} {rest}")).await
}

/// The number for a new rule. It precedes the operator's rules about the host, but not those that close something on one
/// of our interfaces, which may also be in Docker's chain for them.
fn position(chain: &str, listing: &str) -> usize {
    let comes_first = |rule: &&str| {
        let names_ours = [BRIDGE, VXLAN, WIREGUARD].into_iter().any(|name| {
            ["i", "o"].into_iter().any(|side| {
                rule.contains(&format!(" -{side} {name} "))
                    && !rule.contains(&format!("! -{side} "))
            })
        });
        let closes = rule.ends_with(" -j DROP") || rule.contains(" -j REJECT");
        names_ours && closes || *rule == format!("FORWARD -j {DOCKER_CHAIN}")
    };
    let rules =
        Vec::from_iter(rules_in(listing).filter(|rule| rule.split(' ').next() == Some(chain)));
    rules.iter().rposition(comes_first).map_or(1, |index| index + 2)
}

/// The zone of each interface and source.
struct Zones(BTreeMap<String, String>);

impl Zones {
    /// Reads the output of `--get-active-zones`.
    fn parse(text: &str) -> Self {
        let (mut zones, mut zone) = (BTreeMap::new(), "");
        for line in text.lines() {
            let mut words = line.split_whitespace();
            match words.next() {
                Some("interfaces:" | "sources:") => {
                    zones.extend(words.map(|word| (word.to_owned(), zone.to_owned())));
                }
                first => zone = first.unwrap_or_default(),
            }
        }
        Self(zones)
    }

    fn has(&self, member: &str) -> bool {
        self.0.contains_key(member)
    }

    fn is_trusted(&self, member: &str) -> bool {
        self.0.get(member).is_some_and(|zone| zone == "trusted")
    }
}

/// `None`: firewalld does not run.
async fn active_zones() -> Result<Option<Zones>> {
    // Its own client would try for ten seconds to reach it.
    let state = run("systemctl", "is-active --quiet firewalld").await?;
    if !state.is_some_and(|output| output.status.success()) {
        return Ok(None);
    }
    let output = run("firewall-cmd", "--get-active-zones").await?.filter(|it| it.status.success());
    Ok(output.map(|output| Zones::parse(&String::from_utf8_lossy(&output.stdout))))
}

async fn firewall_cmd(option: &str) -> Result<()> {
    run_checked("firewall-cmd", &format!("--zone=trusted {option}")).await
}

async fn run_checked(program: &str, arguments: &str) -> Result<()> {
    match run(program, arguments).await? {
        Some(output) if !output.status.success() => {
            let stderr = String::from_utf8_lossy(&output.stderr);
            Err(failure(program, arguments, stderr.lines().next().unwrap_or_default()))
        }
        _ => Ok(()),
    }
}

/// `None`: the program is not installed.
async fn run(program: &str, arguments: &str) -> Result<Option<Output>> {
    let mut command = Command::new(program);
    command.args(arguments.split(' ')).stdin(Stdio::null()).kill_on_drop(true);
    // The job that removes the network may have a shorter PATH than the service.
    let path = std::env::var("PATH").unwrap_or_else(|_| "/usr/bin".into());
    command.env("PATH", format!("{path}:/usr/sbin:/sbin")).env_remove("NOTIFY_SOCKET");
    match tokio::time::timeout(COMMAND_TIMEOUT, command.output()).await {
        Ok(Ok(output)) => Ok(Some(output)),
        Ok(Err(error)) if error.kind() == ErrorKind::NotFound => Ok(None),
        Ok(Err(error)) => Err(failure(program, arguments, &error.to_string())),
        Err(_) => Err(failure(program, arguments, "timed out")),
    }
}

fn failure(program: &str, arguments: &str, cause: &str) -> OverlayError {
    OverlayError::Command { command: format!("{program} {arguments}"), cause: cause.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zones_of_firewalld_are_read() {
        let text = "docker\n  interfaces: docker0 mesoform0\npublic (default)\n  interfaces: eth0\n\
            trusted\n  interfaces: mesoform-vxlan\n  sources: 10.32.7.0/24\n";
        let zones = Zones::parse(text);
        assert!(zones.has(BRIDGE) && !zones.is_trusted(BRIDGE) && !zones.has("podman0"));
        assert!(zones.is_trusted(VXLAN) && zones.is_trusted("10.32.7.0/24"));
    }

    #[test]
    fn what_the_operator_closes_on_our_interfaces_stays_closed() {
        let listing = "-A INPUT ! -i mesoform0 -j DROP\n-A FORWARD -j DOCKER-USER\n-A FORWARD -j DROP\n\
            -A DOCKER-USER -i eth0 -j DROP\n-A DOCKER-USER -o mesoform0 -p tcp -m tcp --dport 22 -j DROP\n\
            -A DOCKER-USER -j RETURN\n";
        assert_eq!(
            ["INPUT", "FORWARD", DOCKER_CHAIN].map(|chain| position(chain, listing)),
            [1, 2, 3]
        );
    }

    fn egress_rules(listing: &str) -> Vec<String> {
        super::egress_rules(listing, Subnet::containing([10, 32, 7, 1].into()))
    }

    #[test]
    fn egress_stays_closed_where_the_operator_lists_the_targets_of_containers() {
        for end in ["-P FORWARD DROP", "-A FORWARD -j DROP", "-A FORWARD -j REJECT --reject-with x"]
        {
            for (rule, is_allow_list) in [
                ("FORWARD -s 10.32.0.0/12 -d 10.0.0.1/32 -j ACCEPT", true),
                ("DOCKER-USER -s 10.32.7.9/32 -p tcp -m tcp --dport 443 -j ACCEPT", true),
                (
                    "ufw-user-forward -i mesoform0 -p tcp -m multiport --dports 80,443 -j ACCEPT",
                    true,
                ),
                ("FORWARD -s 192.168.0.0/16 -d 10.0.0.1/32 -j ACCEPT", false),
                ("FORWARD -s 10.32.0.0/12 -d 10.0.0.1/32 -j DROP", false),
                ("INPUT -s 10.0.0.0/8 -p tcp -m tcp --dport 22 -j ACCEPT", false),
                ("DOCKER -d 10.32.7.2/32 ! -i mesoform0 -p tcp -m tcp --dport 80 -j ACCEPT", false),
            ] {
                let listing = format!("-A {rule}\n{end}\n");
                assert_eq!(egress_rules(&listing).is_empty(), is_allow_list, "{listing}");
            }
        }
    }

    #[test]
    fn egress_rules_replace_only_the_lost_rules_of_docker() {
        assert!(egress_rules("-P FORWARD ACCEPT\n").is_empty());
        let replies = "-o mesoform0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT";
        let old = format!(
            "-A FORWARD {replies}\n-A FORWARD -i mesoform0 ! -o mesoform0 -j ACCEPT\n\
             -A FORWARD -i mesoform0 -o mesoform0 -j ACCEPT\n"
        );
        let new = format!(
            "-A FORWARD -j DOCKER-FORWARD\n-A DOCKER-CT {replies}\n-A DOCKER-FORWARD -i mesoform0 -j ACCEPT\n"
        );
        for of_docker in [old, new] {
            let listing = format!("-P FORWARD DROP\n{of_docker}");
            assert!(egress_rules(&listing).is_empty());
            for rule in of_docker.lines() {
                assert_eq!(egress_rules(&listing.replace(rule, "")).len(), 2, "{rule}");
            }
        }
        assert_eq!(egress_rules("-P FORWARD DROP\n").len(), 2);
        let rules = egress_rules("-P FORWARD DROP\n-N DOCKER-USER\n");
        assert!(rules[0].ends_with("-j DOCKER-USER"), "the operator's rules come first: {rules:?}");
    }

    #[test]
    fn rules_are_added_only_where_packets_can_be_dropped() {
        assert!(missing_rules("filter", "-P INPUT DROP\n-P FORWARD ACCEPT\n").is_empty());
        assert_eq!(missing_rules("filter", "-P FORWARD DROP\n").len(), 4);
        let mut docker = "-P FORWARD DROP\n-N DOCKER-USER\n-A FORWARD -j DOCKER-USER\n".to_owned();
        let rules = missing_rules("filter", &docker);
        assert_eq!(rules[4], "DOCKER-USER -i mesoform-vxlan -o mesoform0 -j ACCEPT");
        docker.extend(rules.iter().map(|rule| format!("-A {rule}\n")));
        assert!(missing_rules("filter", &docker).is_empty());

        let raw = "-A PREROUTING -d 10.32.7.2/32 ! -i mesoform0 -j DROP\n";
        assert_eq!(missing_rules("raw", raw), ["PREROUTING -i mesoform-vxlan -j ACCEPT"]);
        assert!(missing_rules("raw", &raw.replace("mesoform0", "docker0")).is_empty());
    }
}
