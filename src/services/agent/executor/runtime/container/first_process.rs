//! Watches the first process of a container, since engines may report its end too early or late.

use crate::executor::events::{Event, EventSender};
use crate::executor::tree;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rustix::process::{PidfdFlags, pidfd_open};
use std::io;
use std::os::fd::OwnedFd;
use std::time::Duration;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// An idle engine reports an end within this time.
const USUAL_REPORT_TIME: Duration = Duration::from_millis(500);

/// A busy engine needs many seconds to report an end, in which a crashed instance would pass for one that keeps running.
/// The caller cancels this when the engine's report arrives.
pub async fn report_end(pid: i32, events: EventSender) {
    let Some(pid) = rustix::process::Pid::from_raw(pid.max(0)) else { return };
    let has_ended = match pidfd_open(pid, PidfdFlags::empty()) {
        Ok(process) => wait_until_readable(process).await.is_ok(),
        // Kernels before 5.3 lack the call.
        Err(error) => error == rustix::io::Errno::SRCH,
    };
    if has_ended {
        tokio::time::sleep(USUAL_REPORT_TIME).await;
        events.send(Event::Ending).await;
    }
}

#[expect(unsafe_code, reason = "tokio cannot know that the type owns its descriptor")]
async fn wait_until_readable(descriptor: OwnedFd) -> io::Result<()> {
    // SAFETY: an `OwnedFd` keeps the same descriptor open until it is dropped.
    let registered = unsafe { AsyncFd::register_with_interest(descriptor, Interest::READABLE) }?;
    registered.readable().await.map(drop)
}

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

    /// Docker reports the end of a container that its runtime has failed to kill. The replacement would then share its volume.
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::events;

    #[tokio::test]
    async fn the_end_of_a_process_is_reported_also_if_it_is_gone_already() {
        let mut child = std::process::Command::new("sleep").arg("60").spawn().unwrap();
        let (pid, (sender, mut events)) =
            (child.id().try_into().unwrap(), events::channel().unwrap());
        let mut watch = std::pin::pin!(report_end(pid, sender.clone()));
        assert!(tokio::time::timeout(2 * USUAL_REPORT_TIME, &mut watch).await.is_err());
        child.kill().unwrap();
        watch.await;
        assert!(matches!(events.next(), Some(Event::Ending)));

        child.wait().unwrap();
        report_end(pid, sender).await;
        assert!(matches!(events.next(), Some(Event::Ending)));
    }
}
