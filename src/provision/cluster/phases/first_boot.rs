//! Decides how long `up` waits for a new host: for its sshd, and for cloud-init, which may reboot it.

use crate::run::{HostRun, RunError};
use mesoform_transport::{Target, TransportError};
use std::time::{Duration, Instant};

/// User data may run a program that never ends, so `up` then goes on.
const FIRST_BOOT_LIMIT: Duration = Duration::from_secs(600);
const PAUSE: Duration = Duration::from_secs(1);
/// sshd and fail2ban block clients whose logins fail often.
const PAUSE_AFTER_REFUSED_LOGIN: Duration = Duration::from_secs(10);
/// A firewall may allow only five connections in 30 s.
const PAUSE_BEFORE_CONNECTING: Duration = Duration::from_secs(2);

/// The default waits for nothing.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct BootWait {
    /// Until then, connections are tried again.
    ssh_until: Option<Instant>,
    first_boot_until: Option<Instant>,
}

pub(super) enum Next {
    Done,
    /// Inspect the host again after this pause.
    Wait(Duration),
    /// cloud-init has not ended in time.
    GiveUp,
}

impl BootWait {
    pub fn new(for_ssh: Duration) -> Self {
        let now = Instant::now();
        Self {
            ssh_until: Some(now + for_ssh),
            first_boot_until: Some(now + for_ssh + FIRST_BOOT_LIMIT),
        }
    }

    /// The pause before the next connection, if `error` may end by itself.
    pub(super) fn after_failed_login(
        &self,
        target: &Target,
        error: &TransportError,
    ) -> Option<Duration> {
        // cloud-init may not have created the user yet. A password is not tried twice, since that locks accounts.
        let is_refused = matches!(
            error,
            TransportError::Authentication { .. } | TransportError::UserRefused { .. }
        );
        let pause = if is_refused && target.password.is_none() {
            PAUSE_AFTER_REFUSED_LOGIN
        } else {
            error.is_unreachable().then_some(PAUSE_BEFORE_CONNECTING)?
        };
        is_before(self.ssh_until).then_some(pause)
    }

    pub(super) fn after_inspection(
        &mut self,
        host: &mut HostRun,
        result: &Result<(), RunError>,
    ) -> Next {
        match result {
            // On its own host, this may be the command that cloud-init waits for.
            Ok(())
                if !host.facts.is_in_first_boot
                    || host.facts.hostname == mesoform_platform::host_name() =>
            {
                Next::Done
            }
            Ok(()) if is_before(self.first_boot_until) => {
                self.ssh_until = self.first_boot_until;
                Next::Wait(PAUSE)
            }
            Ok(()) if self.first_boot_until.is_some() => Next::GiveUp,
            // The host reboots, or cloud-init restarts its network.
            Err(RunError::Unreachable(_))
                if host.connection.is_some() && is_before(self.ssh_until) =>
            {
                host.connection = None;
                Next::Wait(PAUSE_BEFORE_CONNECTING)
            }
            _ => Next::Done,
        }
    }
}

fn is_before(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| Instant::now() < deadline)
}
