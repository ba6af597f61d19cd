//! The variables that say who can reach apps.

use super::balancer::list;
use super::reader::Reader;
use ipnet::IpNet;
use mesoform_endpoints::routes::parse_network;
use mesoform_settings::Expose;
use serde::Serialize;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PrivacyOptions {
    /// `mesoform_expose`.
    pub expose: Option<Expose>,
    /// `mesoform_host_ports=cluster`.
    pub guards_host_ports: bool,
    /// `mesoform_trusted_networks`.
    pub trusted_networks: Vec<IpNet>,
}

pub(super) fn read(reader: &mut Reader) -> PrivacyOptions {
    let mut expose = None;
    let (all, labelled) = (Some(Expose::All), Some(Expose::Labelled));
    reader.word("mesoform_expose", &[("all", all), ("labelled", labelled)], &mut expose);
    let networks =
        list(reader, "mesoform_trusted_networks", "192.0.2.0/24,2001:db8::7", parse_network);
    let mut guards_host_ports = false;
    reader.word(
        "mesoform_host_ports",
        &[("open", false), ("cluster", true)],
        &mut guards_host_ports,
    );
    PrivacyOptions { expose, guards_host_ports, trusted_networks: networks.unwrap_or_default() }
}
