use super::Proxy;
use super::request::ApiRequest;
use super::role::{Candidate, LeaderHandle, Role};
use crate::records_copy::RecordsCopy;
use mesoform_http::SharedResponses;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// Interval between pings of the leader.
const PING_INTERVAL: Duration = Duration::from_millis(300);
/// How long the local copy of the stored records is used after the leader has stopped answering.
/// After that, this scheduler has probably lost its connection to the key-value store, and its copy
/// may be outdated.
const MAX_LEADERLESS_TIME: Duration = Duration::from_secs(15);

/// Answers reads from a local copy of the records in the key-value store while no leader answers.
/// As after an election, the responses contain no results of health checks, since the results are
/// not stored.
/// Clones of this type share their state.
#[derive(Debug, Clone, Default)]
pub struct Standby {
    pub records: RecordsCopy,
    /// The time since which no leader has answered; `None` while one answers.
    leaderless_since: watch::Sender<Option<Instant>>,
    responses: SharedResponses,
}

impl Standby {
    /// Pings the leader regularly. Returns when the sender of `role` is dropped.
    pub async fn watch_leader(
        &self,
        own_candidate: &Candidate,
        mut role: watch::Receiver<Role>,
        proxy: &Proxy,
    ) {
        loop {
            let current_role = role.borrow_and_update().clone();
            let answered = match &current_role {
                Role::Leading(_) => true,
                Role::Standby { leader: Some(leader) }
                    if leader.candidate.http != own_candidate.http =>
                {
                    proxy.ping(&leader.candidate.http).await
                }
                // If the election record names this scheduler as the leader although it does not
                // lead, the record is outdated.
                Role::Standby { .. } | Role::Starting => false,
            };
            self.record_ping(answered);
            if matches!(timeout(PING_INTERVAL, role.changed()).await, Ok(Err(_))) {
                return;
            }
        }
    }

    /// Records whether the leader has answered the last ping.
    pub(super) fn record_ping(&self, answered: bool) {
        self.leaderless_since.send_if_modified(|since| {
            let changed = since.is_some() == answered;
            *since = if answered { None } else { Some(since.unwrap_or_else(Instant::now)) };
            changed
        });
    }

    /// Whether the request can be served from the copy of the records alone.
    pub fn can_answer(request: &ApiRequest) -> bool {
        let resources = ["apps", "pods", "groups", "tasks", "deployments"];
        request.is_read()
            && matches!(request.parts()[..], ["v2" | "mesoform", resource, ..] if resources.contains(&resource))
    }

    /// Waits until no leader answers, and returns a handle for the copy of the records. Does not
    /// return if no leader has answered for longer than `MAX_LEADERLESS_TIME`.
    pub async fn wait_until_leaderless(&self) -> LeaderHandle {
        let mut leaderless_since = self.leaderless_since.subscribe();
        loop {
            let since = *leaderless_since.borrow_and_update();
            if since.is_some_and(|since| since.elapsed() < MAX_LEADERLESS_TIME)
                && let Some(view) = self.records.view()
            {
                let (_, view) = watch::channel(view);
                // With a `read_only_reason`, the handle sends no commands to this channel.
                let (commands, _) = mpsc::channel(1);
                let read_only_reason = Some("no scheduler leads at the moment".to_owned());
                let (abdicate, responses) = (CancellationToken::new(), self.responses.clone());
                return LeaderHandle {
                    term: None,
                    view,
                    commands,
                    abdicate,
                    responses,
                    read_only_reason,
                };
            }
            // The copy may become complete without a change of the leader, so poll.
            let _ = timeout(PING_INTERVAL, leaderless_since.changed()).await;
        }
    }
}
