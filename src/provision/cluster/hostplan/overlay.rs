//! The overlay service of a host.

use super::HostContext;
use crate::{HostPaths, Service};
use mesoform_plan::Step;
use mesoform_settings::{FORMAT, OverlaySettings};
use std::path::PathBuf;

pub(super) fn settings(host_context: &HostContext) -> OverlaySettings {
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
