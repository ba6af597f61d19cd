//! The overlay service of a host.

use super::accounts::Accounts;
use super::{HostContext, PlanBuilder};
use crate::{HostPaths, HostPlanError, Service};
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

/// Further files and units of a host that runs the service.
pub(super) fn steps(
    _builder: &PlanBuilder,
    _host_context: &HostContext,
    _accounts: Accounts,
) -> Result<Vec<Step>, HostPlanError> {
    Ok(Vec::new())
}

/// Removes what [`steps`] has added. The service has stopped.
pub(super) fn removal(_paths: &HostPaths) -> Vec<Step> {
    Vec::new()
}
