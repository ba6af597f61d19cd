use crate::{OverlayRange, Subnet, Tunnel};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use thiserror::Error;

/// The subnet of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    pub subnet: Subnet,
    /// The address for VXLAN or WireGuard. `None`: the host has left the network. Its subnet stays reserved for it while
    /// there are other free ones.
    pub address: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tunnel: Option<Tunnel>,
}

/// A host's request for its subnet. The host's name is in its certificate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    pub range: OverlayRange,
    /// See [`Lease::address`].
    pub address: Option<IpAddr>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tunnel: Option<Tunnel>,
    /// The subnet that the host uses.
    pub subnet: Option<Subnet>,
    /// The [`Leases::digest`] of the last response. While it is current, the master delays its response.
    pub digest: Option<u64>,
    /// Leases that the host knows but the last response lacked, as after the restore of an older backup.
    #[serde(default)]
    pub missing: Leases,
}

#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "all {capacity} subnets of {0} are in use; remove a host, or set a larger mesoform_overlay_range",
    capacity = .0.capacity()
)]
pub struct RangeFull(pub OverlayRange);

/// The leases of a cluster, by host name. No two have the same subnet. The JSON is stored in the quorum and on hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leases {
    hosts: BTreeMap<String, Lease>,
}

impl Leases {
    pub fn get(&self, host: &str) -> Option<&Lease> {
        self.hosts.get(host)
    }

    pub fn is_empty(&self) -> bool {
        self.hosts.is_empty()
    }

    /// The subnets and addresses of the hosts in the network, other than `host`.
    pub fn peers_of(&self, host: &str, range: OverlayRange) -> BTreeMap<Subnet, IpAddr> {
        let others = self.others(host).filter(|(_, lease)| range.contains(lease.subnet));
        others.filter_map(|(_, lease)| Some((lease.subnet, lease.address?))).collect()
    }

    /// The hosts that are in the network, other than `host`.
    pub fn others<'a>(&'a self, host: &'a str) -> impl Iterator<Item = (&'a String, &'a Lease)> {
        self.hosts.iter().filter(move |(name, lease)| *name != host && lease.address.is_some())
    }

    /// Adds the tunnels that only `earlier` has. A restore or a master of an earlier version loses them.
    pub fn keep_tunnels_of(&mut self, earlier: &Self) {
        for (name, lease) in self.hosts.iter_mut().filter(|(_, lease)| lease.tunnel.is_none()) {
            lease.tunnel = earlier.get(name).and_then(|it| it.tunnel.clone());
        }
    }

    /// Gives `host` a subnet, or records that it has left. A host keeps its subnet unless another host uses it.
    ///
    /// # Errors
    /// No subnet is free.
    pub fn claim(&mut self, host: &str, claim: &Claim) -> Result<(), RangeFull> {
        if claim.address.is_none() {
            self.release(|name| name == host);
            return Ok(());
        }
        let mut used = self.subnets();
        for (name, lease) in &claim.missing.hosts {
            let is_unknown = claim.range.contains(lease.subnet) && !self.hosts.contains_key(name);
            if is_unknown && used.insert(lease.subnet) {
                self.hosts.insert(name.clone(), lease.clone());
            }
        }
        // The search starts at a hash of the name. So a new host is unlikely to get a subnet that a restore has lost,
        // even before another host has reported that lease.
        let first_of_services = claim.range.service_subnets().next();
        let is_for_hosts = |subnet: &Subnet| first_of_services.is_none_or(|first| *subnet < first);
        let candidates = || {
            claim
                .range
                .subnets_from(hash(host.bytes()) as u32)
                .filter(is_for_hosts)
                .chain(claim.range.service_subnets())
        };
        let active = self.peers_of(host, claim.range);
        let is_available =
            |subnet: &Subnet| claim.range.contains(*subnet) && !active.contains_key(subnet);
        let own = [claim.subnet, self.get(host).map(|lease| lease.subnet)];
        let subnet = (own.into_iter().flatten().find(is_available))
            .or_else(|| candidates().find(|subnet| !used.contains(subnet)))
            .or_else(|| candidates().find(is_available))
            .ok_or(RangeFull(claim.range))?;
        self.hosts.retain(|_, lease| lease.subnet != subnet);
        if claim.tunnel.is_some() {
            // The address selects the tunnel for host ports, so a replaced host with another name must not keep it.
            self.hosts
                .values_mut()
                .for_each(|it| _ = it.address.take_if(|old| Some(*old) == claim.address));
        }
        self.hosts.insert(
            host.to_owned(),
            Lease { subnet, address: claim.address, tunnel: claim.tunnel.clone() },
        );
        Ok(())
    }

    /// Takes hosts out of the network.
    pub fn release(&mut self, has_left: impl Fn(&str) -> bool) {
        for (_, lease) in self.hosts.iter_mut().filter(|(name, _)| has_left(name)) {
            lease.address = None;
        }
    }

    /// The leases whose host and subnet are both unknown to `newer`. Masters delete a lease only to give its subnet
    /// to another host, so these leases were lost.
    pub fn missing_in(&self, newer: &Self) -> Self {
        let used = newer.subnets();
        let mut missing = self.clone();
        missing
            .hosts
            .retain(|name, lease| !newer.hosts.contains_key(name) && !used.contains(&lease.subnet));
        missing
    }

    /// Identifies the content. Unlike a revision of the quorum, it stays meaningful after a restore.
    pub fn digest(&self) -> u64 {
        hash(self.hosts.iter().flat_map(|(name, lease)| {
            let address = lease.address.map(|address| address.to_string()).unwrap_or_default();
            let tunnel = String::from_iter(lease.tunnel.iter().flat_map(serde_json::to_string));
            format!("{name} {} {address}{tunnel}\n", lease.subnet).into_bytes()
        }))
    }

    pub fn subnets(&self) -> BTreeSet<Subnet> {
        self.hosts.values().map(|lease| lease.subnet).collect()
    }
}

/// FNV-1a. Unlike the hashers of the standard library, it is the same in all versions.
fn hash(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}
