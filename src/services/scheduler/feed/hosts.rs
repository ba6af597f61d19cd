//! The hosts whose services follow the table. Does no IO.

use mesoform_endpoints::Report;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A host leaves the table when none of its services has polled for this long.
const LIFETIME: Duration = Duration::from_secs(15);

#[derive(Debug, Default)]
pub struct Hosts(BTreeMap<Arc<str>, Announcement>);

/// What a host says about itself.
#[derive(Debug)]
pub struct Announcement {
    /// A name or an address.
    pub address: String,
    pub services: BTreeMap<String, u16>,
    seen_at: Instant,
}

impl Hosts {
    /// Returns whether the host is new or has changed.
    pub fn record(&mut self, host: &str, report: &Report, now: Instant) -> bool {
        let (address, services) = (report.address.clone(), report.services.clone());
        let old = self.0.insert(host.into(), Announcement { address, services, seen_at: now });
        old.is_none_or(|old| old.address != report.address || old.services != report.services)
    }

    /// Removes the silent hosts, and returns whether there were any.
    pub fn expire(&mut self, now: Instant) -> bool {
        let before = self.0.len();
        self.0.retain(|_, host| now < host.seen_at + LIFETIME);
        self.0.len() < before
    }

    pub fn iter(&self) -> impl Iterator<Item = (&Arc<str>, &Announcement)> {
        self.0.iter()
    }
}
