//! Docker reports the end of a container that its runtime has failed to kill. The replacement would then share its volume.

use crate::executor::tree;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The kernel ends it only after all other processes of its container.
pub struct FirstProcess {
    pid: i32,
    /// They contain the container's id, so they tell it from a later process with the same pid.
    cgroups: String,
}

impl FirstProcess {
    pub fn find(pid: i32) -> Option<Self> {
        Some(Self { pid, cgroups: std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()? })
    }

    pub async fn ensure_ended(self) {
        if Self::find(self.pid).is_none_or(|now| now.cgroups != self.cgroups)
            || !tree::is_alive(self.pid)
        {
            return;
        }
        let result = kill(Pid::from_raw(self.pid), Signal::SIGKILL);
        tracing::warn!(
            self.pid,
            ?result,
            "killing a container that its engine has reported as ended"
        );
        while tree::is_alive(self.pid) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
