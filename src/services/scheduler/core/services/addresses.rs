//! Chooses the lasting addresses of services.

use crate::core::{Core, Output, State};
use crate::model::{AppDefinition, AppId, ServiceRecord};
use mesoform_endpoints::ServiceAddress;
use mesoform_subnets::{Leases, OverlayRange, Subnet};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

impl State {
    pub fn service_address(&self, app: &AppDefinition) -> Option<ServiceAddress> {
        let address =
            self.services.get(&app.id)?.address.filter(|_| app.wants_lasting_address())?;
        Some(ServiceAddress { address, is_single: app.instances <= 1 })
    }
}

impl Core {
    #[must_use]
    pub fn with_overlay(mut self, range: Option<OverlayRange>, leases: &Leases) -> Self {
        self.service_subnets = &range.into_iter().flat_map(OverlayRange::service_subnets).collect()
            - &leases.subnets();
        self
    }

    /// Gives up the subnet of a container. A host leases it if no other is left, or from a master of version 0.4.
    pub(in crate::core) fn avoid_subnets_of(&mut self, addresses: &[String]) {
        for address in addresses.iter().filter_map(|it| it.parse().ok()) {
            if self.service_subnets.remove(&Subnet::containing(address)) {
                self.dirty.extend(self.state.services.keys().cloned());
            }
        }
    }

    pub(super) fn is_for_services(&self, address: Ipv4Addr) -> bool {
        self.service_subnets.contains(&Subnet::containing(address))
    }

    /// A free address, or else that of the app which was removed first.
    pub(super) fn take_address(&mut self, app: &AppId, output: &mut Output) -> Option<Ipv4Addr> {
        // The search begins at a hash, so an app that a restore has lost most likely gets its address again.
        let [high, low, host, ..]: [u8; 32] = Sha256::digest(app.as_str()).into();
        let subnets = &self.service_subnets;
        let first = usize::from(u16::from_be_bytes([high, low])).checked_rem(subnets.len())?;
        let taken = BTreeSet::from_iter(self.state.services.values().filter_map(|it| it.address));
        let all = subnets
            .iter()
            .cycle()
            .skip(first)
            .take(subnets.len() + 2)
            .flat_map(|it| it.net().hosts());
        if let Some(free) = all.skip(host.into()).find(|it| !taken.contains(it)) {
            return Some(free);
        }
        let usable = |old: AppId| {
            Some((self.state.service(&old).address.filter(|it| self.is_for_services(*it))?, old))
        };
        let (address, old) = self.state.removed_services().into_iter().find_map(usable)?;
        self.store_service(&old, ServiceRecord::default(), output);
        Some(address)
    }
}
