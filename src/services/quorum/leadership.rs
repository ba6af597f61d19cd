use crate::disk_space::VoterListSource;
use crate::metrics::Counter;
use crate::raft::{Member, Raft};
use openraft::metrics::RaftServerMetrics;
use openraft::{RaftMetrics, ServerState};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// The leader counts as lost once this voter has had no leader for this long. A normal change of
/// leaders is faster.
const LEADER_LOST_AFTER: Duration = Duration::from_secs(3);
/// How often to check for changes that Raft does not report, such as a missing response.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Which voter leads, as far as this voter knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Leader {
    /// This voter leads, and a majority has confirmed it recently.
    ThisVoter,
    Other {
        id: u64,
        member: Member,
    },
    None,
}

/// Reports which voter leads, and lets tasks wait for leader changes.
///
/// openraft updates its metrics several times per entry, which would wake all waiting tasks each
/// time. So one task derives [`LeaderStatus`] from the metrics, and the other tasks wait for that
/// status to change.
#[derive(Clone)]
pub struct Leadership {
    raft: RaftView,
    status: watch::Receiver<LeaderStatus>,
    /// The number of leader changes.
    changes: Arc<Counter>,
}

/// The part of Raft's state that tasks wait for.
#[derive(Clone, PartialEq)]
struct LeaderStatus {
    leader: Leader,
    /// The term, and whether this voter leads in it.
    term: (u64, bool),
    /// Why this voter's Raft has stopped, if it has.
    stop_reason: Option<String>,
}

/// Raft's metrics, and the time of the last message from a leader.
#[derive(Clone)]
struct RaftView {
    metrics: watch::Receiver<RaftMetrics<u64, Member>>,
    own_id: u64,
    /// A follower has no leader after this time without a message from it. This voter does not
    /// count as the leader if no majority has answered it for twice this time.
    election_timeout: Duration,
    last_contact: Arc<Mutex<Option<Instant>>>,
    /// When a majority has last confirmed this voter as its leader outside of Raft.
    last_confirmation: Arc<Mutex<Option<Instant>>>,
}

impl Leadership {
    /// Starts the task that follows Raft's metrics. The task ends when the last clone of this value
    /// is dropped.
    pub fn new(raft: &Raft, own_id: u64, election_timeout: Duration) -> Self {
        let view = RaftView {
            metrics: raft.metrics(),
            own_id,
            election_timeout,
            last_contact: Arc::default(),
            last_confirmation: Arc::default(),
        };
        let (status_sender, status) = watch::channel(view.status());
        let changes = Arc::new(Counter::default());
        tokio::spawn(follow_metrics(
            view.clone(),
            raft.server_metrics(),
            status_sender,
            changes.clone(),
        ));
        Self { raft: view, status, changes }
    }

    /// Must be called for each message from a leader.
    pub fn record_leader_contact(&self) {
        let mut last_contact =
            self.raft.last_contact.lock().unwrap_or_else(PoisonError::into_inner);
        *last_contact = Some(Instant::now());
    }

    pub fn record_confirmation(&self, asked_at: Instant) {
        *self.raft.last_confirmation.lock().unwrap_or_else(PoisonError::into_inner) =
            Some(asked_at);
    }

    pub fn election_timeout(&self) -> Duration {
        self.raft.election_timeout
    }

    /// Time since the last message from a leader; `None` if there was none.
    pub fn since_leader_contact(&self) -> Option<Duration> {
        let last_contact = self.raft.last_contact.lock().unwrap_or_else(PoisonError::into_inner);
        last_contact.map(|last_contact| last_contact.elapsed())
    }

    /// Returns a function that gives the joint configuration of the voters while this voter leads.
    pub fn voters_if_leader(&self) -> VoterListSource {
        let metrics = self.raft.metrics.clone();
        Box::new(move || {
            let metrics = metrics.borrow();
            let voters = metrics.membership_config.membership().get_joint_config();
            metrics.state.is_leader().then(|| voters.clone())
        })
    }

    pub fn metrics(&self) -> RaftMetrics<u64, Member> {
        self.raft.metrics.borrow().clone()
    }

    pub fn term(&self) -> u64 {
        self.raft.metrics.borrow().current_term
    }

    /// The id of the last known leader, which may be unreachable by now; 0 if there is none.
    pub fn last_leader_id(&self) -> u64 {
        self.raft.metrics.borrow().current_leader.unwrap_or(0)
    }

    pub fn current(&self) -> Leader {
        self.raft.leader()
    }

    /// The number of leader changes since the start.
    pub fn changes_seen(&self) -> u64 {
        self.changes.get()
    }

    /// Waits for a change that may affect who leads. Returns false if there is none until
    /// `deadline`.
    pub async fn wait_for_change(&mut self, deadline: Instant) -> bool {
        match tokio::time::timeout_at(deadline, self.status.changed()).await {
            Ok(Ok(())) => true,
            // Raft has stopped, and the service is about to exit. Sleep, so that callers that retry do not spin.
            Ok(Err(_)) => {
                tokio::time::sleep_until(deadline.min(Instant::now() + CHECK_INTERVAL)).await;
                true
            }
            Err(_) => false,
        }
    }

    /// Waits until `condition` holds, but not beyond `deadline`. Returns the leader at that time.
    pub async fn wait_for(
        &mut self,
        deadline: Instant,
        condition: impl Fn(&Leader) -> bool,
    ) -> Leader {
        loop {
            let leader = self.current();
            if condition(&leader) || Instant::now() >= deadline {
                return leader;
            }
            // Poll too, since `LeaderStatus` can miss a change of the leader that lasts only
            // briefly.
            self.wait_for_change(deadline.min(Instant::now() + CHECK_INTERVAL * 4)).await;
        }
    }

    /// Runs `task` every `interval` while this voter leads. Never returns.
    pub async fn repeat_while_leading<F: Future<Output = ()>>(
        mut self,
        interval: Duration,
        task: impl Fn() -> F,
    ) {
        /// Timeout for one wait. The loop then waits again.
        const MAX_WAIT: Duration = Duration::from_secs(60);
        loop {
            let leader =
                self.wait_for(Instant::now() + MAX_WAIT, |leader| *leader == Leader::ThisVoter);
            if leader.await == Leader::ThisVoter {
                task().await;
                tokio::time::sleep(interval).await;
            }
        }
    }

    /// Waits until there has been no leader for [`LEADER_LOST_AFTER`].
    pub async fn wait_until_lost(self) {
        self.wait_until_false(LEADER_LOST_AFTER, |leader| *leader != Leader::None).await;
    }

    /// Waits until `condition` has been false without interruption for `period`.
    pub async fn wait_until_false(mut self, period: Duration, condition: impl Fn(&Leader) -> bool) {
        loop {
            let is_raft_running =
                self.status.wait_for(|status| !condition(&status.leader)).await.is_ok();
            let became_true = self.status.wait_for(|status| condition(&status.leader));
            let became_true = matches!(tokio::time::timeout(period, became_true).await, Ok(Ok(_)));
            if !is_raft_running || !became_true {
                return;
            }
        }
    }

    /// Waits until this voter's Raft stops, and returns the reason.
    pub async fn wait_until_stopped(mut self) -> String {
        let final_status = self.status.wait_for(|status| status.stop_reason.is_some()).await;
        let cause = final_status.ok().and_then(|status| status.stop_reason.clone());
        cause.unwrap_or_else(|| "its task has ended".to_owned())
    }
}

impl RaftView {
    fn leader(&self) -> Leader {
        let metrics = self.metrics.borrow();
        match metrics.current_leader {
            Some(id) if id == self.own_id => self.own_leadership(&metrics),
            Some(_) if self.has_lost_leader_contact(metrics.state) => Leader::None,
            Some(id) => match metrics.membership_config.membership().get_node(&id) {
                Some(member) => Leader::Other { id, member: member.clone() },
                None => Leader::None,
            },
            None => Leader::None,
        }
    }

    fn own_leadership(&self, metrics: &RaftMetrics<u64, Member>) -> Leader {
        let since_quorum_ack = metrics.millis_since_quorum_ack.map(Duration::from_millis);
        let is_only_voter = metrics.membership_config.membership().voter_ids().count() == 1;
        let confirmed = *self.last_confirmation.lock().unwrap_or_else(PoisonError::into_inner);
        let mut ages = since_quorum_ack.into_iter().chain(confirmed.map(|at| at.elapsed()));
        let has_contact = is_only_voter || ages.any(|age| age < self.election_timeout * 2);
        if metrics.state == ServerState::Leader && has_contact {
            Leader::ThisVoter
        } else {
            Leader::None
        }
    }

    /// Raft forgets its leader only when it starts an election. A learner never does that, and a
    /// voter only with the consent of a majority.
    fn has_lost_leader_contact(&self, state: ServerState) -> bool {
        let limit = if state.is_learner() { LEADER_LOST_AFTER } else { self.election_timeout };
        let last_contact = self.last_contact.lock().unwrap_or_else(PoisonError::into_inner);
        last_contact.is_none_or(|last_contact| last_contact.elapsed() > limit)
    }

    fn status(&self) -> LeaderStatus {
        let leader = self.leader();
        let metrics = self.metrics.borrow();
        LeaderStatus {
            leader,
            term: (metrics.current_term, metrics.state.is_leader()),
            stop_reason: metrics.running_state.as_ref().err().map(ToString::to_string),
        }
    }
}

/// Updates [`LeaderStatus`] until Raft stops or there are no receivers.
async fn follow_metrics(
    view: RaftView,
    mut server_metrics: watch::Receiver<RaftServerMetrics<u64, Member>>,
    status_sender: watch::Sender<LeaderStatus>,
    changes: Arc<Counter>,
) {
    let mut is_raft_running = true;
    let mut last_leader = Leader::None;
    loop {
        let status = view.status();
        if status.leader != Leader::None && status.leader != last_leader {
            last_leader = status.leader.clone();
            changes.add_one();
        }
        // Only followers must notice a silence at once.
        let interval = CHECK_INTERVAL * if status.leader == Leader::ThisVoter { 4 } else { 1 };
        let has_stopped = status.stop_reason.is_some();
        status_sender.send_if_modified(|published| {
            let changed = *published != status;
            *published = status;
            changed
        });
        if has_stopped || !is_raft_running {
            return;
        }
        tokio::select! {
            // When Raft has stopped, the loop publishes its last state before it returns.
            changed = server_metrics.changed() => is_raft_running = changed.is_ok(),
            () = tokio::time::sleep(interval) => {}
            () = status_sender.closed() => return,
        }
    }
}
