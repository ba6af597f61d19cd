//! Findings about running apps: paths that their containers cannot use, and private ports that answer this machine.

use super::Severity::Problem;
use super::firewall::Firewall;
use super::{Check, Diagnosis, ExaminedHost, Hosts};
use crate::host_list;
use crate::network::{BlockedPath, Goal, Purpose, Survey};
use crate::{ClusterSpec, Service};
use mesoform_subnets::VXLAN_INTERFACE;
use mesoform_transport::shell_word;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn check(diagnosis: &mut Diagnosis, spec: &ClusterSpec, hosts: &Hosts, survey: &Survey) {
    check_containers(diagnosis, hosts, survey, spec.options.overlay.is_encrypted);
    let outside = &survey.outside;
    let seen = match (outside.closed, outside.trusted) {
        (0, 0) if outside.open.is_empty() => "none was tried".to_owned(),
        (closed, 0) => format!("{closed} closed to this machine"),
        (closed, trusted) => format!("{closed} closed, {trusted} open to this trusted machine"),
    };
    diagnosis.observe(Check::Privacy, seen, 0);
    for (host, port, task) in &outside.open {
        let Some(host) = hosts.get(host.as_str()) else { continue };
        let app =
            task.rsplit_once(".instance-").map_or(task.as_str(), |(app, _)| app).replace('_', "/");
        let cure = match spec.options.privacy.expose {
            None => "the cluster is from an earlier version, and needs mesoform_expose",
            Some(_) => "the host has the settings of an earlier inventory",
        };
        let message = format!(
            "port {port} of /{app} should be private, but answers this machine; unless `status` names a cause, {cure}"
        );
        diagnosis.add(
            host.finding(Check::Privacy, Problem, message, diagnosis.mesoform("up")).cured_here(),
        );
    }
}

fn check_containers(diagnosis: &mut Diagnosis, hosts: &Hosts, survey: &Survey, is_encrypted: bool) {
    let (tried, blocked) = &survey.from_containers;
    let seen = match tried {
        0 => "none runs in a network of its own, so nothing was tried".to_owned(),
        _ => format!("{tried} connections were tried"),
    };
    diagnosis.observe(Check::Containers, seen, 0);
    // The finding about the hosts' own connections has the cure.
    let is_known = |path: &BlockedPath| {
        let purpose = match path.goal {
            Goal::HostPort => Purpose::Tasks,
            Goal::Container => Purpose::Service(Service::Overlay),
        };
        let is_same = |need: &crate::network::Need| {
            (need.port.purpose == purpose || is_encrypted && need.port.is_udp())
                && need.target == path.target
        };
        path.source != path.target && survey.blocked.iter().any(|it| is_same(&it.need))
    };
    let mut groups = BTreeMap::<_, BTreeSet<&str>>::new();
    for path in blocked.iter().filter(|path| !is_known(path)) {
        let key =
            (path.source.as_str(), path.bridge.as_str(), path.goal, path.source == path.target);
        groups.entry(key).or_default().insert(&path.target);
    }
    for ((source, bridge, goal, is_own), targets) in groups {
        let Some(host) = hosts.get(source) else { continue };
        let what = match goal {
            Goal::HostPort if is_own => "the host ports of their own host".to_owned(),
            Goal::HostPort => format!("host ports of {}", host_list(&targets)),
            Goal::Container => format!("containers on {}", host_list(&targets)),
        };
        let finding = |cause: &str, command: String| {
            let message = format!("its containers cannot reach {what}{cause}");
            host.finding(Check::Containers, Problem, message, command)
        };
        diagnosis.add(match (open_bridge(host, bridge, is_own), goal) {
            (Some(command), _) => finding("", command),
            (None, Goal::Container) if !is_encrypted => finding(
                "; if no firewall drops forwarded packets, a network card may damage those of VXLAN",
                format!("ethtool --offload {VXLAN_INTERFACE} tx off"),
            ),
            (None, _) => {
                let command = diagnosis.mesoform("play playbooks/firewall.yml");
                finding("; a firewall on one side drops the packets", command).cured_here()
            }
        });
    }
}

/// The command that lets the packets of containers in, if the host's firewall is known to drop them.
fn open_bridge(host: &ExaminedHost, bridge: &str, is_for_own_host: bool) -> Option<String> {
    let is_in_no_zone = !host.system.zones.contains_key(bridge);
    let bridge = shell_word(bridge);
    match host.system.incoming.first()? {
        // An engine opens firewalld only if that answers when the engine starts, or creates its network.
        Firewall::Firewalld if is_in_no_zone && host.system.engine.is_docker() => {
            Some("systemctl restart docker".to_owned())
        }
        Firewall::Firewalld if !host.system.engine.is_docker() => {
            Some("podman network reload --all".to_owned())
        }
        _ if !is_for_own_host => None,
        Firewall::Firewalld => None,
        Firewall::Ufw => {
            Some(format!("ufw allow in on {bridge} && ufw route allow in on {bridge}"))
        }
        Firewall::Iptables => Some(format!("iptables -I INPUT -i {bridge} -j ACCEPT")),
        Firewall::Nftables { family, table, chain } => {
            let chain = [family, table, chain].map(shell_word).join(" ");
            Some(format!("nft insert rule {chain} iifname {bridge} accept"))
        }
    }
}
