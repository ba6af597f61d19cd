//! Decides which peers use WireGuard.
//!
//! An encrypted host keeps VXLAN only for the peers that have a route through it and no handshake yet. Since it never
//! adds such a route, it cannot fall back to plain text, whatever the leases say.

use crate::error::Result;
use crate::key::PrivateKey;
use crate::leasing::own_tunnel;
use crate::published::publish;
use crate::topology::{Encryption, Peer, Topology};
use crate::{routes, wireguard};
use mesoform_nftables::ssh::ssh_ports;
use mesoform_settings::OverlaySettings;
use mesoform_subnets::{AppPorts, Leases, PublicKey, Tunnel};
use rtnetlink::Handle;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{Duration, Instant};

/// By then, the other end has noticed the handshake, too.
const REFUSAL_DELAY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Switch {
    /// Set if the network is encrypted.
    pub tunnel: Option<Tunnel>,
    /// The peers that leave VXLAN at their handshake.
    pub awaited: BTreeSet<PublicKey>,
    key: Option<PrivateKey>,
    mtu: Option<u32>,
    last_plain: Option<Instant>,
}

impl Switch {
    pub fn new(settings: &OverlaySettings) -> Result<Self> {
        let Some(wanted) = &settings.wireguard else {
            return Ok(Self {
                key: PrivateKey::load(&settings.data_dir).map(|(_, key)| key),
                ..Self::default()
            });
        };
        let key = PrivateKey::load_or_create(&settings.data_dir, wanted.key_generation)?;
        let ports = AppPorts { tcp: wanted.tcp_ports.clone(), udp: wanted.udp_ports.clone() };
        let ports = with_earlier_ports(ports, &settings.network_file.with_file_name("ports.json"))?;
        let tunnel = Tunnel {
            key: key.public(),
            port: wanted.port,
            app_ports: ssh_ports()
                .into_iter()
                .chain(wanted.spared_ports.clone())
                .fold(ports, AppPorts::without),
            other_addresses: BTreeSet::new(),
            is_required: true,
        };
        Ok(Self { tunnel: Some(tunnel), key: Some(key), mtu: wanted.mtu, ..Self::default() })
    }

    /// Moves peers of `topology`, which has VXLAN for all, to WireGuard.
    pub async fn encrypt(
        &mut self,
        kernel: &Handle,
        topology: &mut Topology,
        leases: &Leases,
        host: &str,
    ) -> Result<()> {
        self.awaited.clear();
        let Some((own, key)) = own_tunnel(self.tunnel.as_ref(), leases, host).zip(self.key) else {
            return Ok(());
        };
        let plain = routes::plain_subnets(kernel).await?;
        let connected = if plain.is_empty() { BTreeSet::new() } else { wireguard::connected() };
        let mut peers = BTreeMap::new();
        for (name, lease) in leases.others(host) {
            let tunnel = lease.tunnel.clone();
            let is_required = own.is_required || tunnel.as_ref().is_some_and(|it| it.is_required);
            let Some(&address) = topology.peers.get(&lease.subnet).filter(|_| is_required) else {
                continue;
            };
            if plain.contains(&lease.subnet) {
                self.last_plain = Some(Instant::now());
            }
            if !plain.contains(&lease.subnet)
                || tunnel.as_ref().is_some_and(|it| connected.contains(&it.key))
            {
                topology.peers.remove(&lease.subnet);
            } else {
                self.awaited.extend(tunnel.as_ref().map(|it| it.key));
            }
            peers.insert(lease.subnet, Peer { name: name.clone(), address, tunnel });
        }
        let refuses_plain =
            own.is_required && self.last_plain.is_none_or(|it| it.elapsed() > REFUSAL_DELAY);
        topology.encryption = Some(Encryption { key, own, mtu: self.mtu, peers, refuses_plain });
        Ok(())
    }
}

/// Instances keep their ports when `mesoform_ports` changes. Like them, `file` does not outlast a reboot.
fn with_earlier_ports(ports: AppPorts, file: &Path) -> Result<AppPorts> {
    let earlier: AppPorts =
        serde_json::from_slice(&std::fs::read(file).unwrap_or_default()).unwrap_or_default();
    let [tcp, udp] = [[ports.tcp, earlier.tcp], [ports.udp, earlier.udp]]
        .map(|both| Vec::from_iter(BTreeSet::from_iter(both.concat())));
    let all = AppPorts { tcp, udp };
    publish(file, &all).map(|()| all)
}
