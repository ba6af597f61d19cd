//! Decides which host of a batch runs next: barriers, `run_once`, `throttle`, and limits for failures. No IO.
//!
//! A host runs its play in segments. A segment ends at the end of the play, or when the host must
//! wait for other hosts or for the controller's answer to a request, such as for another host's
//! variables.

use super::{EndReason, FatalError, Permit, Position, Wait};

/// Decides which hosts of one batch run next.
#[derive(Debug)]
pub struct BatchScheduler {
    hosts: Vec<HostProgress>,
    limits: Limits,
    /// The `run_once` task that is in progress.
    run_once: Option<RunOnce>,
    /// A task with `run_once` has failed.
    has_failed_run_once_task: bool,
    /// A task with `any_errors_fatal` has failed. Once all hosts have finished that task, it is
    /// marked as failed on all of them.
    fatal_error: Option<FatalError>,
    /// A task with `any_errors_fatal` has failed, and no enclosing block has a `rescue`.
    is_fatal: bool,
    /// The number of hosts that have failed because they cannot be reached.
    unreachable: usize,
}

/// How the hosts of a batch wait for each other, and when failed hosts stop the whole batch.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Limits {
    /// No host starts a task until all hosts have completed the previous one.
    pub is_stepwise: bool,
    /// All tasks have `any_errors_fatal`. An unreachable host then also stops the other hosts.
    pub any_errors_fatal: bool,
    /// All hosts stop if more than this percentage of them has failed. As in Ansible, unreachable
    /// hosts do not count as failed.
    pub max_fail_percentage: Option<f64>,
}

#[derive(Debug)]
struct RunOnce {
    runner: usize,
    others: Vec<usize>,
    position: Position,
}

/// The progress of a host in its play.
#[derive(Debug, Clone, PartialEq)]
enum HostProgress {
    Ready(Permit),
    Working(Permit),
    /// The host waits for the answer to a request that depends on other hosts.
    AwaitingAnswer(Position, Permit),
    Waiting(Position, Wait),
    Ended,
    Failed,
}

/// The next action for a host.
#[derive(Debug, Clone, PartialEq)]
pub enum HostAction {
    Run {
        host: usize,
        permit: Permit,
    },
    /// Answers the host's request, now that all other hosts have reached its task.
    Answer {
        host: usize,
    },
    /// Copies the results of a `run_once` task to the other hosts.
    Share {
        from: usize,
        to: Vec<usize>,
    },
    /// Marks the task as failed on all hosts, which then continue with `rescue` or `always`.
    FailAll(FatalError),
}

impl BatchScheduler {
    pub fn new(count: usize, limits: Limits) -> Self {
        let hosts = vec![HostProgress::Ready(Permit::UntilBarrier); count];
        Self {
            hosts,
            limits,
            run_once: None,
            has_failed_run_once_task: false,
            fatal_error: None,
            is_fatal: false,
            unreachable: 0,
        }
    }

    /// Records that a task with `any_errors_fatal` has failed on a host.
    pub fn failed_fatally(&mut self, error: &FatalError) {
        self.is_fatal |= error.rescued_by.is_none();
        self.fatal_error.get_or_insert_with(|| error.clone());
    }

    /// Records that a host's segment has ended: the host has completed the play, is waiting, or has
    /// failed.
    pub fn segment_ended(&mut self, host: usize, reason: &EndReason) {
        let permit = match &self.hosts[host] {
            HostProgress::Working(permit) => permit.clone(),
            _ => Permit::UntilBarrier,
        };
        self.hosts[host] = match reason {
            EndReason::Done => HostProgress::Ended,
            EndReason::Failed => HostProgress::Failed,
            EndReason::Unreachable => {
                self.unreachable += 1;
                // If the host was lost between two tasks, no task has reported a fatal error.
                if self.limits.any_errors_fatal && self.fatal_error.is_none() {
                    self.failed_fatally(&FatalError::default());
                }
                HostProgress::Failed
            }
            EndReason::Ask { position, .. } => {
                HostProgress::AwaitingAnswer(position.clone(), permit)
            }
            EndReason::Wait { position, wait } => HostProgress::Waiting(position.clone(), *wait),
            EndReason::EndPlay => {
                self.hosts.iter_mut().for_each(|host| {
                    if !matches!(host, HostProgress::Failed | HostProgress::Working(_)) {
                        *host = HostProgress::Ended;
                    }
                });
                self.run_once = None;
                HostProgress::Ended
            }
        };
    }

    /// Marks the host as ready after its request was answered.
    pub fn answered(&mut self, host: usize) {
        if let HostProgress::AwaitingAnswer(_, permit) = &self.hosts[host] {
            self.hosts[host] = HostProgress::Ready(permit.clone());
        }
    }

    /// Marks the host as ready after its cursor was moved to another task.
    pub fn cursor_moved(&mut self, host: usize) {
        self.hosts[host] = HostProgress::Ready(Permit::UntilBarrier);
    }

    /// Returns the next actions, and marks the hosts that they start as running. Returns no actions
    /// if it must wait for running hosts, or if the batch has ended.
    pub fn next_actions(&mut self) -> Vec<HostAction> {
        if self.has_too_many_failures()
            && !self.hosts.iter().any(|host| matches!(host, HostProgress::Working(_)))
        {
            self.hosts
                .iter_mut()
                .filter(|host| **host != HostProgress::Failed)
                .for_each(|host| *host = HostProgress::Ended);
            return Vec::new();
        }
        let ready = self.start_ready();
        if !ready.is_empty()
            || self.hosts.iter().any(|host| matches!(host, HostProgress::Working(_)))
        {
            return ready;
        }
        if let Some(actions) = self.continue_after_run_once() {
            return actions;
        }
        let at = |host: &HostProgress| match host {
            HostProgress::AwaitingAnswer(position, _) | HostProgress::Waiting(position, _) => {
                Some(position.clone())
            }
            _ => None,
        };
        let earliest = self.hosts.iter().filter_map(at).min();
        let all_have_passed_task = |error: &mut FatalError| {
            earliest.as_ref().is_none_or(|position| *position > error.position)
        };
        if let Some(error) = self.fatal_error.take_if(all_have_passed_task) {
            return vec![HostAction::FailAll(error)];
        }
        let Some(earliest) = earliest else { return Vec::new() };
        let hosts_at_earliest: Vec<usize> = (0..self.hosts.len())
            .filter(|host| at(&self.hosts[*host]).as_ref() == Some(&earliest))
            .collect();
        let asking: Vec<usize> = hosts_at_earliest
            .iter()
            .copied()
            .filter(|host| matches!(self.hosts[*host], HostProgress::AwaitingAnswer(..)))
            .collect();
        if !asking.is_empty() {
            return asking.into_iter().map(|host| HostAction::Answer { host }).collect();
        }
        let is_once =
            |host: &usize| matches!(self.hosts[*host], HostProgress::Waiting(_, Wait::Once));
        if let Some(runner) = hosts_at_earliest.iter().copied().find(is_once) {
            let others = hosts_at_earliest.into_iter().filter(|host| *host != runner).collect();
            self.hosts[runner] = HostProgress::Ready(Permit::Only(earliest.clone()));
            self.run_once = Some(RunOnce { runner, others, position: earliest });
            return self.start_ready();
        }
        let throttle = hosts_at_earliest.iter().find_map(|host| match &self.hosts[*host] {
            HostProgress::Waiting(_, Wait::Throttle(limit)) => Some(*limit),
            _ => None,
        });
        for host in hosts_at_earliest.into_iter().take(throttle.unwrap_or(usize::MAX)) {
            let is_single = self.limits.is_stepwise || throttle.is_some();
            let permit =
                if is_single { Permit::Only(earliest.clone()) } else { Permit::UntilBarrier };
            self.hosts[host] = HostProgress::Ready(permit);
        }
        self.start_ready()
    }

    fn start_ready(&mut self) -> Vec<HostAction> {
        let mut actions = Vec::new();
        for (host, progress) in self.hosts.iter_mut().enumerate() {
            if let HostProgress::Ready(permit) = progress {
                actions.push(HostAction::Run { host, permit: permit.clone() });
                *progress = HostProgress::Working(permit.clone());
            }
        }
        actions
    }

    /// Continues after a host has run a `run_once` task.
    fn continue_after_run_once(&mut self) -> Option<Vec<HostAction>> {
        let once = self.run_once.take()?;
        match &self.hosts[once.runner] {
            // The host cannot finish the task until its request is answered.
            HostProgress::AwaitingAnswer(position, _) if *position == once.position => {
                let host = once.runner;
                self.run_once = Some(once);
                Some(vec![HostAction::Answer { host }])
            }
            // If the `run_once` task fails, all hosts stop, but only the host that ran it counts as
            // failed.
            HostProgress::Failed => {
                self.has_failed_run_once_task = true;
                once.others.iter().for_each(|host| self.hosts[*host] = HostProgress::Ended);
                Some(self.next_actions())
            }
            progress => {
                // If the runner waits for the other hosts, it has finished the `run_once` task, and
                // continues together with them.
                let continues = matches!(progress, HostProgress::Waiting(_, Wait::Others));
                let runner = continues.then_some(&once.runner);
                once.others
                    .iter()
                    .chain(runner)
                    .for_each(|host| self.hosts[*host] = HostProgress::Ready(Permit::UntilBarrier));
                Some(vec![HostAction::Share { from: once.runner, to: once.others }])
            }
        }
    }

    fn has_too_many_failures(&self) -> bool {
        let failed = self.hosts.iter().filter(|host| **host == HostProgress::Failed).count();
        let failed = failed.saturating_sub(self.unreachable);
        let failed_percent = failed as f64 * 100.0 / self.hosts.len().max(1) as f64;
        failed > 0 && self.limits.max_fail_percentage.is_some_and(|limit| failed_percent > limit)
    }

    pub fn is_failed(&self, host: usize) -> bool {
        self.hosts[host] == HostProgress::Failed
    }

    /// Whether the host has completed the play without a failure.
    pub fn has_completed(&self, host: usize) -> bool {
        self.hosts[host] == HostProgress::Ended
    }

    /// Whether failures of some hosts have stopped all hosts, through `max_fail_percentage`,
    /// `any_errors_fatal`, or a failed `run_once` task.
    pub fn is_stopped(&self) -> bool {
        self.has_too_many_failures() || self.is_fatal || self.has_failed_run_once_task
    }

    /// Whether no further batch or play runs: all hosts have failed, or [`Self::is_stopped`].
    pub fn ends_run(&self) -> bool {
        self.is_stopped() || self.hosts.iter().all(|host| *host == HostProgress::Failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wait(position: u32, wait: Wait) -> EndReason {
        EndReason::Wait { position: vec![position], wait }
    }

    fn runs(actions: &[HostAction]) -> Vec<usize> {
        actions
            .iter()
            .filter_map(|m| if let HostAction::Run { host, .. } = m { Some(*host) } else { None })
            .collect()
    }

    #[test]
    fn one_host_runs_a_run_once_task_for_all() {
        let mut batch_scheduler = BatchScheduler::new(3, Limits::default());
        assert_eq!(runs(&batch_scheduler.next_actions()), [0, 1, 2]);
        (0..3).for_each(|host| batch_scheduler.segment_ended(host, &wait(4, Wait::Once)));
        let run = HostAction::Run { host: 0, permit: Permit::Only(vec![4]) };
        assert_eq!(batch_scheduler.next_actions(), [run]);
        assert_eq!(batch_scheduler.next_actions(), []);
        batch_scheduler.segment_ended(0, &wait(5, Wait::Others));
        assert_eq!(batch_scheduler.next_actions(), [HostAction::Share { from: 0, to: vec![1, 2] }]);
        assert_eq!(
            runs(&batch_scheduler.next_actions()),
            [0, 1, 2],
            "the first host continues, too"
        );
        (0..3).for_each(|host| batch_scheduler.segment_ended(host, &EndReason::Done));
        assert_eq!(batch_scheduler.next_actions(), []);
        assert!(!batch_scheduler.ends_run());
    }

    #[test]
    fn end_play_on_one_host_ends_the_play_for_all() {
        let mut batch_scheduler = BatchScheduler::new(2, Limits::default());
        batch_scheduler.next_actions();
        (0..2).for_each(|host| batch_scheduler.segment_ended(host, &wait(1, Wait::Once)));
        assert_eq!(runs(&batch_scheduler.next_actions()), [0]);
        batch_scheduler.segment_ended(0, &EndReason::EndPlay);
        assert_eq!(batch_scheduler.next_actions(), []);
    }

    #[test]
    fn throttle_limits_the_hosts_of_a_task() {
        let mut batch_scheduler = BatchScheduler::new(3, Limits::default());
        batch_scheduler.next_actions();
        (0..3).for_each(|host| batch_scheduler.segment_ended(host, &wait(1, Wait::Throttle(2))));
        assert_eq!(runs(&batch_scheduler.next_actions()), [0, 1]);
        (0..2).for_each(|host| batch_scheduler.segment_ended(host, &wait(2, Wait::Others)));
        assert_eq!(runs(&batch_scheduler.next_actions()), [2]);
        batch_scheduler.segment_ended(2, &wait(2, Wait::Others));
        assert_eq!(runs(&batch_scheduler.next_actions()), [0, 1, 2]);
    }

    #[test]
    fn a_failed_run_once_task_stops_all_hosts() {
        let mut batch_scheduler = BatchScheduler::new(2, Limits::default());
        batch_scheduler.next_actions();
        (0..2).for_each(|host| batch_scheduler.segment_ended(host, &wait(1, Wait::Once)));
        batch_scheduler.next_actions();
        batch_scheduler.segment_ended(0, &EndReason::Failed);
        assert_eq!(batch_scheduler.next_actions(), []);
        assert!(batch_scheduler.is_failed(0) && !batch_scheduler.is_failed(1));
        assert!(batch_scheduler.ends_run(), "as in Ansible, no other batch or play runs");
    }

    #[test]
    fn too_many_failures_stop_the_batch() {
        let limits =
            Limits { is_stepwise: true, max_fail_percentage: Some(30.0), ..Limits::default() };
        let mut batch_scheduler = BatchScheduler::new(3, limits);
        batch_scheduler.next_actions();
        (0..3).for_each(|host| batch_scheduler.segment_ended(host, &wait(1, Wait::Others)));
        assert_eq!(runs(&batch_scheduler.next_actions()), [0, 1, 2]);
        batch_scheduler.segment_ended(0, &EndReason::Unreachable);
        (1..3).for_each(|host| batch_scheduler.segment_ended(host, &wait(2, Wait::Others)));
        assert_eq!(runs(&batch_scheduler.next_actions()), [1, 2], "only failed tasks count");
        batch_scheduler.segment_ended(1, &EndReason::Failed);
        batch_scheduler.segment_ended(2, &wait(3, Wait::Others));
        assert_eq!(batch_scheduler.next_actions(), [], "33 % are more than 30");
        assert!(batch_scheduler.ends_run());
    }

    #[test]
    fn only_a_fatal_failure_stops_the_others() {
        let mut batch_scheduler =
            BatchScheduler::new(3, Limits { is_stepwise: true, ..Limits::default() });
        batch_scheduler.next_actions();
        batch_scheduler.segment_ended(0, &EndReason::Failed);
        (1..3).for_each(|host| batch_scheduler.segment_ended(host, &wait(1, Wait::Others)));
        assert_eq!(runs(&batch_scheduler.next_actions()), [1, 2]);
        let error = FatalError { position: vec![1], rescued_by: None };
        batch_scheduler.failed_fatally(&error);
        batch_scheduler.segment_ended(1, &EndReason::Failed);
        batch_scheduler.segment_ended(2, &wait(2, Wait::Others));
        assert_eq!(batch_scheduler.next_actions(), [HostAction::FailAll(error)]);
        batch_scheduler.cursor_moved(2);
        assert_eq!(runs(&batch_scheduler.next_actions()), [2]);
        batch_scheduler.segment_ended(2, &EndReason::Failed);
        assert_eq!(batch_scheduler.next_actions(), []);
        assert!(batch_scheduler.is_stopped());
    }

    #[test]
    fn all_hosts_finish_a_task_before_its_fatal_error_fails_them() {
        let mut batch_scheduler =
            BatchScheduler::new(2, Limits { is_stepwise: true, ..Limits::default() });
        batch_scheduler.next_actions();
        (0..2).for_each(|host| batch_scheduler.segment_ended(host, &wait(1, Wait::Throttle(1))));
        assert_eq!(runs(&batch_scheduler.next_actions()), [0]);
        let error = FatalError { position: vec![1], rescued_by: Some(0) };
        batch_scheduler.failed_fatally(&error);
        batch_scheduler.segment_ended(0, &wait(3, Wait::Others));
        assert_eq!(runs(&batch_scheduler.next_actions()), [1]);
        batch_scheduler.segment_ended(1, &EndReason::Done);
        assert_eq!(batch_scheduler.next_actions(), [HostAction::FailAll(error)]);
        assert!(!batch_scheduler.is_stopped());
    }

    #[test]
    fn a_request_about_other_hosts_waits_for_them() {
        let mut batch_scheduler = BatchScheduler::new(2, Limits::default());
        batch_scheduler.next_actions();
        let request = Box::new(super::super::ControllerRequest::HostVars { host: "b".to_owned() });
        batch_scheduler.segment_ended(0, &EndReason::Ask { position: vec![7], request });
        assert_eq!(batch_scheduler.next_actions(), []);
        batch_scheduler.segment_ended(1, &wait(3, Wait::Once));
        assert_eq!(runs(&batch_scheduler.next_actions()), [1]);
        batch_scheduler.segment_ended(1, &EndReason::Done);
        assert_eq!(batch_scheduler.next_actions(), [HostAction::Share { from: 1, to: vec![] }]);
        assert_eq!(batch_scheduler.next_actions(), [HostAction::Answer { host: 0 }]);
        batch_scheduler.answered(0);
        assert_eq!(runs(&batch_scheduler.next_actions()), [0]);
    }
}
