//! Controls the kernel's WireGuard over generic netlink.

use super::control::{Change, KEEPALIVE_SECONDS, State, Traffic};
use crate::key::PrivateKey;
use mesoform_subnets::{PublicKey, WIREGUARD_INTERFACE};
use netlink_packet_core::{
    NLM_F_ACK, NLM_F_DUMP, NLM_F_REQUEST, NetlinkDeserializable, NetlinkHeader, NetlinkMessage,
    NetlinkPayload, NetlinkSerializable,
};
use netlink_packet_generic::ctrl::nlas::GenlCtrlAttrs;
use netlink_packet_generic::ctrl::{GenlCtrl, GenlCtrlCmd};
use netlink_packet_generic::{GenlFamily as _, GenlMessage};
use netlink_packet_wireguard::{
    WireguardAddressFamily as Family, WireguardAllowedIp, WireguardAllowedIpAttr as Allowed,
    WireguardAttribute as Attribute, WireguardCmd, WireguardMessage, WireguardPeer,
    WireguardPeerAttribute as PeerAttribute, WireguardPeerFlags,
};
use nix::libc::NETLINK_GENERIC;
use rtnetlink::sys::Socket;
use std::io;
use std::net::IpAddr;

pub fn read() -> io::Result<State> {
    let mut state = State::default();
    for attribute in ask(WireguardCmd::GetDevice, Vec::new(), NLM_F_DUMP)? {
        match attribute {
            Attribute::PrivateKey(key) => state.key = Some(PrivateKey(key)),
            Attribute::ListenPort(port) => state.port = port,
            Attribute::Peers(peers) => state.peers.extend(peers.into_iter().filter_map(traffic_of)),
            _ => {}
        }
    }
    Ok(state)
}

/// `None` for an entry that only continues the networks of a peer in the previous message.
fn traffic_of(peer: WireguardPeer) -> Option<(PublicKey, Traffic)> {
    let (mut key, mut received, mut has_handshake) = (None, None, false);
    for attribute in peer.0 {
        match attribute {
            PeerAttribute::PublicKey(bytes) => key = Some(PublicKey(bytes)),
            PeerAttribute::LastHandshake(time) => has_handshake = time.seconds != 0,
            PeerAttribute::RxBytes(count) => received = Some(count),
            _ => {}
        }
    }
    Some((key?, Traffic { has_handshake, received_bytes: received? }))
}

pub fn write(change: &Change) -> io::Result<()> {
    let of_peer = |attributes| vec![Attribute::Peers(vec![WireguardPeer(attributes)])];
    let network = |&(start, bits): &(IpAddr, u8)| {
        let family = if start.is_ipv4() { Family::Ipv4 } else { Family::Ipv6 };
        WireguardAllowedIp(vec![
            Allowed::Family(family),
            Allowed::IpAddr(start),
            Allowed::Cidr(bits),
        ])
    };
    let attributes = match change {
        Change::Device { key, port } => {
            vec![Attribute::PrivateKey(key.0), Attribute::ListenPort(*port)]
        }
        Change::RemovePeer(key) => of_peer(vec![
            PeerAttribute::PublicKey(key.0),
            PeerAttribute::Flags(WireguardPeerFlags::RemoveMe),
        ]),
        Change::SetPeer(key, peer) => of_peer(vec![
            PeerAttribute::PublicKey(key.0),
            PeerAttribute::Endpoint(peer.endpoint),
            PeerAttribute::AllowedIps(peer.allowed.iter().map(network).collect()),
            PeerAttribute::PersistentKeepalive(KEEPALIVE_SECONDS),
        ]),
    };
    ask(WireguardCmd::SetDevice, attributes, NLM_F_ACK).map(drop)
}

fn ask(
    cmd: WireguardCmd,
    mut attributes: Vec<Attribute>,
    flags: u16,
) -> io::Result<Vec<Attribute>> {
    attributes.push(Attribute::IfName(WIREGUARD_INTERFACE.to_owned()));
    let mut request = GenlMessage::from_payload(WireguardMessage { cmd, attributes });
    request.set_resolved_family_id(family_id()?);
    Ok(exchange(request, flags)?.into_iter().flat_map(|it| it.payload.attributes).collect())
}

/// The kernel assigns it when it loads the module.
fn family_id() -> io::Result<u16> {
    let nlas = vec![GenlCtrlAttrs::FamilyName(WireguardMessage::family_name().to_owned())];
    let request = GenlMessage::from_payload(GenlCtrl { cmd: GenlCtrlCmd::GetFamily, nlas });
    let mut found = exchange(request, NLM_F_ACK)?.into_iter().flat_map(|it| it.payload.nlas);
    let id =
        found.find_map(|it| if let GenlCtrlAttrs::FamilyId(id) = it { Some(id) } else { None });
    id.ok_or(io::ErrorKind::Unsupported.into())
}

/// The kernel queues its responses during `send` and `recv`, so there is nothing to wait for.
fn exchange<T: NetlinkSerializable + NetlinkDeserializable>(
    request: T,
    flags: u16,
) -> io::Result<Vec<T>> {
    let mut request =
        NetlinkMessage::new(NetlinkHeader::default(), NetlinkPayload::InnerMessage(request));
    request.header.flags = NLM_F_REQUEST | flags;
    request.finalize();
    let mut bytes = vec![0; request.buffer_len()];
    request.serialize(&mut bytes);
    let socket = Socket::new(NETLINK_GENERIC)?;
    socket.set_nonblocking(true)?;
    socket.send(&bytes, 0)?;
    let mut responses = Vec::new();
    loop {
        let (datagram, _) = socket.recv_from_full()?;
        let mut rest = datagram.as_slice();
        while !rest.is_empty() {
            // The parser's message could quote the private key.
            let message =
                NetlinkMessage::<T>::deserialize(rest).map_err(|_| io::ErrorKind::InvalidData)?;
            rest = rest
                .get((message.header.length as usize).next_multiple_of(4)..)
                .unwrap_or_default();
            match message.payload {
                NetlinkPayload::InnerMessage(response) => responses.push(response),
                NetlinkPayload::Error(error) if error.code.is_some() => return Err(error.to_io()),
                _ => return Ok(responses),
            }
        }
    }
}
