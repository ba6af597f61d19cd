//! The WireGuard interface, its peers, and whether they answer.

mod control;
mod kernel;
mod userspace;

use crate::error::{OverlayError, Result};
use crate::key::PrivateKey;
use crate::netlink::{self, has_errno, request};
use crate::topology::{Encryption, IPV6_GATEWAYS_PREFIX, Peer, Topology};
use control::{Change, PeerSettings, State, Traffic};
use mesoform_subnets::{PROBE_PORT, PublicKey, Subnet, WIREGUARD_INTERFACE};
use nix::errno::Errno;
use rtnetlink::packet_route::link::LinkMessage;
use rtnetlink::{Handle, LinkUnspec, LinkWireguard};
use std::collections::{BTreeMap, BTreeSet};
use std::net::UdpSocket;
use std::time::{Duration, Instant};

/// A peer that has been quiet for this long gets datagrams at the port of the discard protocol. WireGuard confirms
/// them within 10 s, whatever the peer's firewall does, and otherwise starts a new handshake after 15 s.
const PROBE_AFTER: Duration = Duration::from_secs(8);
const SILENT_AFTER: Duration = Duration::from_secs(30);

/// The peers that this process has written.
#[derive(Default)]
pub struct WireGuard(BTreeMap<PublicKey, Known>);

struct Known {
    settings: PeerSettings,
    traffic: Traffic,
    heard_at: Instant,
}

impl WireGuard {
    /// Creates or repairs the interface, and returns its index, and whether something was missing.
    pub async fn update(
        &mut self,
        kernel: &Handle,
        topology: &Topology,
        encryption: &Encryption,
    ) -> Result<(u32, bool)> {
        let link = find_or_create(kernel).await?;
        let (state, key, port) = (read()?, encryption.key, encryption.own.port);
        let name_port = |error| {
            if has_errno(&error, Errno::EADDRINUSE) {
                OverlayError::TunnelPortInUse(port)
            } else {
                error
            }
        };
        let mut present = state.peers;
        let mut has_changed = state.key != Some(key) || state.port != port;
        if has_changed {
            // Peers that are added again start a handshake at once.
            std::mem::take(&mut present)
                .into_keys()
                .try_for_each(|it| write(&Change::RemovePeer(it)))?;
            write(&Change::Device { key, port }).map_err(name_port)?;
        }
        has_changed |=
            netlink::start(kernel, &link, topology.wireguard_mtu()).await.map_err(name_port)?;
        let (index, own) = (link.header.index, topology.gateway_of(topology.subnet));
        if own.is_ipv6() && !netlink::addresses(kernel).await?.contains(&(own, index)) {
            request(
                "add an address",
                kernel.address().add_ip(index, own, IPV6_GATEWAYS_PREFIX).execute(),
            )
            .await?;
            has_changed = true;
        }
        has_changed |= self.0.keys().any(|peer| !present.contains_key(peer));
        self.update_peers(present, topology, encryption)?;
        Ok((index, has_changed))
    }

    fn update_peers(
        &mut self,
        mut present: BTreeMap<PublicKey, Traffic>,
        topology: &Topology,
        encryption: &Encryption,
    ) -> Result<()> {
        let mut earlier = std::mem::take(&mut self.0);
        for (subnet, peer) in &encryption.peers {
            let Some(tunnel) = &peer.tunnel else { continue };
            let (net, gateway) = (subnet.net(), topology.gateway_of(*subnet));
            let mut allowed = vec![(net.network().into(), net.prefix_len())];
            allowed.extend(gateway.is_ipv6().then_some((gateway, 128)));
            let settings = PeerSettings { endpoint: (peer.address, tunnel.port).into(), allowed };
            let traffic = present.remove(&tunnel.key);
            let known = earlier
                .remove(&tunnel.key)
                .filter(|it| traffic.is_some() && it.settings == settings);
            // WireGuard follows a peer to other addresses, which may have stopped working.
            if known.as_ref().is_none_or(|it| it.heard_at.elapsed() > SILENT_AFTER) {
                write(&Change::SetPeer(tunnel.key, &settings))?;
            }
            let traffic = traffic.unwrap_or_default();
            let quiet = known.filter(|it| it.traffic.received_bytes == traffic.received_bytes);
            let heard_at = quiet.map_or_else(Instant::now, |it| it.heard_at);
            if heard_at.elapsed() > PROBE_AFTER {
                probe(*subnet);
            }
            self.0.insert(tunnel.key, Known { settings, traffic, heard_at });
        }
        present.into_keys().try_for_each(|key| write(&Change::RemovePeer(key)))
    }

    pub fn answers(&self, peer: &Peer) -> bool {
        let known = peer.tunnel.as_ref().and_then(|it| self.0.get(&it.key));
        known.is_some_and(|it| it.traffic.has_handshake && it.heard_at.elapsed() < SILENT_AFTER)
    }

    /// The new peers whose first handshake is expected at any moment.
    pub fn awaited(&self) -> BTreeSet<PublicKey> {
        let new = self
            .0
            .iter()
            .filter(|(_, it)| !it.traffic.has_handshake && it.heard_at.elapsed() < SILENT_AFTER);
        new.map(|(key, _)| *key).collect()
    }
}

/// The peers that have completed a handshake.
pub fn connected() -> BTreeSet<PublicKey> {
    let peers = read().unwrap_or_default().peers.into_iter();
    peers.filter(|(_, traffic)| traffic.has_handshake).map(|(key, _)| key).collect()
}

pub async fn remove(kernel: &Handle) -> Result<()> {
    let Some(link) = netlink::link_by_name(kernel, WIREGUARD_INTERFACE).await? else {
        return Ok(());
    };
    let (action, index) = ("remove the WireGuard interface", link.header.index);
    if !userspace::is_running() {
        return request(action, kernel.link().del_ifindex(index).execute()).await;
    }
    // The operator's program would end with its interface.
    if netlink::is_up(&link) {
        read()?.peers.into_keys().try_for_each(|key| write(&Change::RemovePeer(key)))?;
        // wireguard-go may keep its socket while the interface is down.
        write(&Change::Device { key: PrivateKey::random(), port: 0 })?;
        request(
            action,
            kernel.link().set(LinkUnspec::new_with_ifindex(index).down().build()).execute(),
        )
        .await?;
    }
    crate::routes::remove_all(kernel, index).await
}

async fn find_or_create(kernel: &Handle) -> Result<LinkMessage> {
    if let Some(link) = netlink::link_by_name(kernel, WIREGUARD_INTERFACE).await? {
        return Ok(link);
    }
    let add = kernel.link().add(LinkWireguard::new(WIREGUARD_INTERFACE).build());
    match request("create the WireGuard interface", add.execute()).await {
        Err(error) if has_errno(&error, Errno::EOPNOTSUPP) => {}
        created => created?,
    }
    netlink::link_by_name(kernel, WIREGUARD_INTERFACE).await?.ok_or(OverlayError::NoWireGuard)
}

/// A failure shows as silence.
fn probe(subnet: Subnet) {
    let _ =
        UdpSocket::bind("0.0.0.0:0").and_then(|it| it.send_to(&[], (subnet.gateway(), PROBE_PORT)));
}

fn read() -> Result<State> {
    let state = if userspace::is_running() { userspace::read() } else { kernel::read() };
    state.map_err(|cause| OverlayError::Kernel { action: "read the settings of WireGuard", cause })
}

fn write(change: &Change) -> Result<()> {
    let written =
        if userspace::is_running() { userspace::write(change) } else { kernel::write(change) };
    written
        .map_err(|cause| OverlayError::Kernel { action: "change the settings of WireGuard", cause })
}
