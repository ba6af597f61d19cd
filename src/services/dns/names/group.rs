//! The names of `MESOFORM_NAMES` as containers see them. Only their traffic passes the rules for lasting addresses.

use super::records::{Entry, Rank, Records, Target};
use super::{Index, Lookup};
use mesoform_endpoints::AppEntry;
use mesoform_endpoints::names::{OWN_ZONE, group_names, instance_name};
use std::net::IpAddr;
use std::sync::Arc;

const APP_ZONE: &str = ".marathon.mesos";

/// `instances` has the addresses of the app's listed instances.
pub fn entries(entry: &AppEntry, instances: &Arc<Records>) -> Vec<Entry> {
    let app = &entry.app;
    let Some(names) = group_names(&app.id, &app.labels) else { return Vec::new() };
    let own_domain = names.own_domain.unwrap_or_default();
    let key = |name: &str| container_key(&format!("{name}.{}", names.domain));
    let only_name = app.service.filter(|it| it.is_single).map(|_| instance_name(&app.id, 1));
    let mut entries = Vec::new();
    if let Some(service) = app.service {
        let rank = if entry.instances.is_empty() { Rank::Standby } else { Rank::App };
        let lasting = Records::of_addresses([service.address.into()]);
        // Replicas find each other by their common name.
        let peers = if service.is_single { Arc::default() } else { instances.clone() };
        for name in names.own.iter().chain(&only_name) {
            entries.push(Entry::new(key(name), rank, &lasting));
            entries.push(Entry::new(format!("{name}.{own_domain}"), Rank::App, &peers));
        }
    }
    for instance in entry.instances.values().filter(|it| it.is_on_overlay && !it.is_draining) {
        let Some(address) = instance.container_address else { continue };
        let rank = if instance.is_servable() { Rank::App } else { Rank::Standby };
        let own = instance.names.iter().filter(|name| Some(*name) != only_name.as_ref());
        entries
            .extend(own.map(|name| Entry::new(key(name), rank, &Records::of_addresses([address]))));
        for (kind, domain) in [("group", &names.domain), ("own", &own_domain)] {
            let domain = Records::of_targets([Target::new(domain.as_str(), (address, 0).into())]);
            entries.push(Entry::new(client_key(kind, address), Rank::App, &domain));
        }
    }
    entries
}

/// The keys of this file end outside of all zones, so no query finds them directly.
fn container_key(name: &str) -> String {
    format!("{name}.for-containers")
}

fn client_key(kind: &str, client: IpAddr) -> String {
    format!("{client}.{kind}-domain")
}

impl Index {
    /// Like [`Self::lookup`], for the container with the address `client`.
    pub fn lookup_for(&self, client: IpAddr, name: &str) -> Lookup {
        let in_group =
            |name: &str| self.own_name(client, name).or_else(|| self.records(&container_key(name)));
        let found = match name {
            _ if name.ends_with(OWN_ZONE) => self.with_client(client, name),
            // Compose's names of containers may have underscores where ids have dashes.
            _ if name.ends_with(APP_ZONE) => {
                in_group(name).or_else(|| in_group(&name.replace('_', "-")))
            }
            _ => None,
        };
        found.map_or_else(|| self.lookup(name), Lookup::Records)
    }

    /// For clients without a search list, such as nginx with `resolver`.
    pub fn lookup_in_group(&self, client: IpAddr, short_name: &str) -> Option<Arc<Records>> {
        self.lookup_for(client, &format!("{short_name}.{}", self.domain_of("group", client)?))
            .into_records()
    }

    fn own_name(&self, client: IpAddr, name: &str) -> Option<Arc<Records>> {
        let start = name.strip_suffix(&*self.domain_of("group", client)?)?;
        self.with_client(client, &format!("{start}{}", self.domain_of("own", client)?))
    }

    fn with_client(&self, client: IpAddr, name: &str) -> Option<Arc<Records>> {
        Some(Records::union(&[&self.records(name)?, &Records::of_addresses([client])]))
    }

    /// `None` also while the table has two containers at this address.
    fn domain_of(&self, kind: &str, client: IpAddr) -> Option<Arc<str>> {
        match self.records(&client_key(kind, client))?.targets() {
            [only] => Some(only.host.clone()),
            _ => None,
        }
    }

    fn records(&self, name: &str) -> Option<Arc<Records>> {
        self.lookup(name).into_records()
    }
}
