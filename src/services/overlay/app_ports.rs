//! Decides which ports of this host the other hosts reach through the tunnel.

use mesoform_endpoints::port_files;
use mesoform_nftables::ssh::ssh_ports;
use mesoform_settings::WireGuardSettings;
use mesoform_subnets::AppPorts;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// A port stays this long after its last use, since clients keep sending datagrams while its app or its host restarts.
const KEEP_TIME: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub struct PortSelection {
    configured: AppPorts,
    spared: BTreeSet<u16>,
    /// The configured ports and those in use.
    current: AppPorts,
    /// Earlier values of `current`, each with its end.
    earlier: Vec<(AppPorts, Instant)>,
}

impl PortSelection {
    /// `leased` are the ports that the other hosts know.
    pub fn new(settings: &WireGuardSettings, leased: AppPorts) -> Self {
        Self {
            configured: AppPorts {
                tcp: settings.tcp_ports.clone(),
                udp: settings.udp_ports.clone(),
            },
            spared: ssh_ports().into_iter().chain(settings.spared_ports.clone()).collect(),
            current: leased,
            earlier: Vec::new(),
        }
    }

    /// Returns the ports for the tunnel.
    pub fn update(&mut self) -> AppPorts {
        self.set(self.wanted(), Instant::now())
    }

    /// Includes the spared ports, for which nobody must wait.
    pub fn handled(&self) -> AppPorts {
        self.earlier.iter().fold(self.current.clone(), |all, (ports, _)| all.union(ports))
    }

    pub async fn changed(&self) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if self.wanted() != self.current {
                return;
            }
        }
    }

    fn wanted(&self) -> AppPorts {
        let lists = [port_files::OF_AGENT, port_files::OF_BALANCER].map(port_files::read);
        lists
            .into_iter()
            .fold(self.configured.clone(), |all, it| all.union(&it.unwrap_or_default()))
    }

    fn set(&mut self, wanted: AppPorts, now: Instant) -> AppPorts {
        let previous = std::mem::replace(&mut self.current, wanted);
        self.earlier.push((previous, now));
        self.earlier.retain(|(ports, end)| now < *end + KEEP_TIME && !self.current.contains(ports));
        self.spared.iter().copied().fold(self.handled(), AppPorts::without)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_port_leaves_the_tunnel_after_a_while() {
        let udp = |ports: &[u16]| AppPorts::of(&BTreeSet::new(), &ports.iter().copied().collect());
        let mut ports = PortSelection {
            configured: udp(&[]),
            spared: [5059].into(),
            current: udp(&[8125]),
            earlier: Vec::new(),
        };
        let start = Instant::now();
        assert_eq!(ports.set(udp(&[53, 5059]), start), udp(&[53, 8125]));
        assert_eq!(ports.handled(), udp(&[53, 5059, 8125]));
        assert_eq!(ports.set(udp(&[]), start + KEEP_TIME), udp(&[53]));
        assert_eq!(ports.set(udp(&[]), start + 2 * KEEP_TIME), udp(&[]));
    }
}
