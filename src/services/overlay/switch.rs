//! Decides which peers use WireGuard.
//!
//! An encrypted host keeps VXLAN only for the peers that have a route through it and no handshake yet. Since it never
//! adds such a route, it cannot fall back to plain text, whatever the leases say.

use crate::app_ports::PortSelection;
use crate::error::Result;
use crate::key::PrivateKey;
use crate::leasing::own_tunnel;
use crate::topology::{Encryption, Peer, Topology};
use crate::{routes, wireguard};
use mesoform_settings::OverlaySettings;
use mesoform_subnets::{Leases, PublicKey, Tunnel};
use rtnetlink::Handle;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// By then, the other end has noticed the handshake, too.
const REFUSAL_DELAY: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct Switch {
    /// Set if the network is encrypted.
    pub tunnel: watch::Sender<Option<Tunnel>>,
    /// The same.
    pub ports: Option<PortSelection>,
    /// The peers that leave VXLAN at their handshake.
    pub awaited: BTreeSet<PublicKey>,
    key: Option<PrivateKey>,
    mtu: Option<u32>,
    last_plain: Option<Instant>,
}

impl Switch {
    /// `last` is the tunnel in this host's lease.
    pub fn new(settings: &OverlaySettings, last: Option<&Tunnel>) -> Result<Self> {
        let Some(wanted) = &settings.wireguard else {
            return Ok(Self {
                key: PrivateKey::load(&settings.data_dir).map(|(_, key)| key),
                ..Self::default()
            });
        };
        let key = PrivateKey::load_or_create(&settings.data_dir, wanted.key_generation)?;
        let mut ports =
            PortSelection::new(wanted, last.map(|it| it.app_ports.clone()).unwrap_or_default());
        let tunnel = Tunnel {
            key: key.public(),
            port: wanted.port,
            app_ports: ports.update(),
            other_addresses: BTreeSet::new(),
            is_required: true,
        };
        Ok(Self {
            tunnel: watch::Sender::new(Some(tunnel)),
            ports: Some(ports),
            key: Some(key),
            mtu: wanted.mtu,
            ..Self::default()
        })
    }

    pub fn update_ports(&mut self) {
        let Some(ports) = self.ports.as_mut().map(PortSelection::update) else { return };
        self.tunnel.send_if_modified(|tunnel| {
            tunnel
                .as_mut()
                .is_some_and(|it| std::mem::replace(&mut it.app_ports, ports) != it.app_ports)
        });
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
        let Some((own, key)) =
            own_tunnel(self.tunnel.borrow().as_ref(), leases, host).zip(self.key)
        else {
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
