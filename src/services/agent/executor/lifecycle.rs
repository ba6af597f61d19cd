//! The executor's state machine, without IO: when to kill the task, when to record its exit, and
//! when to stop.

use super::events::{Ended, Failure};
use super::{Exit, StopCause};
use std::time::Duration;

/// Time for the agent to acknowledge the exit. After that, the executor stops, since the exit is
/// also in a file.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before the next attempt to write the exit to the disk, which may be full. Also the
/// interval at which SIGKILL is repeated.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time between SIGTERM and SIGKILL after [`Input::SupervisorEnded`].
const SUPERVISOR_GRACE: Duration = Duration::from_secs(1);

/// An event for the executor. The `grace` periods are the time between SIGTERM and SIGKILL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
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
}

/// Times are relative to the executor's start.
#[derive(Debug)]
enum Phase {
    /// Waiting for the task to end.
    Running { kill_at: Option<Duration>, cause: Option<StopCause>, failure: Option<Failure> },
    /// Writing the exit to the disk.
    Recording { exit: Exit, retry_at: Duration, is_reported: bool },
    /// Waiting for clients to acknowledge the exit.
    Reported { stop_at: Duration },
}

/// The state machine of an executor.
#[derive(Debug)]
pub struct Lifecycle {
    phase: Phase,
}

impl Lifecycle {
    pub fn new() -> Self {
        Self { phase: Phase::Running { kill_at: None, cause: None, failure: None } }
    }

    /// When [`Input::Tick`] is due.
    pub fn wake_at(&self) -> Option<Duration> {
        match &self.phase {
            Phase::Running { kill_at, .. } => *kill_at,
            Phase::Recording { retry_at, .. } => Some(*retry_at),
            Phase::Reported { stop_at } => Some(*stop_at),
        }
    }

    pub fn handle(&mut self, input: Input, now: Duration) -> Vec<Effect> {
        match input {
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
            Input::Tick => self.tick(now),
        }
    }

    /// Ends the task on request. Only the first cause is recorded.
    fn kill(&mut self, new_cause: StopCause, grace: Duration, now: Duration) -> Vec<Effect> {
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
        let retry_at = now + RETRY_PAUSE;
        self.phase = Phase::Recording { exit: exit.clone(), retry_at, is_reported: false };
        // The clean-up kills remaining processes of the task.
        vec![Effect::CleanUp, Effect::Record(exit)]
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
            Phase::Reported { stop_at } if *stop_at <= now => vec![Effect::Stop],
            _ => vec![],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executor::{FailureReason, Outcome};

    const SECOND: Duration = Duration::from_secs(1);

    fn ended(lifecycle: &mut Lifecycle, now: Duration) -> Vec<Effect> {
        let ended = Ended { outcome: Outcome::Code(0), message: "x".into(), reason: None };
        lifecycle.handle(Input::Ended(ended), now)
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
