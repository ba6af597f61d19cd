//! Readiness checks. A new task passes the checks of its app once, one after the other, and then
//! the start check. That is stored, so a new leader only checks the tasks that are still starting.

use super::deadlines::Deadlines;
use super::health::{MAX_RUNNING, address_of};
use super::{Check, Core, Effect, Now, Output, Probe, State, start_check};
use crate::model::{AppId, Instance, InstanceId, ReadinessCheck};
use mesoform_api::labels::MIN_RUN_SECONDS;
use mesoform_sharedmap::SharedMap;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The pause between two requests is a quarter of the time that the task has needed so far, within
/// this minimum and `intervalSeconds`. So a quick start is not delayed by a long interval.
const MIN_PAUSE: Duration = Duration::from_millis(100);
const START_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The response to a readiness check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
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
    /// See [`super::Mismatch`].
    pub listens_elsewhere: bool,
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
    /// Marathon's API does not show such a result.
    #[serde(skip)]
    pub is_start_check: bool,
    /// See [`super::Mismatch`].
    #[serde(skip)]
    pub listens_elsewhere: bool,
}

#[derive(Debug, Default)]
pub struct Readiness {
    /// The instances that are being checked. An entry stays while its request is in progress.
    starting: BTreeMap<InstanceId, Starting>,
    due: Deadlines<InstanceId>,
    running: usize,
    pub results: SharedMap<InstanceId, Arc<ReadinessResult>>,
    /// The apps whose new instances need the start check, with some of the instances that they replace.
    pub(super) predecessors: BTreeMap<AppId, Vec<Arc<Instance>>>,
}

#[derive(Debug)]
struct Starting {
    app: AppId,
    incarnation: u32,
    /// The number of checks that have passed.
    passed: usize,
    since: Duration,
    /// The number of readiness checks.
    checks: usize,
    /// The time from `since` to the start check, if the task has one.
    start_delay: Option<Duration>,
}

impl ReadinessResult {
    fn of_response(
        instance: &Instance,
        check: &ReadinessCheck,
        response: Result<ReadinessResponse, String>,
    ) -> Self {
        let status = response.as_ref().map(|it| it.status);
        Self {
            name: check.name.clone(),
            task_id: instance.task_id(),
            ready: status.is_ok_and(|it| check.http_status_codes_for_ready.contains(&it)),
            cause: status.map_or_else(Clone::clone, |it| format!("status {it}")),
            last_response: response.ok().filter(|_| check.preserve_last_response),
            is_start_check: false,
            listens_elsewhere: false,
        }
    }

    fn of_start_check(instance: &Instance, failure: Option<String>) -> Self {
        Self {
            name: String::new(),
            task_id: instance.task_id(),
            ready: failure.is_none(),
            last_response: None,
            cause: failure.unwrap_or_default(),
            is_start_check: true,
            listens_elsewhere: false,
        }
    }
}

impl Readiness {
    pub fn next(&self) -> Option<Duration> {
        self.due.next().filter(|_| self.running < MAX_RUNNING)
    }
}

impl State {
    /// Whether the task of `instance` has yet to pass readiness checks or the start check.
    pub fn awaits_readiness(&self, instance: &Instance) -> bool {
        instance.ready_incarnation != Some(instance.incarnation)
            && self
                .launched_from(instance)
                .is_some_and(|app| instance.needs_start_check || !app.readiness_checks.is_empty())
    }
}

impl Core {
    pub(super) fn schedule_readiness_checks(&mut self, instance: &Instance, now: Now) {
        let (id, incarnation) = (&instance.id, instance.incarnation);
        // A request to the previous task must end first.
        let is_scheduled =
            self.readiness.starting.get(id).is_some_and(|it| {
                it.incarnation == incarnation || !self.readiness.due.contains(id)
            });
        let has_passed = instance.ready_incarnation == Some(incarnation)
            || self.readiness.results.get(id).is_some_and(|result| result.ready);
        if is_scheduled || has_passed || !instance.is_running() {
            return;
        }
        let Some(app) = self.state.launched_from(instance) else { return };
        let (checks, start_delay) =
            (app.readiness_checks.len(), start_check::delay(instance, &app, now));
        if checks > 0 || start_delay.is_some() {
            let (app, since) = (instance.app.clone(), now.monotonic);
            let starting = Starting { app, incarnation, passed: 0, since, checks, start_delay };
            self.readiness.starting.insert(id.clone(), starting);
            self.schedule_next_check(instance, now);
        }
    }

    fn schedule_next_check(&mut self, instance: &Instance, now: Now) {
        let Some(starting) = self.readiness.starting.get(&instance.id) else { return };
        let mut due = now.monotonic;
        if let Some(delay) = starting.start_delay.filter(|_| starting.passed == starting.checks) {
            due = due.max(starting.since.saturating_add(delay));
            let cause =
                format!("it has not run for {} s yet; see {MIN_RUN_SECONDS}", delay.as_secs());
            let result = ReadinessResult::of_start_check(instance, Some(cause));
            self.readiness.results.insert(instance.id.clone(), Arc::new(result));
        }
        self.readiness.due.set(&instance.id, Some(due));
    }

    pub(super) fn start_due_readiness_checks(&mut self, now: Now, output: &mut Output) {
        while self.readiness.running < MAX_RUNNING
            && let Some((_, id)) = self.readiness.due.take_due(now.monotonic)
        {
            match self.next_readiness_probe(&id, now) {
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
        let ReadinessProbeResult { instance: id, response, listens_elsewhere } = result;
        self.readiness.running = self.readiness.running.saturating_sub(1);
        let Some((instance, probe)) = self.next_readiness_probe(&id, now) else {
            return self.end_readiness_checks(&id, now);
        };
        let (result, interval) = match &probe.check {
            Check::Readiness(check) => {
                let result = ReadinessResult::of_response(&instance, check, response);
                (result, Duration::from_secs(check.interval_seconds))
            }
            _ => {
                // The task may have ended unnoticed.
                let silence =
                    (!self.reaches_agent_of(&id)).then(|| "its agent does not answer".into());
                let end = instance.is_ending().then(|| "its process has ended".into());
                let failure = end.or(response.err()).or(silence);
                (ReadinessResult::of_start_check(&instance, failure), START_CHECK_INTERVAL)
            }
        };
        let Some(starting) = self.readiness.starting.get_mut(&id) else { return };
        let passes = result.ready;
        starting.passed += usize::from(passes);
        let ready =
            starting.passed >= starting.checks + usize::from(starting.start_delay.is_some());
        self.readiness
            .results
            .insert(id.clone(), Arc::new(ReadinessResult { ready, listens_elsewhere, ..result }));
        if ready {
            self.readiness.starting.remove(&id);
            if self.state.awaits_readiness(&instance) {
                let ready_incarnation = Some(instance.incarnation);
                let instance = Instance { ready_incarnation, ..(*instance).clone() };
                self.store_instance(Arc::new(instance), output);
            }
        } else if passes {
            self.schedule_next_check(&instance, now);
        } else {
            let pause = (now.monotonic.saturating_sub(starting.since) / 4).max(MIN_PAUSE);
            self.readiness.due.set(&id, Some(now.monotonic + pause.min(interval)));
        }
    }

    /// `None` if the task that was being checked does not run any more.
    fn next_readiness_probe(&self, id: &InstanceId, now: Now) -> Option<(Arc<Instance>, Probe)> {
        let starting = self.readiness.starting.get(id)?;
        let instance = self.state.instance(&starting.app, id)?;
        let is_same_task = instance.is_running() && instance.incarnation == starting.incarnation;
        let app = self.state.launched_from(instance).filter(|_| is_same_task)?;
        let (check, port_index) = match app.readiness_checks.get(starting.passed) {
            Some(check) => {
                let port_index = app.ports().position(|port| port.name == Some(&check.port_name));
                (Check::Readiness(Arc::new(check.clone())), port_index)
            }
            None => {
                let waited = now.monotonic.saturating_sub(starting.since);
                let ports = self.port_checks(instance, &app, waited);
                (Check::Ports(ports, self.listener_check(instance, &app)), None)
            }
        };
        let (host, port) = address_of(&app, instance, port_index);
        Some((
            instance.clone(),
            Probe {
                instance: id.clone(),
                index: starting.passed,
                check,
                host,
                port,
                host_header: app.check_host().map(str::to_owned),
            },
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
