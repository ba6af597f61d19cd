//! The variables of the overlay network.

use super::reader::Reader;
use ipnet::Ipv4Net;
use serde::Serialize;
use std::net::Ipv4Addr;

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
    let switch = reader.switch("mesoform_overlay");
    let mut options = OverlayOptions { switch, ..OverlayOptions::default() };
    reader.port("mesoform_overlay_port", &mut options.port);
    if let Some(var) = reader.get(RANGE) {
        match var.as_text().and_then(|text| text.parse().ok()) {
            Some(range) => options.range = range,
            None => reader.report_invalid(RANGE, var, "an IPv4 network, such as 10.32.0.0/12"),
        }
    }
    options
}
