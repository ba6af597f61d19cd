use crate::commands::{CommandLine, run_checked};
use crate::{ApplyError, Host, Result};
use std::time::Duration;

/// The systemd slice of all tasks. Containers may run outside of it, and then keep running when the
/// slice is stopped.
pub const SLICE: &str = "mesoform-tasks.slice";
/// Label with the name of the cluster, on all containers that agents start.
pub const LABEL: &str = "mesoform.cluster";
/// `podman rm --force` gives each container 10 s to stop.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(120);

/// Removes all containers of the cluster. A container outlives its task if the executor was
/// killed, or if the engine did not respond to the executor.
pub fn remove_all(host: &Host, cluster: &str) -> Result<()> {
    for program in ["docker", "podman"] {
        let filter = format!("label={LABEL}={cluster}");
        let list = CommandLine::new(program, &["ps", "--all", "--quiet", "--filter", &filter]);
        let found = match host.commands.run(&list) {
            Ok(done) if done.code == Some(0) => done.stdout,
            // The engine is not installed or does not run, so it has no running containers.
            Ok(_) | Err(ApplyError::NoCommand { .. }) => continue,
            Err(error) => return Err(error),
        };
        let ids: Vec<&str> = found.split_whitespace().collect();
        if !ids.is_empty() {
            let remove = CommandLine::new(program, &["rm", "--force", "--volumes"]).with_args(&ids);
            run_checked(host.commands.as_ref(), &remove.with_timeout(REMOVAL_TIMEOUT))?;
        }
    }
    Ok(())
}
