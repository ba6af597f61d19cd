//! Gets the host ports of tasks into the tunnels of an encrypted network, also those outside the agent's ranges.

use crate::live_task::LiveTask;
use mesoform_endpoints::port_files;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub fn announce(tasks: &[LiveTask]) {
    let ports = tasks.iter().flat_map(|it| &it.ports).copied().collect();
    port_files::announce(port_files::OF_AGENT, &ports, &ports);
}

/// Blocks until the task may open its ports.
///
/// # Errors
/// A message for users.
pub fn wait(task: &LiveTask) -> Result<(), String> {
    let started_at = Instant::now();
    while !port_files::may_open(&task.ports, &task.ports) {
        if started_at.elapsed() > port_files::MAX_WAIT {
            return Err("the overlay service has not encrypted its host ports; `mesoform status` shows the cause".into());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}
