//! The variables of the DNS service.

use super::reader::Reader;
use mesoform_settings::NameSettings;
use serde::Serialize;

const ZONE: &str = "mesoform_dns_zone";
/// The zones of Mesos-DNS and Consul.
const RESERVED_ZONES: [&str; 2] = ["mesos", "consul"];

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct DnsOptions {
    /// `mesoform_dns`; `None`: not set.
    pub switch: Option<bool>,
    /// The zone of containers' host names (`mesoform_dns_zone`).
    pub zone: String,
    /// The port of a cluster on one machine (`mesoform_dns_port`). Hosts use port 53.
    pub local_port: u16,
}

impl Default for DnsOptions {
    fn default() -> Self {
        Self { switch: None, zone: "weave.local".to_owned(), local_port: 8600 }
    }
}

impl DnsOptions {
    pub fn is_on(&self) -> bool {
        self.switch != Some(false)
    }

    /// `None` if the cluster has no DNS service.
    pub fn names(&self) -> Option<NameSettings> {
        self.is_on().then(|| NameSettings { zone: self.zone.clone() })
    }
}

pub(super) fn read(reader: &mut Reader) -> DnsOptions {
    let mut options = DnsOptions { switch: reader.switch("mesoform_dns"), ..DnsOptions::default() };
    reader.port("mesoform_dns_port", &mut options.local_port);
    if let Some(zone) = reader.domain(ZONE) {
        let top = zone.rsplit('.').next().unwrap_or_default();
        if RESERVED_ZONES.contains(&top) {
            let cause = format!("{ZONE} is {zone}, but the zone {top} has other names");
            let origin = reader.origin(&[ZONE]);
            reader.spec_errors.add(&origin, cause, "use another zone, such as overlay.local");
        }
        options.zone = zone;
    }
    options
}
