//! Moves containers from the engine's default bridge to the overlay network.

use super::Container;
use mesoform_subnets::ENGINE_NETWORK;
use std::path::Path;

const DEFAULT_BRIDGE: &str = "bridge";

/// Changes a container that asks for the default bridge or for the overlay network by its name. `network_file` is
/// where the overlay service describes the host's network.
pub fn join_overlay(container: &mut Container, network_file: &Path) {
    let body = &mut container.body;
    let mode = body.host_config.as_mut().and_then(|host| host.network_mode.as_mut());
    let Some(mode) = mode.filter(|mode| [DEFAULT_BRIDGE, ENGINE_NETWORK].contains(&mode.as_str()))
    else {
        return;
    };
    ENGINE_NETWORK.clone_into(mode);
    let config = body.networking_config.as_mut();
    if let Some(endpoints) = config.and_then(|config| config.endpoints_config.as_mut())
        && let Some(endpoint) = endpoints.remove(DEFAULT_BRIDGE)
    {
        endpoints.insert(ENGINE_NETWORK.into(), endpoint);
    }
    container.overlay = Some(network_file.to_owned());
}
