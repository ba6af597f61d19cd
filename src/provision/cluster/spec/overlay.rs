//! The variables of the overlay network.

use super::HostSpec;
use super::reader::Reader;
use ipnet::Ipv4Net;
use mesoform_subnets::OverlayRange;
use serde::Serialize;
use std::net::Ipv4Addr;

const SWITCH: &str = "mesoform_overlay";
const RANGE: &str = "mesoform_overlay_range";
/// The range of Weave Net.
const DEFAULT_RANGE: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 32, 0, 0), 12);

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct OverlayOptions {
    /// `mesoform_overlay`; `None`: not set.
    pub switch: Option<bool>,
    /// The range that contains the subnets of all hosts (`mesoform_overlay_range`).
    pub range: Ipv4Net,
    /// The UDP port of VXLAN (`mesoform_overlay_port`).
    pub port: u16,
}

impl Default for OverlayOptions {
    fn default() -> Self {
        Self { switch: None, range: DEFAULT_RANGE, port: 4789 }
    }
}

impl OverlayOptions {
    pub fn is_on(&self) -> bool {
        self.switch == Some(true)
    }
}

pub(super) fn read(reader: &mut Reader) -> OverlayOptions {
    let switch = reader.switch(SWITCH);
    let mut options = OverlayOptions { switch, ..OverlayOptions::default() };
    reader.port("mesoform_overlay_port", &mut options.port);
    if let Some(var) = reader.get(RANGE) {
        match var.as_text().unwrap_or_default().parse::<OverlayRange>() {
            Ok(range) => options.range = range.net(),
            Err(error) => reader.spec_errors.add(&var.origin, format!("{RANGE}: {error}"), ""),
        }
    }
    options
}

/// Checks that the range has a subnet for each host, and contains no host's address.
pub(super) fn check_hosts(hosts: &[HostSpec], options: &OverlayOptions, reader: &mut Reader) {
    let (true, Ok(range)) = (options.is_on(), OverlayRange::try_from(options.range)) else {
        return;
    };
    let origin = reader.origin(&[RANGE, SWITCH]);
    if hosts.len() > range.capacity() as usize {
        let cause = format!(
            "the range {range} of the overlay network is too small for {} hosts",
            hosts.len()
        );
        let prefix = 24_u32.saturating_sub(hosts.len().next_power_of_two().ilog2());
        let remedy = format!("each host needs a /24; set {RANGE} to a /{prefix} or a larger range");
        reader.spec_errors.add(&origin, cause, remedy);
    }
    let is_inside = |address: Ipv4Addr| range.net().contains(&address);
    if let Some(host) = hosts.iter().find(|host| host.address.parse().is_ok_and(is_inside)) {
        let cause = format!(
            "the range {range} of the overlay network contains the address {} of {}",
            host.address, host.name
        );
        let remedy = format!("set {RANGE} to a private range that your networks do not use");
        reader.spec_errors.add(&origin, cause, remedy);
    }
}
