//! The overlay service of a host.

use super::HostContext;
use crate::{HostPaths, Service};
use mesoform_endpoints::Port;
use mesoform_identity::Root;
use mesoform_plan::Step;
use mesoform_settings::{FORMAT, OverlaySettings, ResourceSettings, WireGuardSettings};
use std::path::PathBuf;

pub(super) fn settings(host_context: &HostContext, ca_pem: &str) -> OverlaySettings {
    let (spec, options) = (host_context.spec, &host_context.spec.options);
    let masters = spec.hosts_with(Service::Master);
    OverlaySettings {
        format: FORMAT,
        cluster: spec.name.clone(),
        address: host_context.host.address.clone(),
        masters: masters.map(|host| host.at(options.ports.master_agents)).collect(),
        pki: host_context.pki(Service::Overlay),
        range: options.overlay.range,
        port: options.overlay.port,
        data_dir: host_context.data_dir(Service::Overlay),
        network_file: network_file(host_context.host_paths),
        wireguard: options.overlay.is_encrypted.then(|| wireguard(host_context, ca_pem)),
    }
}

fn wireguard(host_context: &HostContext, ca_pem: &str) -> WireGuardSettings {
    let (host, spec, overlay) =
        (host_context.host, host_context.spec, &host_context.spec.options.overlay);
    let of_tasks = host.resources.ports.clone().unwrap_or(vec![ResourceSettings::DEFAULT_PORTS]);
    let mut tcp_ports = of_tasks.clone();
    tcp_ports.extend(host.runs(Service::Balancer).then(|| Port::AUTOMATIC.into_inner()));
    // The cluster must work without the tunnels, so that it can repair them.
    let of_services =
        spec.options.ports_of_services().into_iter().filter(|(_, service, _)| host.runs(*service));
    let of_etcd = spec
        .etcd
        .iter()
        .flat_map(|it| &it.endpoints)
        .filter_map(|it| it.rsplit(':').next()?.parse().ok());
    let spared = of_services
        .map(|(port, ..)| port)
        .chain(of_etcd)
        .chain([overlay.port, overlay.wireguard_port]);

    WireGuardSettings {
        port: overlay.wireguard_port,
        mtu: overlay.wireguard_mtu,
        tcp_ports,
        udp_ports: of_tasks,
        spared_ports: spared.collect(),
        key_generation: Root::all(ca_pem).iter().map(|root| root.generation).max().unwrap_or(0),
    }
}

/// This comment restarts a balancer at a switch. Its open connections to instances would keep their old path.
pub(super) fn note_for_balancer(host_context: &HostContext) -> &'static str {
    if host_context.spec.options.overlay.is_encrypted {
        "\n# The overlay network is encrypted.\n"
    } else {
        ""
    }
}

/// For the agent's settings.
pub(super) fn for_containers(host_context: &HostContext) -> Option<PathBuf> {
    host_context.host.runs(Service::Overlay).then(|| network_file(host_context.host_paths))
}

fn network_file(paths: &HostPaths) -> PathBuf {
    paths.run.join("overlay/network.json")
}

/// Removes the folder that the service has created. The removal of its unit has removed the network.
pub(super) fn removal(paths: &HostPaths) -> Vec<Step> {
    vec![Step::Absent { path: paths.run.join("overlay"), recursive: true }]
}
