use super::launch_timer::LaunchTimer;
use super::{GroupRole, Launch, Now, Progress, Running};
use crate::executor::Exit;
use mesoform_backoff::Backoff;
use mesoform_mesos::agent_protocol::{StatusUpdate, TaskReport};
use mesoform_mesos::{Binary, Keeping, TaskInfo, TaskState, capability};
use std::time::Duration;

/// Time after which an unacknowledged update is sent again. The delay doubles with each resend.
const FIRST_RESEND_DELAY: Duration = Duration::from_secs(10);
/// Upper bound of the resend backoff.
const MAX_RESEND_DELAY: Duration = Duration::from_secs(600);
/// The default time between SIGTERM and SIGKILL, as in Mesos.
const DEFAULT_GRACE: Duration = Duration::from_secs(3);

/// A task, from the request to launch it until its folder is removed.
#[derive(Debug, Clone)]
pub struct Task {
    pub launch: Launch,
    pub progress: Progress,
    /// Details of the running task.
    pub running: Option<Running>,
    pub(super) launch_timer: LaunchTimer,
    /// When `max_completion_time` ends, on the clock of [`Now::monotonic`].
    pub(super) deadline: Option<Duration>,
    /// Whether this member of a group has no executor yet.
    pub(super) waits_for_owner: bool,
    /// See `Core::hold_exit`.
    pub(super) held_exit: Option<Exit>,
    /// The message of the last status, if the agent kills the task with its group.
    pub(super) kill_cause: Option<String>,
    /// When the oldest unacknowledged update is sent next, on the clock of [`Now::monotonic`].
    due: Duration,
    /// The current backoff between resends.
    resend_backoff: Backoff,
}

impl Task {
    pub(crate) fn new(launch: Launch) -> Self {
        let updates_discarded = launch.is_internal();
        Self::recovered(launch, Progress { updates_discarded, ..Progress::default() })
    }

    pub(super) fn recovered(launch: Launch, progress: Progress) -> Self {
        // The end of an instance waits for an acknowledgement.
        let longest = Keeping::of(&launch.task).map_or(MAX_RESEND_DELAY, |_| FIRST_RESEND_DELAY);
        let (due, resend_backoff) = (Duration::ZERO, Backoff::new(FIRST_RESEND_DELAY, longest));
        let is_member = matches!(launch.group, Some(GroupRole::Member { .. }));
        Self {
            waits_for_owner: is_member && progress.state == TaskState::Staging,
            held_exit: None,
            deadline: None,
            kill_cause: None,
            launch,
            progress,
            running: None,
            launch_timer: LaunchTimer::default(),
            due,
            resend_backoff,
        }
    }

    pub fn info(&self) -> &TaskInfo {
        &self.launch.task
    }

    /// Whether the task runs in a container.
    pub fn has_image(&self) -> bool {
        self.info().container.as_ref().is_some_and(|container| container.image().is_some())
    }

    /// Whether the agent starts a process for this task, and it need not wait for its group.
    pub(super) fn has_process(&self) -> bool {
        !self.waits_for_owner && self.hosted_by().is_none()
    }

    /// Only partition-aware frameworks know the states that have replaced TASK_LOST.
    pub(super) fn state_for_framework(&self, state: TaskState) -> TaskState {
        let is_known = !matches!(state, TaskState::Gone | TaskState::Dropped)
            || self.launch.framework.has_capability(capability::PARTITION_AWARE);
        if is_known { state } else { TaskState::Lost }
    }

    /// Whether the task has ended.
    pub fn is_ended(&self) -> bool {
        self.progress.state.is_terminal()
    }

    /// Whether the task has ended, and all updates were acknowledged or discarded.
    pub fn is_ended_and_acknowledged(&self) -> bool {
        self.is_ended() && self.progress.pending.is_empty()
    }

    /// The task as the agent reports it when it subscribes to a master. The report leaves out the task's command,
    /// variables and secrets: masters do not need these fields, and with many tasks they could
    /// exceed the maximum size of a request.
    pub(super) fn report(&self) -> TaskReport {
        let Launch { framework, task, .. } = self.launch.without_secrets();
        // A custom executor may have sent many or large updates. They follow the registration.
        let limit = if self.hosted_by().is_some() { 1 } else { usize::MAX };
        let pending = self.progress.pending.iter().take(limit).take_while(|it| !it.is_large());
        TaskReport {
            framework,
            task,
            state: self.progress.state,
            pending: pending.cloned().collect(),
            statuses: self.progress.statuses.clone(),
        }
    }

    /// The time between SIGTERM and SIGKILL: from the request to kill the task, the task's settings, or the default.
    pub fn grace(&self, requested: Option<Duration>) -> Duration {
        let policy = self.launch.task.kill_policy.as_ref().and_then(|policy| policy.grace_period);
        requested.or(policy.map(|grace| grace.to_duration())).unwrap_or(DEFAULT_GRACE)
    }

    /// Records a request to kill the task, and returns its grace period.
    pub(super) fn request_kill(&mut self, requested: Option<Duration>) -> Duration {
        let grace = self.grace(requested);
        let grace_ms = u64::try_from(grace.as_millis()).unwrap_or(u64::MAX);
        let shortest =
            self.progress.kill_grace_ms.map_or(grace_ms, |previous| previous.min(grace_ms));
        self.progress.kill_grace_ms = Some(shortest);
        self.progress.killing = true;
        self.launch_timer.stop();
        grace
    }

    /// The start is stored, so that a restart of the agent does not extend the time.
    pub(super) fn set_deadline(&mut self, now: Now) {
        let Some(limit) = self.info().max_completion_time() else { return };
        let now_ms = (now.unix_seconds * 1e3) as u64;
        let elapsed = now_ms.saturating_sub(*self.progress.started_ms.get_or_insert(now_ms));
        self.deadline.get_or_insert(
            now.monotonic + limit.to_duration().saturating_sub(Duration::from_millis(elapsed)),
        );
    }

    pub(super) fn supports_killing_state(&self) -> bool {
        self.launch.framework.has_capability(capability::TASK_KILLING_STATE)
    }

    /// Changes the state of the task to that of `update`, and queues the update for the master.
    pub(super) fn add_update(&mut self, update: StatusUpdate, now: Now) {
        self.progress.state = update.status.state;
        // As in Mesos, a status replaces an earlier one with the same state, and is kept without its data.
        self.progress.statuses.retain(|earlier| earlier.state != update.status.state);
        let mut kept = update.clone();
        kept.status.data = None;
        if kept.is_large() {
            kept.status.labels = None;
            kept.status.message = kept.status.message.map(|it| it.chars().take(1024).collect());
        }
        self.progress.statuses.push(kept.status);
        if self.is_ended() {
            self.progress.ended_ms.get_or_insert((now.unix_seconds * 1e3) as u64);
        }
        if self.progress.updates_discarded {
            return;
        }
        if self.progress.pending.is_empty() {
            self.due = now.monotonic;
            self.resend_backoff.reset();
        }
        // An instance may change for days without a scheduler. Only the first pending update is on its way.
        let is_outdated = |it: &StatusUpdate| {
            (it.status.state, &it.status.reason) == (update.status.state, &update.status.reason)
        };
        if Keeping::of(self.info()).is_some()
            && let Some(index @ 1..) = self.progress.pending.iter().rposition(is_outdated)
        {
            self.progress.pending.remove(index);
        }
        self.progress.pending.push(update);
    }

    /// Removes the oldest update if its id is `uuid`, and makes the next one due at once. Returns
    /// whether an update was removed.
    pub(super) fn acknowledge(&mut self, uuid: &Binary) -> bool {
        let first = self.progress.pending.first();
        if first.is_none_or(|update| update.status.uuid.as_ref() != Some(uuid)) {
            return false;
        }
        self.progress.pending.remove(0);
        self.reset_backoff();
        true
    }

    pub(super) fn discard_updates(&mut self) {
        self.progress.updates_discarded = true;
        self.progress.pending.clear();
    }

    /// Makes the oldest unacknowledged update due at once.
    pub(super) fn reset_backoff(&mut self) {
        self.due = Duration::ZERO;
        self.resend_backoff.reset();
    }

    /// When the oldest unacknowledged update is due; `None` if there is none.
    pub(super) fn due(&self) -> Option<Duration> {
        (!self.progress.pending.is_empty()).then_some(self.due)
    }

    /// Returns the oldest update if it is due, and schedules a resend.
    pub(super) fn take_due_update(&mut self, now: Duration) -> Option<StatusUpdate> {
        let update = self.progress.pending.first()?;
        if self.due > now {
            return None;
        }
        let update = update.clone();
        self.due = now + self.resend_backoff.next_pause();
        Some(update)
    }
}
