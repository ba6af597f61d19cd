//! The DNS service of a host.

use super::accounts::Accounts;
use super::services::unit_file;
use super::{HostContext, PlanBuilder};
use crate::{HostPaths, HostPlanError, Service};
use mesoform_plan::Step;
use mesoform_settings::{ContainerDns, DnsSettings, FORMAT, Launcher};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The same link-local address on every host, which its containers can reach too.
const ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(169, 254, 53, 53));
/// Creates the interface with this address, and removes it when the unit stops.
const ADDRESS_UNIT: &str = "mesoform-dns-address.service";

pub(super) fn settings(host_context: &HostContext) -> DnsSettings {
    let options = &host_context.spec.options.dns;
    let listen = match host_context.launcher {
        Launcher::Systemd => SocketAddr::new(ADDRESS, 53),
        Launcher::Process => SocketAddr::new(host_context.bind, options.local_port),
    };
    DnsSettings {
        format: FORMAT,
        feed: host_context.feed(Service::Dns),
        listen,
        zone: options.zone.clone(),
        resolv_conf: "/etc/resolv.conf".into(),
    }
}

/// For the agent's settings. Containers of a local cluster cannot reach its loopback address.
pub(super) fn for_containers(host_context: &HostContext) -> Option<ContainerDns> {
    let zone = host_context.spec.options.dns.zone.clone();
    let is_reachable = host_context.launcher == Launcher::Systemd;
    (is_reachable && host_context.host.runs(Service::Dns))
        .then_some(ContainerDns { address: ADDRESS, zone })
}

/// Further files and units of a host that runs the service.
pub(super) fn steps(
    builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    Ok(vec![unit_file(builder, host_context, ADDRESS_UNIT, accounts.root(), accounts)?])
}

/// Removes what [`steps`] has added. The service has stopped.
pub(super) fn removal(_paths: &HostPaths) -> Vec<Step> {
    vec![Step::UnitAbsent { name: ADDRESS_UNIT.into() }]
}
