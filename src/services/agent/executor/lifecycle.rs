//! The executor's state machine, without IO: when to kill the task, when to record its exit, and
//! when to stop.

use super::events::{Ended, Failure};
use super::protocol::Restart;
use super::{Exit, FailureReason, StopCause};
use mesoform_backoff::Backoff;
use std::time::Duration;

/// Time for the agent to acknowledge the exit. After that, the executor stops, since the exit is
/// also in a file.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before the next attempt to write the exit to the disk, which may be full. Also the
/// interval at which SIGKILL is repeated.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time between SIGTERM and SIGKILL after [`Input::SupervisorEnded`].
const SUPERVISOR_GRACE: Duration = Duration::from_secs(1);

/// Pauses before restarts. The first one is the time in which a scheduler must answer.
const RESTART_BACKOFF: Backoff = Backoff::from_millis(5000, 60_000);
/// After a run of this length, the pauses begin again.
const LONG_RUN: Duration = Duration::from_secs(120);
/// An agent of version 0.4 never permits an end. It shows by sending no [`Input::Keep`] within this time.
const INSTRUCTION_TIMEOUT: Duration = Duration::from_secs(30);

/// An event for the executor. The `grace` periods are the time between SIGTERM and SIGKILL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The task's main process has ended, but its status is not known yet.
    Ending,
    /// The task's main process has ended, or was never started.
    Ended(Ended),
    Kill {
        grace: Duration,
    },
    /// The task must end because of a failure. This input also comes right before [`Input::Ended`],
    /// to give the reason why the task has ended.
    Fail {
        failure: Failure,
        grace: Duration,
    },
    /// Mesoform's own supervisor, which started the agent, has ended. The tasks must end with it.
    SupervisorEnded,
    /// The host stops the executor.
    Terminate {
        grace: Duration,
    },
    /// The exit was written to the disk.
    Recorded,
    /// The exit could not be written to the disk.
    RecordingFailed,
    /// All connected clients have acknowledged the exit, or there are none.
    AllAcknowledged,
    Tick,
    /// The health check demands the end of the task, or does so no longer.
    Unfit {
        failure: Option<Failure>,
        grace: Duration,
    },
    AgentConnected,
    AgentLeft,
    Keep(Restart),
    PermitEnd,
    /// The runtime has removed all of the last run, so the task can start again.
    Clean,
}

/// An action of the executor.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Send the stop signal to the task.
    Terminate,
    /// Kill all processes of the task.
    Kill,
    /// Kill and remove everything that the task has left.
    CleanUp,
    /// Write the exit to the disk, and report the result with [`Input::Recorded`] or [`Input::RecordingFailed`].
    Record(Exit),
    /// Send the exit to all clients.
    Report(Exit),
    /// Stop the executor.
    Stop,
    /// Start the task again after this end.
    Restart(String),
}

/// Times are relative to the executor's start.
#[derive(Debug)]
enum Phase {
    /// Waiting for the task to end.
    Running { kill_at: Option<Duration>, cause: Option<StopCause>, failure: Option<Failure> },
    /// The task has crashed. It starts again, unless its end is permitted first.
    Held { exit: Exit, restart_at: Option<Duration> },
    /// Writing the exit to the disk.
    Recording { exit: Exit, retry_at: Duration, is_reported: bool },
    /// Waiting for clients to acknowledge the exit.
    Reported { stop_at: Duration },
}

const RUNNING: Phase = Phase::Running { kill_at: None, cause: None, failure: None };

/// The state machine of an executor.
#[derive(Debug)]
pub struct Lifecycle {
    phase: Phase,
    /// `None`: the task ends without a permission.
    keeping: Option<Restart>,
    instruction_due: Option<Duration>,
    /// See [`Input::Unfit`].
    unfit: Option<(Failure, Duration)>,
    backoff: Backoff,
    started_at: Duration,
    /// Whether anybody has asked the task to stop, also after a failure.
    was_stopped: bool,
    /// See [`Input::Ending`].
    is_ending: bool,
    /// Whether an end with status 0 is final.
    may_end: bool,
}

impl Lifecycle {
    pub fn new() -> Self {
        Self {
            phase: RUNNING,
            keeping: None,
            instruction_due: None,
            unfit: None,
            backoff: RESTART_BACKOFF,
            started_at: Duration::ZERO,
            was_stopped: false,
            is_ending: false,
            may_end: false,
        }
    }

    pub fn of(task: &super::TaskFile) -> Self {
        Self { may_end: task.container.as_ref().is_some_and(|it| it.may_end), ..Self::new() }
    }

    /// When [`Input::Tick`] is due.
    pub fn wake_at(&self) -> Option<Duration> {
        let of_phase = match &self.phase {
            Phase::Running { kill_at: at, .. } | Phase::Held { restart_at: at, .. } => *at,
            Phase::Recording { retry_at, .. } => Some(*retry_at),
            Phase::Reported { stop_at } => Some(*stop_at),
        };
        of_phase.into_iter().chain(self.instruction_due).min()
    }

    /// Why the task would end at [`Input::PermitEnd`].
    pub fn reason_to_end(&self) -> Option<&str> {
        match &self.phase {
            Phase::Held { exit, .. } => Some(&exit.message),
            Phase::Running { kill_at: None, .. } if self.is_ending && self.keeping.is_some() => {
                Some("its process has ended")
            }
            Phase::Running { kill_at: None, .. } => self.unfit.as_ref().map(|(it, _)| &*it.message),
            _ => None,
        }
    }

    pub fn handle(&mut self, input: Input, now: Duration) -> Vec<Effect> {
        match input {
            Input::Ending => {
                self.is_ending = true;
                vec![]
            }
            Input::Ended(ended) => self.handle_end(ended, now),
            Input::Kill { grace } => self.kill(StopCause::Requested, grace, now),
            Input::Fail { failure, grace } => self.fail(failure, grace, now),
            Input::SupervisorEnded => self.kill(StopCause::SupervisorEnded, SUPERVISOR_GRACE, now),
            Input::Terminate { grace } => self.kill(StopCause::Terminated, grace, now),
            Input::Recorded => self.report_exit(now),
            Input::RecordingFailed => self.schedule_recording(now),
            Input::AllAcknowledged if matches!(self.phase, Phase::Reported { .. }) => {
                vec![Effect::Stop]
            }
            Input::AllAcknowledged => vec![],
            Input::Tick if self.instruction_due.is_some_and(|at| at <= now) => self.keep(None, now),
            Input::Tick => self.tick(now),
            Input::Unfit { failure, grace } => {
                self.unfit = failure.map(|failure| (failure, grace));
                if self.keeping.is_some() { vec![] } else { self.permit_end(now) }
            }
            Input::AgentConnected => {
                self.instruction_due = self.keeping.map(|_| now + INSTRUCTION_TIMEOUT);
                vec![]
            }
            Input::AgentLeft if self.keeping == Some(Restart::WithAgent) => {
                self.keep(Some(Restart::Never), now)
            }
            Input::AgentLeft => self.keep(self.keeping, now),
            Input::Keep(restart) => self.keep(Some(restart), now),
            Input::PermitEnd => self.permit_end(now),
            Input::Clean => self.restart_if_due(now),
        }
    }

    fn keep(&mut self, keeping: Option<Restart>, now: Duration) -> Vec<Effect> {
        (self.keeping, self.instruction_due) = (keeping, None);
        match (keeping, &self.phase) {
            (None, _) | (Some(Restart::Never), Phase::Held { .. }) => self.permit_end(now),
            _ => vec![],
        }
    }

    fn permit_end(&mut self, now: Duration) -> Vec<Effect> {
        match (&self.phase, self.unfit.take()) {
            (Phase::Held { exit, .. }, _) => vec![self.record(exit.clone(), now)],
            (_, Some((failure, grace))) => self.fail(failure, grace, now),
            _ => vec![],
        }
    }

    fn restart_if_due(&mut self, now: Duration) -> Vec<Effect> {
        let Phase::Held { exit, restart_at: None } = &self.phase else { return vec![] };
        let effect = Effect::Restart(exit.message.clone());
        (self.phase, self.unfit, self.started_at) = (RUNNING, None, now);
        self.is_ending = false;
        vec![effect]
    }

    fn record(&mut self, exit: Exit, now: Duration) -> Effect {
        self.phase = Phase::Recording {
            exit: exit.clone(),
            retry_at: now + RETRY_PAUSE,
            is_reported: false,
        };
        Effect::Record(exit)
    }

    /// Ends the task on request. Only the first cause is recorded.
    fn kill(&mut self, new_cause: StopCause, grace: Duration, now: Duration) -> Vec<Effect> {
        if matches!(self.phase, Phase::Held { .. }) {
            return self.permit_end(now);
        }
        self.was_stopped = true;
        let Phase::Running { cause, failure, .. } = &mut self.phase else { return vec![] };
        if failure.is_none() {
            cause.get_or_insert(new_cause);
        }
        self.terminate(grace, now)
    }

    /// Ends the task because of a failure. If the task is already being killed, the failure is not recorded.
    fn fail(&mut self, new_failure: Failure, grace: Duration, now: Duration) -> Vec<Effect> {
        let Phase::Running { cause, failure, .. } = &mut self.phase else { return vec![] };
        if cause.is_none() {
            failure.get_or_insert(new_failure);
        }
        self.terminate(grace, now)
    }

    /// Sends the stop signal once, and schedules SIGKILL. If SIGKILL is already scheduled, the
    /// earlier time applies.
    fn terminate(&mut self, grace: Duration, now: Duration) -> Vec<Effect> {
        let Phase::Running { kill_at, .. } = &mut self.phase else { return vec![] };
        let is_first_request = kill_at.is_none();
        let deadline = now.saturating_add(grace);
        *kill_at = Some(kill_at.map_or(deadline, |at| at.min(deadline)));
        let mut effects = if is_first_request { vec![Effect::Terminate] } else { vec![] };
        effects.extend(self.tick(now));
        effects
    }

    fn handle_end(&mut self, ended: Ended, now: Duration) -> Vec<Effect> {
        let Phase::Running { cause, failure, .. } = &mut self.phase else { return vec![] };
        let (message, reason) = match failure.take() {
            Some(failure) => (failure.message, Some(failure.reason)),
            None => (ended.message, ended.reason),
        };
        let mut exit = Exit::now(ended.outcome, *cause, message);
        exit.reason = reason;
        let is_final = self.may_end && exit.outcome == super::Outcome::Code(0);
        let may_restart =
            !is_final && matches!(self.keeping, Some(Restart::Always | Restart::WithAgent));
        // The clean-up kills remaining processes of the task.
        if !may_restart || self.was_stopped || reason == Some(FailureReason::Unhealthy) {
            return vec![Effect::CleanUp, self.record(exit, now)];
        }
        if now >= self.started_at + LONG_RUN {
            self.backoff.reset();
        }
        self.phase = Phase::Held { exit, restart_at: Some(now + self.backoff.next_pause()) };
        vec![Effect::CleanUp]
    }

    fn report_exit(&mut self, now: Duration) -> Vec<Effect> {
        let Phase::Recording { exit, is_reported, .. } = &self.phase else { return vec![] };
        let report = if *is_reported { vec![] } else { vec![Effect::Report(exit.clone())] };
        self.phase = Phase::Reported { stop_at: now + ACKNOWLEDGE_TIMEOUT };
        report
    }

    /// Schedules the next attempt to write the exit. The exit is reported at once, but the executor keeps running.
    fn schedule_recording(&mut self, now: Duration) -> Vec<Effect> {
        let Phase::Recording { exit, retry_at, is_reported } = &mut self.phase else {
            return vec![];
        };
        *retry_at = now + RETRY_PAUSE;
        let was_reported = std::mem::replace(is_reported, true);
        if was_reported { vec![] } else { vec![Effect::Report(exit.clone())] }
    }

    fn tick(&mut self, now: Duration) -> Vec<Effect> {
        match &mut self.phase {
            Phase::Running { kill_at: Some(at), .. } if *at <= now => {
                // Send SIGKILL again soon, since a process may have forked in the meantime.
                *at = now + RETRY_PAUSE;
                vec![Effect::Kill]
            }
            Phase::Recording { exit, retry_at, .. } if *retry_at <= now => {
                *retry_at = now + RETRY_PAUSE;
                vec![Effect::Record(exit.clone())]
            }
            Phase::Held { restart_at, .. } => {
                restart_at.take_if(|at| *at <= now);
                vec![]
            }
            Phase::Reported { stop_at } if *stop_at <= now => vec![Effect::Stop],
            _ => vec![],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::Outcome;

    const SECOND: Duration = Duration::from_secs(1);

    fn ended(lifecycle: &mut Lifecycle, now: Duration) -> Vec<Effect> {
        let ended = Ended { outcome: Outcome::Code(0), message: "x".into(), reason: None };
        lifecycle.handle(Input::Ended(ended), now)
    }

    #[test]
    fn an_end_without_a_status_is_announced_and_the_status_is_still_awaited() {
        let mut lifecycle = kept(Restart::Always);
        lifecycle.handle(Input::Ending, SECOND);
        assert_eq!(lifecycle.reason_to_end(), Some("its process has ended"));
        assert_eq!(lifecycle.handle(Input::PermitEnd, SECOND), []);
        assert_eq!(ended(&mut lifecycle, SECOND), [Effect::CleanUp]);
        assert_eq!(lifecycle.reason_to_end(), Some("x"));

        lifecycle.handle(Input::Tick, 60 * SECOND);
        lifecycle.handle(Input::Clean, 60 * SECOND);
        assert_eq!(lifecycle.reason_to_end(), None);
    }

    fn kept(restart: Restart) -> Lifecycle {
        let mut lifecycle = Lifecycle::new();
        lifecycle.handle(Input::Keep(restart), SECOND);
        lifecycle
    }

    #[test]
    fn a_kept_task_restarts_with_growing_pauses() {
        let (mut lifecycle, mut now) = (kept(Restart::Always), SECOND);
        lifecycle.handle(Input::AgentLeft, now);
        for seconds in [5, 10, 20, 40, 60, 60] {
            assert_eq!(ended(&mut lifecycle, now), [Effect::CleanUp]);
            assert_eq!(lifecycle.handle(Input::Clean, now), []);
            now += seconds * SECOND;
            assert_eq!(lifecycle.wake_at(), Some(now));
            lifecycle.handle(Input::Tick, now);
            assert_eq!(lifecycle.handle(Input::Clean, now), [Effect::Restart("x".into())]);
        }
        assert_eq!(lifecycle.handle(Input::PermitEnd, now), [], "it has recovered");
    }

    #[test]
    fn no_restart_follows_a_stop_a_downgrade_or_the_loss_of_a_needed_agent() {
        for inputs in [
            vec![Input::Kill { grace: SECOND }],
            vec![Input::Terminate { grace: SECOND }],
            vec![Input::AgentLeft],
            vec![Input::Keep(Restart::Never)],
            vec![Input::AgentConnected, Input::Tick],
        ] {
            for is_crash_first in [false, true] {
                let mut lifecycle = kept(Restart::WithAgent);
                let mut effects =
                    if is_crash_first { ended(&mut lifecycle, SECOND) } else { vec![] };
                for (input, minute) in inputs.iter().zip(1..) {
                    effects.extend(lifecycle.handle(input.clone(), minute * 60 * SECOND));
                }
                effects.extend(ended(&mut lifecycle, 180 * SECOND));
                assert!(matches!(effects.last(), Some(Effect::Record(_))), "{inputs:?}");
            }
        }
    }

    #[test]
    fn failed_checks_end_a_kept_task_only_with_a_permission() {
        let failure = Some(Failure { reason: FailureReason::Unhealthy, message: "x".into() });
        for (last, expected) in [(None, vec![]), (failure.clone(), vec![Effect::Terminate])] {
            let mut lifecycle = kept(Restart::Never);
            for failure in [failure.clone(), last] {
                assert_eq!(lifecycle.handle(Input::Unfit { failure, grace: SECOND }, SECOND), []);
            }
            assert_eq!(lifecycle.handle(Input::PermitEnd, SECOND), expected);
        }
    }

    #[test]
    fn a_kill_sends_sigterm_and_after_the_grace_period_sigkill() {
        let mut lifecycle = Lifecycle::new();
        assert_eq!(
            lifecycle.handle(Input::Kill { grace: 5 * SECOND }, SECOND),
            [Effect::Terminate]
        );
        assert_eq!(lifecycle.handle(Input::Tick, 5 * SECOND), []);
        assert_eq!(lifecycle.wake_at(), Some(6 * SECOND));
        assert_eq!(lifecycle.handle(Input::Tick, 6 * SECOND), [Effect::Kill]);
        assert_eq!(
            lifecycle.handle(Input::Tick, 7 * SECOND),
            [Effect::Kill],
            "SIGKILL is repeated until all processes have ended"
        );
    }

    #[test]
    fn the_earliest_kill_deadline_and_the_first_cause_apply() {
        let mut lifecycle = Lifecycle::new();
        lifecycle.handle(Input::Kill { grace: 60 * SECOND }, SECOND);
        assert_eq!(lifecycle.handle(Input::Terminate { grace: SECOND }, SECOND), []);
        assert_eq!(lifecycle.wake_at(), Some(2 * SECOND));
        let effects = ended(&mut lifecycle, 2 * SECOND);
        let [Effect::CleanUp, Effect::Record(exit)] = &effects[..] else { panic!("{effects:?}") };
        assert_eq!(exit.cause, Some(StopCause::Requested));
    }

    #[test]
    fn the_exit_is_recorded_and_then_reported() {
        let mut lifecycle = Lifecycle::new();
        assert!(matches!(ended(&mut lifecycle, SECOND)[..], [Effect::CleanUp, Effect::Record(_)]));
        assert_eq!(lifecycle.handle(Input::AllAcknowledged, SECOND), []);
        assert!(matches!(lifecycle.handle(Input::Recorded, SECOND)[..], [Effect::Report(_)]));
        assert_eq!(lifecycle.handle(Input::AllAcknowledged, SECOND), [Effect::Stop]);
    }

    #[test]
    fn an_exit_that_cannot_be_recorded_is_reported_once() {
        let mut lifecycle = Lifecycle::new();
        ended(&mut lifecycle, SECOND);
        let failed = lifecycle.handle(Input::RecordingFailed, SECOND);
        assert!(matches!(failed[..], [Effect::Report(_)]), "{failed:?}");
        assert_eq!(lifecycle.handle(Input::AllAcknowledged, SECOND), []);
        assert!(matches!(lifecycle.handle(Input::Tick, 2 * SECOND)[..], [Effect::Record(_)]));
        assert_eq!(lifecycle.handle(Input::RecordingFailed, 2 * SECOND), []);
        assert_eq!(lifecycle.handle(Input::Recorded, 3 * SECOND), []);
        assert_eq!(lifecycle.handle(Input::AllAcknowledged, 3 * SECOND), [Effect::Stop]);
    }

    #[test]
    fn a_missing_acknowledgement_ends_the_executor_after_a_timeout() {
        let mut lifecycle = Lifecycle::new();
        ended(&mut lifecycle, SECOND);
        lifecycle.handle(Input::Recorded, SECOND);
        assert_eq!(lifecycle.handle(Input::Tick, SECOND + ACKNOWLEDGE_TIMEOUT), [Effect::Stop]);
    }

    #[test]
    fn of_a_failure_and_a_kill_only_the_earlier_one_is_recorded() {
        let failure = || Failure { reason: FailureReason::Unhealthy, message: "status 503".into() };
        let mut lifecycle = Lifecycle::new();
        assert_eq!(
            lifecycle.handle(Input::Fail { failure: failure(), grace: SECOND }, SECOND),
            [Effect::Terminate]
        );
        lifecycle.handle(Input::Kill { grace: SECOND }, SECOND);
        let Some(Effect::Record(exit)) = ended(&mut lifecycle, SECOND).pop() else { panic!() };
        assert_eq!((exit.cause, exit.reason), (None, Some(FailureReason::Unhealthy)));
        assert_eq!(exit.message, "status 503");

        let mut lifecycle = Lifecycle::new();
        lifecycle.handle(Input::Kill { grace: SECOND }, SECOND);
        lifecycle.handle(Input::Fail { failure: failure(), grace: SECOND }, SECOND);
        let Some(Effect::Record(exit)) = ended(&mut lifecycle, SECOND).pop() else { panic!() };
        assert_eq!((exit.cause, exit.reason), (Some(StopCause::Requested), None));
    }
}
