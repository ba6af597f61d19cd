//! Restores the bridge of the containers, which the engine sets up only once.
//!
//! The engine also creates and removes the bridge and its ports at any time. So only what this process has seen working
//! is restored.

use crate::error::Result;
use crate::netlink::{self, has_errno, is_up, request};
use mesoform_subnets::{BRIDGE_INTERFACE, Subnet};
use nix::errno::Errno;
use rtnetlink::packet_route::link::{LinkAttribute, LinkMessage};
use rtnetlink::{Handle, LinkBridge, LinkUnspec};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Docker needs less time between the removal of its bridge and that of its rules.
const REMOVAL_TIME: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Bridge {
    /// The bridge as it was when it last had the gateway's address.
    seen: Option<(Subnet, LinkMessage)>,
    /// The indexes of the containers' interfaces.
    ports: BTreeSet<u32>,
    missing_since: Option<Instant>,
    /// Set while the bridge runs with the gateway's address.
    pub index: Option<u32>,
    /// Set while Docker has rules for the bridge, and so expects it even without containers.
    pub is_expected: bool,
}

impl Bridge {
    /// Returns whether something was restored.
    pub async fn update(&mut self, kernel: &Handle, subnet: Subnet) -> Result<bool> {
        self.index = None;
        if self.seen.take_if(|(old, _)| *old != subnet).is_some() {
            self.ports.clear();
        }
        match self.restore(kernel, subnet).await {
            // Podman removes the bridge with the last container, and creates it with the first one.
            Err(error) if has_errno(&error, Errno::ENODEV) || has_errno(&error, Errno::EEXIST) => {
                Ok(false)
            }
            result => result,
        }
    }

    async fn restore(&mut self, kernel: &Handle, subnet: Subnet) -> Result<bool> {
        let mut found = netlink::link_by_name(kernel, BRIDGE_INTERFACE).await?;
        if found.is_none() && self.seen.is_none() {
            return Ok(false);
        }
        let links = netlink::links(kernel).await?;
        let mut is_known = self
            .seen
            .as_ref()
            .zip(found.as_ref())
            .is_some_and(|((_, seen), found)| seen.header.index == found.header.index);
        if found.is_none() && self.is_missed(&links) {
            found = self.create(kernel).await?;
            is_known = true;
        }
        let Some(bridge) = found else { return Ok(false) };
        self.missing_since = None;
        let (index, gateway) = (bridge.header.index, subnet.gateway().into());
        let has_address = netlink::addresses(kernel).await?.contains(&(gateway, index));
        if is_known && !has_address {
            let add = kernel.address().add_ip(index, gateway, subnet.net().prefix_len());
            request("add the address of the bridge", add.execute()).await?;
        }
        if !is_up(&bridge) {
            let start = LinkUnspec::new_with_ifindex(index).up().build();
            request("start the bridge", kernel.link().set(start).execute()).await?;
        }
        if !is_known && !has_address {
            return Ok(false);
        }
        let was_intact = !is_known || has_address && is_up(&bridge);
        (self.index, self.seen) = (Some(index), Some((subnet, bridge)));
        Ok(self.restore_ports(kernel, index, &links).await? || !was_intact)
    }

    /// An engine that removes the bridge has removed its ports before.
    fn is_missed(&mut self, links: &[LinkMessage]) -> bool {
        let since = self.missing_since.get_or_insert_with(Instant::now);
        self.is_expected && since.elapsed() > REMOVAL_TIME
            || links.iter().any(|link| self.ports.contains(&link.header.index))
    }

    /// Keeps the MAC address, which the containers have in their caches.
    async fn create(&self, kernel: &Handle) -> Result<Option<LinkMessage>> {
        let mut link = LinkBridge::new(BRIDGE_INTERFACE).up().build();
        let old = self.seen.iter().flat_map(|(_, bridge)| &bridge.attributes);
        let is_kept = |attribute: &&LinkAttribute| {
            matches!(attribute, LinkAttribute::Address(_) | LinkAttribute::Mtu(_))
        };
        link.attributes.extend(old.filter(is_kept).cloned());
        request("create the bridge", kernel.link().add(link).execute()).await?;
        netlink::link_by_name(kernel, BRIDGE_INTERFACE).await
    }

    async fn restore_ports(
        &mut self,
        kernel: &Handle,
        bridge: u32,
        links: &[LinkMessage],
    ) -> Result<bool> {
        let (mut ports, mut has_changed) = (BTreeSet::new(), false);
        for link in links {
            let (index, controller) = (link.header.index, controller_of(link));
            if controller == Some(bridge) && is_up(link) {
                ports.insert(index);
            } else if self.ports.contains(&index) && controller.is_none_or(|found| found == bridge)
            {
                let attach = LinkUnspec::new_with_ifindex(index).controller(bridge).up().build();
                request("attach a container", kernel.link().set(attach).execute()).await?;
                ports.insert(index);
                has_changed = true;
            }
        }
        self.ports = ports;
        Ok(has_changed)
    }
}

fn controller_of(link: &LinkMessage) -> Option<u32> {
    link.attributes.iter().find_map(|attribute| match attribute {
        LinkAttribute::Controller(index) => Some(*index),
        _ => None,
    })
}
