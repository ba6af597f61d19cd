//! The variables of the overlay network.

use super::HostSpec;
use super::reader::Reader;
use ipnet::Ipv4Net;
use mesoform_subnets::OverlayRange;
use serde::Serialize;
use std::net::Ipv4Addr;

const SWITCH: &str = "mesoform_overlay";
const PORT: &str = "mesoform_overlay_port";
const WIREGUARD_PORT: &str = "mesoform_wireguard_port";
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
    /// `mesoform_overlay=encrypted`.
    pub is_encrypted: bool,
    /// `mesoform_wireguard_port` and `mesoform_wireguard_mtu`.
    pub wireguard_port: u16,
    pub wireguard_mtu: Option<u32>,
}

impl Default for OverlayOptions {
    fn default() -> Self {
        Self {
            switch: None,
            range: DEFAULT_RANGE,
            port: 4789,
            is_encrypted: false,
            wireguard_port: 5059,
            wireguard_mtu: None,
        }
    }
}

impl OverlayOptions {
    pub fn is_on(&self) -> bool {
        self.switch == Some(true)
    }

    /// The UDP port that must be open between the hosts.
    pub fn needed_port(&self) -> u16 {
        if self.is_encrypted { self.wireguard_port } else { self.port }
    }
}

pub(super) fn read(reader: &mut Reader) -> OverlayOptions {
    let mut options = OverlayOptions::default();
    if let Some(var) = reader.get(SWITCH) {
        options.is_encrypted =
            var.as_text().is_some_and(|it| it.trim().eq_ignore_ascii_case("encrypted"));
        options.switch = options.is_encrypted.then_some(true).or(var.as_bool());
        if options.switch.is_none() {
            reader.report_invalid(SWITCH, var, "yes, no or encrypted");
        }
    }
    reader.port(PORT, &mut options.port);
    reader.port(WIREGUARD_PORT, &mut options.wireguard_port);
    let mut mtu = 0;
    reader.number("mesoform_wireguard_mtu", 1280..=9000, &mut mtu);
    options.wireguard_mtu = u32::try_from(mtu).ok().filter(|it| *it > 0);
    if options.is_encrypted && options.port == options.wireguard_port {
        let (origin, cause) = (
            reader.origin(&[WIREGUARD_PORT, PORT]),
            format!("{PORT} and {WIREGUARD_PORT} are both {}", options.port),
        );
        reader.spec_errors.add(&origin, cause, "use different ports, since a switch needs both");
    }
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
