//! The parts of the network that are in the kernel.

use crate::bridge::Bridge;
use crate::error::{OverlayError, Result};
use crate::routes::{self, Interfaces};
use crate::topology::Topology;
use crate::wireguard::{self, WireGuard};
use crate::{filter, netlink, offload, vxlan};
use mesoform_nftables::{Connection, Table};
use nix::errno::Errno;
use nix::libc::NETLINK_NETFILTER;
use rtnetlink::Handle;
use rtnetlink::sys::{AsyncSocket as _, AsyncSocketExt as _, TokioSocket};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// `NFNLGRP_NFTABLES`: the group that gets all changes of the packet filter.
const FILTER_CHANGES: u32 = 7;

pub struct Network {
    pub kernel: Handle,
    pub wireguard: WireGuard,
    pub bridge: Bridge,
    /// The parts that were restored, for users. The caller empties the set.
    pub repaired: BTreeSet<&'static str>,
    /// What this process has set up completely. While it stays the same, each change is a repair.
    applied: Option<Topology>,
    /// Whether [`Self::guard_filter`] has restored the filter.
    has_guarded: AtomicBool,
    masquerades: bool,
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
            bridge: Bridge::default(),
            repaired: BTreeSet::new(),
            applied: None,
            has_guarded: AtomicBool::new(false),
            masquerades: true,
            filter: None,
            nftables: None,
            link: None,
            is_range_free: false,
            may_have_plain_connections: false,
        })
    }

    /// Sets up the network, or repairs it. Packets continue to flow meanwhile.
    pub async fn apply(&mut self, topology: &Topology) -> Result<()> {
        self.applied.take_if(|applied| applied != topology);
        if !self.is_range_free {
            routes::refuse_overlap(&self.kernel, topology).await?;
        }
        let link = match topology.has_vxlan() {
            true => Some(vxlan::find_or_create(&self.kernel, topology).await?),
            false => None,
        };
        // The filter is in place before an interface opens its port, and also if WireGuard fails.
        let has_changed = self.write_filter(topology).map_err(OverlayError::Filter)?;
        self.note(has_changed | self.has_guarded.swap(false, Relaxed), "its table of nftables");
        self.is_range_free = true;
        let vxlan = link.as_ref().map(|link| link.header.index);
        let mut interfaces = Interfaces { vxlan, wireguard: None, bridge: None };
        if let Some(link) = &link {
            if self.link.replace(link.header.index) != Some(link.header.index)
                && offload::has_faulty_card()
                && let Err(error) = offload::switch_off()
            {
                tracing::warn!(%error, "the checksum offload of the VXLAN interface cannot be switched off");
            }
            let has_changed = vxlan::update(&self.kernel, link, topology).await?;
            self.note(has_changed, "the VXLAN interface");
        }
        if let Some(encryption) = &topology.encryption {
            let (index, has_changed) =
                self.wireguard.update(&self.kernel, topology, encryption).await?;
            interfaces.wireguard = Some(index);
            self.note(has_changed, "the WireGuard interface");
        }
        let old_bridge = self.bridge.index;
        let has_changed = self.bridge.update(&self.kernel, topology.subnet).await?;
        self.note(has_changed, "the bridge");
        interfaces.bridge = self.bridge.index;
        let has_changed = routes::update(&self.kernel, interfaces, topology).await?;
        // The kernel may remove routes together with the engine's bridge.
        self.note(has_changed && interfaces.bridge == old_bridge, "routes");
        match interfaces {
            Interfaces { vxlan: None, .. } => vxlan::remove(&self.kernel).await?,
            Interfaces { wireguard: None, .. } => wireguard::remove(&self.kernel).await?,
            _ => {}
        }
        self.applied.get_or_insert_with(|| topology.clone());
        Ok(())
    }

    fn note(&mut self, has_changed: bool, part: &'static str) {
        if has_changed && self.applied.is_some() {
            self.repaired.insert(part);
        }
    }

    /// Returns whether the kernel's table was different.
    fn write_filter(&mut self, topology: &Topology) -> io::Result<bool> {
        let result = self.write_table(filter::table(topology, self.masquerades), topology);
        let lacks_module = |error: &io::Error| error.raw_os_error() == Some(Errno::ENOENT as i32);
        if !self.masquerades || !result.as_ref().is_err_and(lacks_module) {
            return result;
        }
        let has_changed = self.write_table(filter::table(topology, false), topology)?;
        tracing::warn!(
            "the kernel lacks nft_masq, so only the engine's rules lead containers to the outside"
        );
        self.masquerades = false;
        Ok(has_changed)
    }

    fn write_table(&mut self, table: Table, topology: &Topology) -> io::Result<bool> {
        let kernel = self.nftables.take().map_or_else(Connection::open, Ok)?;
        let has_changed = self.filter.as_ref() != Some(&table) || !kernel.is_complete(&table);
        if has_changed {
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
        Ok(has_changed)
    }

    /// The peers and ports of the connections to apps that were opened before their rules existed.
    pub fn plain_connections(&mut self, topology: &Topology) -> Vec<(String, u16)> {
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
                found.insert((peer.name.clone(), flow.port));
            }
        });
        self.may_have_plain_connections = !found.is_empty();
        found.into_iter().collect()
    }

    /// Writes the filter again as soon as another program removes it, which Linux allows before 6.9.
    pub async fn guard_filter(&self) -> io::Result<()> {
        let (Some(kernel), Some(table)) = (&self.nftables, &self.filter) else { return Ok(()) };
        let changes = TokioSocket::new(NETLINK_NETFILTER)?;
        changes.socket_ref().bind_auto()?;
        changes.socket_ref().set_no_enobufs(true)?;
        changes.socket_ref().add_membership(FILTER_CHANGES)?;
        loop {
            if !kernel.is_complete(table) {
                kernel.write_protected(table)?;
                self.has_guarded.store(true, Relaxed);
            }
            changes.recv_from_full().await?;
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
