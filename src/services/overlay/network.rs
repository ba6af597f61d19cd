//! The parts of the network that are in the kernel.

use crate::error::{OverlayError, Result};
use crate::routes::{self, Interfaces};
use crate::topology::Topology;
use crate::wireguard::{self, WireGuard};
use crate::{filter, netlink, offload, vxlan};
use mesoform_nftables::{Connection, Table};
use mesoform_subnets::BRIDGE_INTERFACE;
use nix::errno::Errno;
use rtnetlink::sys::protocols::NETLINK_NETFILTER;
use rtnetlink::sys::{AsyncSocket as _, AsyncSocketExt as _, TokioSocket};
use rtnetlink::{Handle, LinkUnspec};
use std::collections::{BTreeMap, BTreeSet};
use std::io;

/// `NFNLGRP_NFTABLES`: the group that gets all changes of the packet filter.
const FILTER_CHANGES: u32 = 7;

pub struct Network {
    pub kernel: Handle,
    pub wireguard: WireGuard,
    /// The packet filter that this process has written last.
    filter: Option<Table>,
    /// Stays open, since it protects the table.
    nftables: Option<Connection>,
    /// The index of the VXLAN interface that this process has seen last.
    link: Option<u32>,
    is_range_free: bool,
    /// New ones are refused, so the search ends when it finds none.
    may_have_plain_connections: bool,
}

impl Network {
    pub fn connect() -> Result<Self> {
        let (kernel, wireguard) = (netlink::connect()?, WireGuard::default());
        Ok(Self {
            kernel,
            wireguard,
            filter: None,
            nftables: None,
            link: None,
            is_range_free: false,
            may_have_plain_connections: false,
        })
    }

    /// Sets up the network, or repairs it. Packets continue to flow meanwhile.
    pub async fn apply(&mut self, topology: &Topology) -> Result<()> {
        if !self.is_range_free {
            routes::refuse_overlap(&self.kernel, topology).await?;
        }
        let link = match topology.has_vxlan() {
            true => Some(vxlan::find_or_create(&self.kernel, topology).await?),
            false => None,
        };
        // The filter is in place before an interface opens its port, and also if WireGuard fails.
        self.write_filter(topology).map_err(OverlayError::Filter)?;
        self.is_range_free = true;
        let mut interfaces =
            Interfaces { vxlan: link.as_ref().map(|it| it.header.index), wireguard: None };
        if let Some(link) = &link {
            if self.link.replace(link.header.index) != Some(link.header.index)
                && offload::has_faulty_card()
                && let Err(error) = offload::switch_off()
            {
                tracing::warn!(%error, "the checksum offload of the VXLAN interface cannot be switched off");
            }
            vxlan::update(&self.kernel, link, topology).await?;
        }
        if let Some(encryption) = &topology.encryption {
            interfaces.wireguard =
                Some(self.wireguard.update(&self.kernel, topology, encryption).await?);
        }
        self.start_bridge().await?;
        routes::update(&self.kernel, interfaces, topology).await?;
        match interfaces {
            Interfaces { vxlan: None, .. } => vxlan::remove(&self.kernel).await,
            Interfaces { wireguard: None, .. } => wireguard::remove(&self.kernel).await,
            _ => Ok(()),
        }
    }

    fn write_filter(&mut self, topology: &Topology) -> io::Result<()> {
        let table = filter::table(topology);
        let kernel = self.nftables.take().map_or_else(Connection::open, Ok)?;
        if self.filter.as_ref() != Some(&table) || !kernel.is_complete(&table) {
            if topology.is_encrypted() {
                kernel.write_protected(&table)?;
                // A flow of UDP may never end, and would keep its plain path. Not all kernels can list them.
                let peers =
                    BTreeSet::from_iter(topology.encrypted_peers().map(|(_, peer)| peer.address));
                let _ = kernel.forget_udp_flows(|flow| peers.contains(&flow.target));
                self.may_have_plain_connections = true;
            } else {
                kernel.write(&table)?;
            }
            self.filter = Some(table);
        }
        self.nftables = Some(kernel);
        Ok(())
    }

    /// `host:port` of the connections to apps that were opened before their rules existed.
    pub fn plain_connections(&mut self, topology: &Topology) -> Vec<String> {
        let Some(kernel) = self.nftables.as_ref().filter(|_| self.may_have_plain_connections)
        else {
            return Vec::new();
        };
        let peers =
            BTreeMap::from_iter(topology.encrypted_peers().map(|(_, peer)| (peer.address, peer)));
        let mut found = BTreeSet::new();
        let _ = kernel.visit_flows(|flow| {
            let Some(peer) = peers.get(&flow.target).filter(|_| flow.is_open_tcp) else { return };
            if peer
                .tunnel
                .iter()
                .flat_map(|it| &it.app_ports.tcp)
                .any(|&(first, last)| (first..=last).contains(&flow.port))
            {
                found.insert(format!("{}:{}", peer.name, flow.port));
            }
        });
        self.may_have_plain_connections = !found.is_empty();
        found.into_iter().collect()
    }

    /// Writes the filter again as soon as another program removes it, which Linux allows before 6.9.
    pub async fn guard_filter(&self) -> io::Result<()> {
        let (Some(kernel), Some(table)) = (&self.nftables, &self.filter) else { return Ok(()) };
        let mut changes = TokioSocket::new(NETLINK_NETFILTER)?;
        changes.socket_mut().bind_auto()?;
        changes.socket_ref().set_no_enobufs(true)?;
        changes.socket_ref().add_membership(FILTER_CHANGES)?;
        loop {
            if !kernel.is_complete(table) {
                kernel.write_protected(table)?;
            }
            changes.recv_from_full().await?;
        }
    }

    /// The engine creates the bridge, but never starts it again.
    async fn start_bridge(&self) -> Result<()> {
        let bridge = netlink::link_by_name(&self.kernel, BRIDGE_INTERFACE).await?;
        let Some(bridge) = bridge.filter(|it| !netlink::is_up(it)) else { return Ok(()) };
        let change =
            self.kernel.link().set(LinkUnspec::new_with_index(bridge.header.index).up().build());
        match netlink::request("start the bridge", change.execute()).await {
            // Podman removes it with the last container.
            Err(error) if netlink::has_errno(&error, Errno::ENODEV) => Ok(()),
            started => started,
        }
    }

    pub async fn remove(self) -> Result<()> {
        vxlan::remove(&self.kernel).await?;
        wireguard::remove(&self.kernel).await?;
        let remove = |kernel: Connection| kernel.remove(filter::TABLE);
        // A kernel without nftables has no table.
        Connection::open().map_or(Ok(()), remove).map_err(OverlayError::Filter)
    }
}
