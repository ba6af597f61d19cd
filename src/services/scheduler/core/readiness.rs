//! Readiness checks. A new task passes the checks of its app once, one after the other. That is
//! stored, so a new leader only checks the tasks that are still starting.

use super::deadlines::Deadlines;
use super::health::{MAX_RUNNING, address_of};
use super::{Check, Core, Effect, Now, Output, Probe, State};
use crate::model::{AppId, Instance, InstanceId};
use mesoform_sharedmap::SharedMap;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The pause between two requests is a quarter of the time that the task has needed so far, within
/// this minimum and `intervalSeconds`. So a quick start is not delayed by a long interval.
const MIN_PAUSE: Duration = Duration::from_millis(100);

/// The response to a readiness check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReadinessResponse {
    pub status: u16,
    pub content_type: String,
    /// Empty without `preserveLastResponse`.
    pub body: String,
}

/// The result of a [`Probe`] with a readiness check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessProbeResult {
    pub instance: InstanceId,
    /// The error is the cause why there is no response.
    pub response: Result<ReadinessResponse, String>,
}

/// The last check of a task, as Marathon's API shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReadinessResult {
    pub name: String,
    pub task_id: String,
    /// Whether the task has passed all checks.
    pub ready: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_response: Option<ReadinessResponse>,
    /// Such as `status 503`. Marathon's clients may refuse unknown fields.
    #[serde(skip)]
    pub cause: String,
}

#[derive(Debug, Default)]
pub struct Readiness {
    /// The instances that are being checked. An entry stays while its request is in progress.
    starting: BTreeMap<InstanceId, Starting>,
    due: Deadlines<InstanceId>,
    running: usize,
    pub results: SharedMap<InstanceId, Arc<ReadinessResult>>,
}

#[derive(Debug)]
struct Starting {
    app: AppId,
    incarnation: u32,
    /// The number of checks that have passed.
    passed: usize,
    since: Duration,
}

impl Readiness {
    pub fn next(&self) -> Option<Duration> {
        self.due.next().filter(|_| self.running < MAX_RUNNING)
    }
}

impl State {
    /// Whether the task of `instance` has readiness checks, and has not passed them yet.
    pub fn awaits_readiness(&self, instance: &Instance) -> bool {
        instance.ready_incarnation != Some(instance.incarnation)
            && self.launched_from(instance).is_some_and(|app| !app.readiness_checks.is_empty())
    }
}

impl Core {
    pub(super) fn schedule_readiness_checks(&mut self, instance: &Instance, now: Now) {
        let is_scheduled = self.readiness.starting.contains_key(&instance.id);
        if !is_scheduled && instance.is_running() && self.state.awaits_readiness(instance) {
            let (app, incarnation) = (instance.app.clone(), instance.incarnation);
            let starting = Starting { app, incarnation, passed: 0, since: now.monotonic };
            self.readiness.starting.insert(instance.id.clone(), starting);
            self.readiness.due.set(&instance.id, Some(now.monotonic));
        }
    }

    pub(super) fn start_due_readiness_checks(&mut self, now: Now, output: &mut Output) {
        while self.readiness.running < MAX_RUNNING
            && let Some((_, id)) = self.readiness.due.take_due(now.monotonic)
        {
            match self.next_readiness_probe(&id) {
                Some((_, probe)) => {
                    self.readiness.running += 1;
                    output.add_effect(Effect::Probe(probe));
                }
                None => self.end_readiness_checks(&id, now),
            }
        }
    }

    pub(super) fn handle_readiness_result(
        &mut self,
        result: ReadinessProbeResult,
        now: Now,
        output: &mut Output,
    ) {
        let ReadinessProbeResult { instance: id, response } = result;
        self.readiness.running = self.readiness.running.saturating_sub(1);
        let Some((instance, Probe { check: Check::Readiness(check), .. })) =
            self.next_readiness_probe(&id)
        else {
            return self.end_readiness_checks(&id, now);
        };
        let Some(starting) = self.readiness.starting.get_mut(&id) else { return };
        let passes = response
            .as_ref()
            .is_ok_and(|it| check.http_status_codes_for_ready.contains(&it.status));
        starting.passed += usize::from(passes);
        let checks =
            self.state.launched_from(&instance).map_or(0, |app| app.readiness_checks.len());
        let ready = starting.passed >= checks;
        if ready {
            self.readiness.starting.remove(&id);
            let ready_incarnation = Some(instance.incarnation);
            self.store_instance(
                Arc::new(Instance { ready_incarnation, ..(*instance).clone() }),
                output,
            );
        } else {
            let pause = (now.monotonic.saturating_sub(starting.since) / 4).max(MIN_PAUSE);
            let pause = if passes {
                Duration::ZERO
            } else {
                pause.min(Duration::from_secs(check.interval_seconds))
            };
            self.readiness.due.set(&id, Some(now.monotonic + pause));
        }
        let result = ReadinessResult {
            name: check.name.clone(),
            task_id: instance.task_id(),
            ready,
            cause: response
                .as_ref()
                .map_or_else(Clone::clone, |it| format!("status {}", it.status)),
            last_response: response.ok().filter(|_| check.preserve_last_response),
        };
        self.readiness.results.insert(id, Arc::new(result));
    }

    /// `None` if the task that was being checked does not run any more.
    fn next_readiness_probe(&self, id: &InstanceId) -> Option<(Arc<Instance>, Probe)> {
        let starting = self.readiness.starting.get(id)?;
        let instance = self.state.instance(&starting.app, id)?;
        let is_same_task = instance.is_running() && instance.incarnation == starting.incarnation;
        let app = self.state.launched_from(instance).filter(|_| is_same_task)?;
        let check = app.readiness_checks.get(starting.passed)?;
        let port_index = app.ports().position(|port| port.name == Some(&check.port_name));
        let (host, port) = address_of(&app, instance, port_index);
        let check = Check::Readiness(Arc::new(check.clone()));
        Some((
            instance.clone(),
            Probe { instance: id.clone(), index: starting.passed, check, host, port },
        ))
    }

    /// Stops checking a task, and begins with its successor if the instance has one.
    fn end_readiness_checks(&mut self, id: &InstanceId, now: Now) {
        self.readiness.results.remove(id);
        let ended = self.readiness.starting.remove(id);
        if let Some(instance) = ended.and_then(|ended| self.state.instance(&ended.app, id).cloned())
        {
            self.schedule_readiness_checks(&instance, now);
        }
    }
}
