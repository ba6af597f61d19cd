use crate::engine_api::{CLUSTER_LABEL, Engine};
use crate::{Host, Result};

/// The systemd slice of all tasks. Containers may run outside of it, and then keep running when the
/// slice is stopped.
pub const SLICE: &str = "mesoform-tasks.slice";

/// Removes all containers of the cluster. A container outlives its task if the executor was
/// killed, or if the engine did not respond to the executor.
pub fn remove_all(host: &Host, cluster: &str) -> Result<()> {
    let label = format!("{CLUSTER_LABEL}={cluster}");
    for engine in host.engines() {
        for id in engine.containers(&[("label", &label)])? {
            remove(&engine, &id)?;
        }
    }
    Ok(())
}

pub fn remove(engine: &Engine, id: &str) -> Result<()> {
    engine.call("DELETE", &format!("/containers/{id}?force=1&v=1"), None).map(drop)
}
