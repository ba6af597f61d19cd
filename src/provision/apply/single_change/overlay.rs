//! Removes the overlay network, which stays in place when its service stops.

use super::containers;
use crate::commands::{CommandLine, run_checked};
use crate::engine_api::{CLUSTER_LABEL, Engine};
use crate::{Host, Result};
use mesoform_subnets::{ENGINE_NETWORK, SUBNET_LABEL};
use serde_json::json;
use std::path::Path;
use std::time::Duration;

pub const UNIT: &str = "mesoform-overlay.service";
const PROGRAM: &str = "/opt/mesoform/bin/mesoform-overlay";
const SETTINGS: &str = "/etc/mesoform/overlay.yml";
/// Engines give each container 10 s to stop.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Stops the service, and removes the network with the cluster's containers in it. Call it while the unit still
/// exists, so that the next run repeats a removal that has failed.
pub fn remove(host: &Host, cluster: &str) -> Result<()> {
    for needed in [PROGRAM, SETTINGS] {
        if host.tree.entry(Path::new(needed))?.is_none() {
            // The service has never run.
            return Ok(());
        }
    }
    host.systemd().stop(UNIT)?;
    let tear_down = CommandLine::new(PROGRAM, &["--config", SETTINGS, "--tear-down"]);
    run_checked(host.commands.as_ref(), &tear_down.with_timeout(TIMEOUT))?;
    host.engines().iter().try_for_each(|engine| remove_engine_network(engine, cluster))
}

fn remove_engine_network(engine: &Engine, cluster: &str) -> Result<()> {
    if engine.networks(&[("label", SUBNET_LABEL)])?.is_empty() {
        return Ok(());
    }
    let (in_network, label) = (("network", ENGINE_NETWORK), format!("{CLUSTER_LABEL}={cluster}"));
    let own = engine.containers(&[in_network, ("label", &label)])?;
    // Executors remove their containers at the same time, so only the last request must succeed.
    std::thread::scope(|threads| {
        for id in &own {
            threads.spawn(move || {
                let _ = engine.call("POST", &format!("/containers/{id}/stop"), None);
                containers::remove(engine, id)
            });
        }
    });
    for other in engine.containers(&[in_network])? {
        let body = json!({ "Container": other, "Force": true });
        let _ = engine.call("POST", &format!("/networks/{ENGINE_NETWORK}/disconnect"), Some(body));
    }
    engine.call("DELETE", &format!("/networks/{ENGINE_NETWORK}"), None).map(drop)
}
