//! Tells the operator what does not work: in the status of the unit, and in the file for alerts and `mesoform status`.

use crate::error::{OverlayError, Result};
use crate::published::publish;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_endpoints::{OverlayFindings, Repairs};
use mesoform_notify::Notifier;
use std::collections::BTreeSet;

/// The state of a network that is set up.
pub struct Status {
    pub summary: String,
    pub findings: Vec<Problem>,
}

pub fn report(notifier: &Notifier, status: Result<Status>, repairs: &Repairs) {
    let findings = match status {
        Ok(Status { summary, findings }) => {
            let causes = findings.iter().map(|finding| format!("; {}", finding.cause));
            notifier.set_status(&format!("{summary}{}", String::from_iter(causes)));
            findings
        }
        Err(error) => {
            // Older agents and command lines look for this prefix.
            notifier.set_status(&format!("problem: {error}; {}", error.cure()));
            vec![of_error(&error)]
        }
    };
    let content = OverlayFindings { findings, repairs: repairs.clone() };
    if let Err(error) = publish(OverlayFindings::FILE.as_ref(), content) {
        tracing::warn!(%error, "the findings cannot be reported");
    }
}

fn of_error(error: &OverlayError) -> Problem {
    Problem::new(Kind::OverlayService, "", format!("overlay: {error}"), error.cure())
}

/// The names of the peers that lack a working tunnel.
#[derive(Default)]
pub struct PeerFaults {
    /// They are down, or their tunnel is.
    pub silent: Vec<String>,
    /// They still use VXLAN, since the switch has not finished.
    pub plain: Vec<String>,
    /// The peers and ports of the connections from before the switch that are still open.
    pub old_connections: Vec<(String, u16)>,
    /// A firewall drops what comes out of their tunnel.
    pub filtered: Vec<String>,
    /// Only small packets reach them.
    pub lossy: Vec<String>,
}

impl PeerFaults {
    /// `wireguard_port` is `None` if the network uses only VXLAN.
    pub fn findings(&self, wireguard_port: Option<u16>) -> Vec<Problem> {
        let port = wireguard_port.unwrap_or_default();
        let silent = Problem::new(
            Kind::Tunnel,
            "",
            format!("its WireGuard tunnel to {} gets no answer", self.silent.join(", ")),
            format!(
                "UDP port {port} must be open between the hosts, which `mesoform doctor` tries; \
                 if a host has not switched yet, run `mesoform up` for all"
            ),
        );
        let filtered = Problem::new(
            Kind::TunnelFilter,
            "",
            format!("a firewall drops its traffic in the tunnel to {}", self.filtered.join(", ")),
            "accept the interface mesoform-wg there; `mesoform doctor` has the command",
        );
        let lossy = Problem::new(
            Kind::TunnelMtu,
            "",
            format!("its tunnel to {} loses large packets", self.lossy.join(", ")),
            match wireguard_port {
                Some(_) => "set mesoform_wireguard_mtu=1280, and run `mesoform up`",
                None => {
                    "lower the MTU of the hosts' interfaces to that of the network between them, and restart the apps"
                }
            },
        );
        let plain = Problem::new(
            Kind::TunnelPlain,
            "traffic",
            format!("its traffic with {} is not yet encrypted", self.plain.join(", ")),
            format!("open UDP port {port}, and run `mesoform up` for all hosts"),
        );
        let targets = self.old_connections.iter().map(|(peer, port)| format!("{peer}:{port}"));
        let old_connections = Problem::new(
            Kind::TunnelPlain,
            "connections",
            format!(
                "its connections to {} are from before the switch, and stay plain until they end",
                Vec::from_iter(targets).join(", ")
            ),
            "if this lasts for more than a minute, restart their clients, or the apps with these ports",
        );
        let old_peers = BTreeSet::from_iter(self.old_connections.iter().map(|(peer, _)| peer));
        let mut findings = vec![
            silent.with_peers(&self.silent),
            filtered.with_peers(&self.filtered),
            lossy.with_peers(&self.lossy),
            plain.with_peers(&self.plain).into_warning(),
            old_connections.with_peers(old_peers).into_warning(),
        ];
        findings.retain(|finding| !finding.peers.is_empty());
        findings
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_is_one_finding_with_its_peers() {
        assert_eq!(PeerFaults::default().findings(Some(5059)), []);
        let faults = PeerFaults {
            lossy: vec!["h2".into(), "h3".into()],
            old_connections: vec![("h4".into(), 80), ("h4".into(), 5432)],
            ..PeerFaults::default()
        };
        let findings = faults.findings(Some(5059));
        let facts = findings.iter().map(|found| (found.kind, found.peers.join(" "), found.warning));
        assert_eq!(
            Vec::from_iter(facts),
            [(Kind::TunnelMtu, "h2 h3".into(), false), (Kind::TunnelPlain, "h4".into(), true)]
        );
    }
}
