use crate::api::Role;
use mesoform_notify::{Notifier, feed_watchdog};
use std::convert::Infallible;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Reports the state of the scheduler to the service manager.
#[derive(Debug, Clone)]
pub struct StatusNotifier {
    roles: watch::Receiver<Role>,
    notifier: Notifier,
}

impl StatusNotifier {
    pub fn new(roles: watch::Receiver<Role>) -> Self {
        Self { roles, notifier: Notifier::default() }
    }

    /// Reports READY.
    pub fn ready(&self) {
        self.notifier.ready();
    }

    /// Sends a status text.
    pub fn set_status(&self, text: &str) {
        self.notifier.set_status(text);
    }

    /// Feeds the watchdog while the API's runtime answers, and a leader's state can be read. The engine gets no
    /// command, since it may wait for a slow quorum.
    pub async fn watch_for_hangs(self, api: Handle) -> Infallible {
        let read_state = || async {
            if let Role::Leading(leader) = &*self.roles.borrow() {
                drop(leader.view());
            }
        };
        feed_watchdog(&[api], read_state).await
    }

    /// Updates the status text when the role changes.
    pub async fn follow(mut self, stop: CancellationToken) {
        let notifier = self.notifier.clone();
        let follow = async {
            while self.roles.changed().await.is_ok() {
                self.report_role().await;
            }
        };
        tokio::select! {
            () = stop.cancelled() => notifier.stopping(),
            () = follow => {}
        }
    }

    /// Reports the current role. For a leader, the status also names the master, and is kept up to
    /// date until the role changes.
    async fn report_role(&self) {
        let role = self.roles.borrow().clone();
        let handle = match role {
            Role::Starting => return,
            Role::Standby { leader: Some(leader) } => {
                return self.set_status(&format!("standing by; {} leads", leader.candidate.http));
            }
            Role::Standby { leader: None } => {
                return self.set_status("standing by; no scheduler leads");
            }
            Role::Leading(handle) => handle,
        };
        if let Some(cause) = &handle.read_only_reason {
            return self.set_status(&format!("leading; {cause}"));
        }
        // Wait on a clone of the receiver, so that `follow` also sees the next change of the role.
        let mut roles = self.roles.clone();
        let mut view = handle.view.clone();
        loop {
            let current = view.borrow_and_update().clone();
            self.set_status(&match (&current.state.framework_id, &current.master) {
                (Some(id), Some(master)) => format!("leading, framework {id} at {master}"),
                _ => "leading, waiting for a master".to_owned(),
            });
            tokio::select! {
                _ = roles.changed() => return,
                changed = view.changed() => if changed.is_err() { return },
            }
        }
    }
}
