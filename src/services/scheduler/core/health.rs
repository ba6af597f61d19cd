//! The health of instances, and the schedule of the scheduler's own health checks.

use super::deadlines::Deadlines;
use super::random::Random;
use super::{ListenerCheck, Now, PortCheck};
use crate::model::{
    AppDefinition, AppId, HealthCheck, Instance, InstanceId, ReadinessCheck, Timestamp,
};
use mesoform_health::{Change, Timing, Tracker};
use mesoform_sharedmap::SharedMap;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Maximum number of concurrent health checks.
pub const MAX_RUNNING: usize = 256;
/// Until a task is healthy or its grace period ends, the interval of its checks doubles from
/// [`MIN_PAUSE`] up to this, so that deployments continue without delay.
const INITIAL_INTERVAL: Duration = Duration::from_secs(1);
/// Limits the first runs of checks to about 500 per second, even after an election.
const SPREAD_PER_CHECK: Duration = Duration::from_millis(2);
/// Minimum pause between the end of a check and the next start.
const MIN_PAUSE: Duration = Duration::from_millis(100);
/// The master reports a silent agent within this time. Until then, a check that times out may mean
/// that the scheduler is cut off, and kills nothing.
const AGENT_REPORT_TIME: Duration = Duration::from_secs(10);
/// The longest pause for a snapshot, with the time until the agent begins it.
const PAUSE_TIME: Duration = Duration::from_secs(3);

/// The state of one health check of an instance, for `healthCheckResults`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckResult {
    /// `None` until the first result. Failures in the grace period do not count as results.
    pub alive: Option<bool>,
    pub consecutive_failures: u32,
    pub first_success: Option<Timestamp>,
    pub last_success: Option<Timestamp>,
    pub last_failure: Option<Timestamp>,
    pub last_failure_cause: Option<String>,
    /// The last failure in the grace period.
    pub early_failure: Option<String>,
    /// The executor runs this check and reports the result.
    is_run_by_executor: bool,
}

/// The health check results of an app by instance, in the order of the app's checks.
pub type Results = SharedMap<InstanceId, Arc<Vec<CheckResult>>>;

/// What a [`Probe`] checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Check {
    Health(Arc<HealthCheck>),
    Readiness(Arc<ReadinessCheck>),
    /// The start check. It is answered like a readiness check; any response means that it has passed.
    Ports(Vec<PortCheck>, Option<ListenerCheck>),
}

/// A check that the scheduler must run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Probe {
    pub instance: InstanceId,
    /// The index of the check in the app's definition.
    pub index: usize,
    pub check: Check,
    /// The IP address or host name to send the check to.
    pub host: String,
    /// `None`: the instance does not have the port that the check refers to.
    pub port: Option<u16>,
    /// The header `Host`, if that is not the address.
    pub host_header: Option<String>,
}

/// The result of a [`Probe`] with a health check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeResult {
    pub instance: InstanceId,
    pub index: usize,
    /// `None` leaves the health of the instance unchanged.
    pub result: Option<Result<(), String>>,
}

/// A health check that the scheduler runs regularly.
#[derive(Debug)]
struct ScheduledCheck {
    app: AppId,
    probe: Probe,
    tracker: Tracker,
    interval: Duration,
    grace_begins: Duration,
    grace_ends: Duration,
    /// When the last check began.
    started: Duration,
    /// See [`Health::hurry`].
    initial_pause: Option<Duration>,
    /// Set if the next or running check is a recheck: when the regular one is due.
    regular: Option<Duration>,
    /// Since when the checks time out although the agent counts as connected.
    silent_since: Option<Duration>,
}

impl ScheduledCheck {
    fn record(&mut self, result: &Result<(), String>, has_contact: bool, now: Duration) -> Change {
        let has_timed_out =
            result.is_err() && now.saturating_sub(self.started) >= self.tracker.timeout();
        self.silent_since =
            (has_timed_out && has_contact).then(|| self.silent_since.unwrap_or(now));
        if self.regular.is_some() || !has_contact {
            return self.tracker.record_uncounted(result, now);
        }
        let change = self.tracker.record(result, now);
        let is_certain = self.silent_since.is_none_or(|since| now >= since + AGENT_REPORT_TIME);
        Change { must_kill: change.must_kill && is_certain, ..change }
    }
}

/// An instance, and the index of one of its checks.
type Key = (InstanceId, usize);

#[derive(Debug, Default)]
pub struct Health {
    /// Instances without checks have no entry.
    results: SharedMap<AppId, Results>,
    scheduled: BTreeMap<Key, ScheduledCheck>,
    /// When each check runs next. Checks that are in progress have no entry.
    due: Deadlines<Key>,
    /// When the delay of the newest check begins.
    last_turn: Duration,
    running: usize,
    /// The end of the last pause for a snapshot.
    pause_ends: Duration,
}

impl Health {
    /// Schedules the checks of a running instance. The grace period starts now, even for an old
    /// instance, so that a new leader does not kill instances for which it has no results yet.
    pub fn start(
        &mut self,
        instance: &Instance,
        app: &AppDefinition,
        now: Now,
        random: &mut Random,
    ) {
        let checks = &app.health_checks;
        if checks.is_empty() || self.results_of(instance).is_some() {
            return;
        }
        let result = |check: &HealthCheck| CheckResult {
            is_run_by_executor: check.protocol.is_run_by_executor(),
            ..CheckResult::default()
        };
        let result = Arc::new(checks.iter().map(result).collect());
        match self.results.get_mut(&instance.app) {
            Some(results) => drop(results.insert(instance.id.clone(), result)),
            None => {
                let results = Results::from_iter([(instance.id.clone(), result)]);
                self.results.insert(instance.app.clone(), results);
            }
        }
        let own_checks =
            checks.iter().enumerate().filter(|(_, c)| !c.protocol.is_run_by_executor());
        for (index, check) in own_checks {
            let timing = timing(check);
            // A task gets time to start before a check whose failure may count.
            let delay =
                if timing.grace > 2 * INITIAL_INTERVAL { MIN_PAUSE } else { INITIAL_INTERVAL };
            self.last_turn = self.last_turn.saturating_add(SPREAD_PER_CHECK).max(now.monotonic);
            let spread = Duration::from_millis(random.below(delay.as_millis() as usize) as u64);
            let due = self.last_turn.saturating_add(delay).saturating_add(spread);
            let (host, port) = target(check, app, instance);
            let probe = Probe {
                instance: instance.id.clone(),
                index,
                check: Check::Health(Arc::new(check.clone())),
                host,
                port,
                host_header: app.check_host().map(str::to_owned),
            };
            let scheduled = ScheduledCheck {
                app: instance.app.clone(),
                probe,
                tracker: Tracker::new(timing, now.monotonic),
                interval: timing.interval,
                grace_begins: now.monotonic,
                grace_ends: now.monotonic.saturating_add(timing.grace),
                started: now.monotonic,
                initial_pause: None,
                regular: None,
                silent_since: None,
            };
            let key = (instance.id.clone(), index);
            self.due.set(&key, Some(due));
            self.scheduled.insert(key, scheduled);
        }
    }

    /// Makes the first checks of an instance begin now and repeat after `pause`, as long as
    /// their failures do not count.
    pub fn hurry(&mut self, id: &InstanceId, pause: Duration, now: Now) {
        for (key, check) in self.scheduled.range_mut((id.clone(), 0)..=(id.clone(), usize::MAX)) {
            if now.monotonic < check.grace_ends {
                check.initial_pause = Some(pause);
                self.due.set(key, Some(now.monotonic));
            }
        }
    }

    pub fn note_pause(&mut self, has_ended: bool, now: Now) {
        self.pause_ends = now.monotonic + if has_ended { Duration::ZERO } else { PAUSE_TIME };
    }

    /// Whether the check has failed while a task was paused. That holds for all apps, since a check may need a database.
    pub fn has_failed_in_pause(&self, probed: &ProbeResult) -> bool {
        let check = || self.scheduled.get(&(probed.instance.clone(), probed.index));
        matches!(probed.result, Some(Err(_)))
            && check().is_some_and(|check| check.started < self.pause_ends)
    }

    /// Sends the checks of an instance that go to the host `old` to `new` instead.
    pub fn change_host(&mut self, id: &InstanceId, old: &str, new: &str) {
        let checks = self.scheduled.range_mut((id.clone(), 0)..=(id.clone(), usize::MAX));
        for (_, check) in checks.filter(|(_, check)| check.probe.host == old) {
            new.clone_into(&mut check.probe.host);
        }
    }

    /// Stops the checks of an instance that is being killed. Its results remain.
    pub fn stop(&mut self, id: &InstanceId) {
        let keys = self.scheduled.range((id.clone(), 0)..=(id.clone(), usize::MAX));
        let keys: Vec<Key> = keys.map(|(key, _)| key.clone()).collect();
        for key in keys {
            self.scheduled.remove(&key);
            self.due.set(&key, None);
        }
    }

    /// Removes the results of an instance.
    pub fn forget(&mut self, app: &AppId, id: &InstanceId) {
        self.stop(id);
        if let Some(results) = self.results.get_mut(app) {
            results.remove(id);
            if results.is_empty() {
                self.results.remove(app);
            }
        }
    }

    pub fn results_of(&self, instance: &Instance) -> Option<&Vec<CheckResult>> {
        self.results.get(&instance.app)?.get(&instance.id).map(|results| &**results)
    }

    /// Whether all checks of a running instance pass. An instance without checks is healthy.
    pub fn is_healthy(&self, instance: &Instance) -> bool {
        let healthy = |check: &CheckResult| check.alive == Some(true);
        self.results_of(instance).is_none_or(|checks| checks.iter().all(healthy))
    }

    /// Whether a check has a result. Failures in the grace period are none.
    pub fn has_result(&self, instance: &Instance, index: usize) -> bool {
        self.results_of(instance)
            .and_then(|all| all.get(index))
            .is_some_and(|it| it.alive.is_some())
    }

    pub fn results(&self) -> &SharedMap<AppId, Results> {
        &self.results
    }

    /// When the next check is due. Returns `None` if no check is scheduled, or while the maximum
    /// number of checks is running.
    pub fn next(&self) -> Option<Duration> {
        self.due.next().filter(|_| self.running < MAX_RUNNING)
    }

    /// The checks to run now. [`Health::record`] must be called with each result.
    pub fn take_due(&mut self, now: Now) -> Vec<Probe> {
        let mut probes = Vec::new();
        while self.running < MAX_RUNNING
            && let Some((_, key)) = self.due.take_due(now.monotonic)
        {
            let Some(scheduled) = self.scheduled.get_mut(&key) else { continue };
            scheduled.started = now.monotonic;
            self.running += 1;
            probes.push(scheduled.probe.clone());
        }
        probes
    }

    /// Records the result of a check. Returns `None` if the instance is not checked any more, or
    /// if a recheck has changed nothing. Failures count only while the scheduler `has_contact` with the agent.
    pub fn record(
        &mut self,
        probed: &ProbeResult,
        has_contact: impl FnOnce(&AppId) -> bool,
        now: Now,
    ) -> Option<(AppId, Change)> {
        self.running = self.running.saturating_sub(1);
        let key = (probed.instance.clone(), probed.index);
        let scheduled = self.scheduled.get_mut(&key)?;
        let is_recheck = scheduled.regular.is_some();
        let has_contact = has_contact(&scheduled.app);
        let change = match &probed.result {
            Some(result) => scheduled.record(result, has_contact, now.monotonic),
            None => Change { changed: false, must_kill: false },
        };
        let interval = scheduled.interval;
        let is_initial =
            scheduled.tracker.healthy().is_none() && now.monotonic < scheduled.grace_ends;
        let age = scheduled.started.saturating_sub(scheduled.grace_begins);
        let pause = if is_initial { interval.min(INITIAL_INTERVAL).min(age) } else { interval };
        let due =
            scheduled.started.saturating_add(pause).max(now.monotonic.saturating_add(MIN_PAUSE));
        let hurried = scheduled.initial_pause.filter(|_| is_initial);
        let due = hurried.map_or(due, |pause| now.monotonic + pause);
        let due = scheduled.regular.unwrap_or(due);
        let recheck = scheduled.tracker.next_recheck(scheduled.started, now.monotonic, due);
        scheduled.regular = recheck.map(|_| due);
        let (app, healthy) = (scheduled.app.clone(), scheduled.tracker.healthy());
        let failures = scheduled.tracker.consecutive_failures();
        self.due.set(&key, recheck.or(Some(due)));
        if is_recheck && !change.changed {
            return None;
        }
        if let Some(result) = &probed.result {
            let results = self.results.get_mut(&app)?.get_mut(&probed.instance)?;
            let check_result = Arc::make_mut(results).get_mut(probed.index)?;
            match healthy {
                Some(healthy) => {
                    check_result.update(healthy, result.as_ref().err(), failures, now.wall)
                }
                // Failures in the grace period are no results, as in Marathon.
                None => check_result.early_failure = result.clone().err(),
            }
        }
        Some((app, change))
    }

    /// Records the health that the executor reports: for the check with the `index`, or else for all
    /// checks that it runs. Returns whether the health has changed.
    pub fn report(
        &mut self,
        instance: &Instance,
        index: Option<usize>,
        alive: bool,
        cause: &str,
        now: Now,
    ) -> bool {
        let is_new = |at: usize, check: &CheckResult| {
            check.is_run_by_executor
                && index.is_none_or(|it| it == at)
                && check.alive != Some(alive)
        };
        let mut checks = self.results_of(instance).into_iter().flatten().enumerate();
        if !checks.any(|(at, check)| is_new(at, check)) {
            return false;
        }
        let results = self.results.get_mut(&instance.app);
        let Some(checks) = results.and_then(|all| all.get_mut(&instance.id)) else { return false };
        let checks = Arc::make_mut(checks).iter_mut().enumerate();
        for (_, check) in checks.filter(|(at, check)| is_new(*at, check)) {
            let cause = cause.to_owned();
            check.update(alive, (!alive).then_some(&cause), u32::from(!alive), now.wall);
        }
        true
    }
}

impl CheckResult {
    fn update(&mut self, alive: bool, cause: Option<&String>, failures: u32, at: Timestamp) {
        self.alive = Some(alive);
        self.consecutive_failures = failures;
        if let Some(cause) = cause {
            self.last_failure = Some(at);
            self.last_failure_cause = Some(cause.clone());
        } else {
            self.first_success.get_or_insert(at);
            self.last_success = Some(at);
        }
    }
}

fn timing(check: &HealthCheck) -> Timing {
    let seconds = |seconds: u32| Duration::from_secs(u64::from(seconds));
    Timing {
        // As in Marathon, `delaySeconds` is for checks that the executor runs.
        delay: Duration::ZERO,
        grace: seconds(check.grace_period_seconds),
        interval: seconds(check.interval_seconds),
        timeout: seconds(check.timeout_seconds),
        max_failures: check.max_consecutive_failures,
    }
}

fn target(check: &HealthCheck, app: &AppDefinition, instance: &Instance) -> (String, Option<u16>) {
    let index = check.port.is_none().then(|| usize::from(check.port_index.unwrap_or(0)));
    let (host, port) = address_of(app, instance, index);
    (host, check.port.or(port))
}

/// Where the port with this index is: on the instance's host, or at the task's own address if there
/// is no host port.
pub(super) fn address_of(
    app: &AppDefinition,
    instance: &Instance,
    port_index: Option<usize>,
) -> (String, Option<u16>) {
    let ports = app.assigned_ports(instance);
    let assigned = port_index.and_then(|index| ports.get(index));
    let task_address = instance.task_addresses.first();
    let task_address = task_address.filter(|_| assigned.is_some_and(|port| port.host.is_none()));
    let host = task_address.or(instance.address.as_ref()).unwrap_or(&instance.host);
    (host.clone(), assigned.and_then(|port| port.client_port()))
}
