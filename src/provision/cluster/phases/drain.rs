//! Drains hosts for maintenance: the scheduler starts replacements of their instances on other
//! hosts, then stops the old ones.

use super::{connect, host_reports, volumes, voter};
use crate::report::{ForeignTasks, foreign_tasks};
use crate::run::{Run, RunError, RunSummary};
use crate::{HostPaths, HostSpec, RunEvent, RunObserver, Service};
use async_recursion::async_recursion as boxed;
use mesoform_api::drain::{AffectedApp, BlockedApp, Drain, DrainEffect};
use mesoform_mesos::Resources;
use mesoform_transport::Exit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Interval at which the scheduler is asked whether instances are left.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Interval at which an unchanged number of instances is reported again, with the current reasons.
/// Reasons are not compared, since some contain a countdown to the next launch.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// How long the start of a drain waits for a scheduler that restarts.
const START_TIMEOUT: Duration = Duration::from_secs(15);

/// The scheduler's response about a drained host.
#[derive(Debug, Deserialize)]
struct DrainStatus {
    #[serde(flatten)]
    drain: Drain,
    /// The reservations on the host. `mesoform drained` adds them when a drain begins.
    #[serde(default)]
    reserved: Resources,
    /// Only in the answer to `mesoform drained check`.
    #[serde(default)]
    apps: Vec<AffectedApp>,
}

/// What a drain would do to the instances of an app on one host.
#[derive(Debug, Serialize)]
pub struct DrainedApp {
    pub host: String,
    pub app: String,
    pub instances: usize,
    pub effect: DrainEffect,
    /// Whether the app would be left without a running instance.
    pub goes_down: bool,
}

/// Tasks of other frameworks, by the names of their hosts.
pub type RemainingTasks = BTreeMap<String, Vec<ForeignTasks>>;

/// A host's name in the inventory, and the host name that its agent reports.
pub(super) type AgentHost = (String, String);

/// Lets the scheduler move all instances from `hosts` to other hosts, and waits until that is done.
/// No new instance is placed on `hosts` until [`undrain`]. Also returns the tasks of other frameworks
/// on these hosts, which keep running.
///
/// # Errors
/// No scheduler can be reached, or some instances are still on the hosts at the deadline. These
/// instances keep running until they can be replaced.
#[boxed(?Send)]
pub async fn drain(
    run: &mut Run,
    hosts: &[String],
) -> Result<(RunSummary, RemainingTasks), RunError> {
    let hosts = find_agents(run, hosts)?;
    // The masters report the tasks of other frameworks.
    connect_to(run, &[Service::Scheduler, Service::Master]).await?;
    run.phase("drain", "Replace the instances on these hosts", async |run: &mut Run| {
        move_instances(run, &hosts).await
    })
    .await?;
    let reports = host_reports::query_all(run).await;
    let remaining = hosts.iter().map(|(name, host)| (name.clone(), foreign_tasks(&reports, host)));
    let remaining = remaining.filter(|(_, tasks)| !tasks.is_empty()).collect();
    Ok((run.summary.clone(), remaining))
}

/// What [`drain`] would do.
///
/// # Errors
/// No scheduler can be reached, or it is too old.
#[boxed(?Send)]
pub async fn preview_drain(run: &mut Run, hosts: &[String]) -> Result<Vec<DrainedApp>, RunError> {
    let hosts = find_agents(run, hosts)?;
    connect_to(run, &[Service::Scheduler]).await?;
    let is_drained = |host: &String| hosts.iter().any(|(_, hostname)| hostname == host);
    let mut apps = Vec::new();
    for (name, hostname) in &hosts {
        let status = run_drained_command(run, "check", hostname).await.map_err(|error| {
            error.with_suffix("; if the cluster has an earlier version, run `mesoform up`")
        })?;
        apps.extend(status.apps.into_iter().map(|app| {
            let has_all = !app.running_on.is_empty() && app.running_on.iter().all(is_drained);
            let AffectedApp { app, instances, effect, .. } = app;
            let goes_down = has_all && effect != DrainEffect::Moves;
            DrainedApp { host: name.clone(), app, instances, effect, goes_down }
        }));
    }
    Ok(apps)
}

/// Same as [`drain`], for a run that is connected to the hosts of the schedulers.
pub(super) async fn move_instances(run: &Run, hosts: &[AgentHost]) -> Result<(), RunError> {
    for (name, hostname) in hosts {
        let deadline = Instant::now() + START_TIMEOUT.min(run.options.deadline);
        let mut start = async || run_drained_command(run, "drain", hostname).await;
        let status = wait_for_scheduler(name, deadline, &*run.observer, &mut start).await?;
        for volume in status.reserved.volumes() {
            let fate = if volumes::is_set_aside(volume, &status.reserved) {
                "is an old copy, which no instance uses"
            } else {
                "stays here, and its instance waits for this host"
            };
            let message = format!("{name}: {} {fate}", volumes::describe(volume));
            run.observer.on_event(RunEvent::Notice { message });
        }
    }
    let deadline = Instant::now() + run.options.deadline;
    for (name, hostname) in hosts {
        let query = async || run_drained_command(run, "show", hostname).await;
        wait_until_empty(name, deadline, &*run.observer, query).await?;
    }
    Ok(())
}

/// Lets instances run on `hosts` again. The hosts may have been removed from the inventory since they
/// were drained.
///
/// # Errors
/// No scheduler can be reached, or a host is neither an agent nor drained.
#[boxed(?Send)]
pub async fn undrain(run: &mut Run, hosts: &[String]) -> Result<RunSummary, RunError> {
    connect_to(run, &[Service::Scheduler]).await?;
    run.describe_interruptions_as("undrain", async |run: &mut Run| {
        undrain_connected(run, hosts).await
    })
    .await?;
    Ok(run.summary.clone())
}

async fn undrain_connected(run: &Run, hosts: &[String]) -> Result<(), RunError> {
    let mut agents = Vec::new();
    for name in hosts {
        let host = find_host(run, name);
        let hostname = host.map_or(name, |host| &host.hostname).clone();
        if host.is_none_or(|host| !host.runs(Service::Agent)) {
            // The name may be a typo, and `mesoform drained undrain` accepts any name. So check the
            // name with `mesoform drained show`, which fails if the host is not drained.
            run_drained_command(run, "show", &hostname).await?;
        }
        agents.push((name.clone(), hostname));
    }
    allow_instances(run, &agents).await
}

/// Same as [`undrain`], for a run that is connected to the hosts of the schedulers.
pub(super) async fn allow_instances(run: &Run, hosts: &[AgentHost]) -> Result<(), RunError> {
    for (_, hostname) in hosts {
        run_drained_command(run, "undrain", hostname).await?;
    }
    Ok(())
}

/// The agents with these names.
fn find_agents(run: &Run, hosts: &[String]) -> Result<Vec<AgentHost>, RunError> {
    let find_agent = |name: &String| {
        find_host(run, name)
            .filter(|host| host.runs(Service::Agent))
            .map(|host| (host.name.clone(), host.hostname.clone()))
            .ok_or_else(|| RunError::Refused(format!("{name} is not an agent of this cluster")))
    };
    hosts.iter().map(find_agent).collect()
}

fn find_host<'r>(run: &'r Run, name: &str) -> Option<&'r HostSpec> {
    run.spec.hosts.iter().find(|host| host.name == name || host.hostname == name)
}

/// Connects only to the hosts with one of these services.
async fn connect_to(run: &mut Run, services: &[Service]) -> Result<(), RunError> {
    run.hosts.retain(|host| services.iter().any(|service| host.spec.runs(*service)));
    run.phase("connect", "Connect to the schedulers", async |run: &mut Run| {
        connect::inspect(run).await;
        Ok(())
    })
    .await
}

/// Waits until no instance is left on the host `name`, and reports the progress. `query` asks the
/// scheduler.
async fn wait_until_empty(
    name: &str,
    deadline: Instant,
    observer: &dyn RunObserver,
    mut query: impl AsyncFnMut() -> Result<DrainStatus, RunError>,
) -> Result<(), RunError> {
    let report = |text| observer.on_event(RunEvent::Host { host: name.to_owned(), text });
    // The numbers of instances and of waiting apps in the last progress message.
    let mut reported = (0, 0);
    let mut next_report = Instant::now();
    loop {
        let drained = wait_for_scheduler(name, deadline, observer, &mut query).await?;
        if drained.drain.instances.is_empty() {
            report("no instance runs on this host".to_owned());
            return Ok(());
        }
        if Instant::now() >= deadline {
            return Err(RunError::Failed(drained.failure(name)));
        }
        let counts = (drained.drain.instances.len(), drained.drain.waiting.len());
        if reported != counts || Instant::now() >= next_report {
            report(drained.progress());
            (reported, next_report) = (counts, Instant::now() + REPORT_INTERVAL);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Repeats `request` about the host `name` while no scheduler answers it.
async fn wait_for_scheduler(
    name: &str,
    deadline: Instant,
    observer: &dyn RunObserver,
    request: &mut impl AsyncFnMut() -> Result<DrainStatus, RunError>,
) -> Result<DrainStatus, RunError> {
    let mut notice = Some("waiting for a scheduler".to_owned());
    loop {
        match request().await {
            // The one refusal of a working scheduler: another command has undrained the host.
            Err(RunError::Failed(cause))
                if !cause.contains("is not drained") && Instant::now() < deadline => {}
            result => return result,
        }
        if let Some(text) = notice.take() {
            observer.on_event(RunEvent::Host { host: name.to_owned(), text });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

impl DrainStatus {
    /// The number of remaining instances, and why one of them cannot be replaced yet.
    fn progress(&self) -> String {
        let left = match self.drain.instances.len() {
            1 => "1 instance left".to_owned(),
            number => format!("{number} instances left"),
        };
        match self.drain.waiting.first() {
            Some(waiting) => format!("{left}; {}", describe(waiting)),
            None => left,
        }
    }

    /// The error message for a drain that timed out.
    fn failure(&self, name: &str) -> String {
        let remaining = self.drain.instances.join(", ");
        let reasons: Vec<String> = self.drain.waiting.iter().map(describe).collect();
        let reason = match &reasons[..] {
            [] => String::new(),
            reasons => format!(" ({})", reasons.join("; ")),
        };
        format!(
            "{name}: these instances are still running: {remaining}{reason}; they are replaced as soon \
             as that is possible; `mesoform undrain {name}` lets them stay"
        )
    }
}

fn describe(BlockedApp { app, reason }: &BlockedApp) -> String {
    format!("{app}: {reason}")
}

/// Runs `mesoform drained` on the host of a scheduler, which forwards the request to the leading
/// scheduler.
async fn run_drained_command(
    run: &Run,
    action: &str,
    hostname: &str,
) -> Result<DrainStatus, RunError> {
    let program = HostPaths::system().bin.join("mesoform");
    let quoted = shlex::try_quote(hostname)
        .map_err(|_| RunError::Refused(format!("{hostname:?} is not a valid host name")))?;
    let command = format!("{} drained {action} -- {quoted}", program.display());
    let mut last_error =
        RunError::Unreachable("no host with a scheduler can be reached".to_owned());
    let schedulers = run.hosts.iter().filter(|host| host.spec.runs(Service::Scheduler));
    for host in schedulers.filter(|host| host.failure.is_none()) {
        let answer = host.connection()?.exec_as_root(&command, b"").await;
        let output = match answer {
            Ok(output) => output,
            Err(error) => {
                last_error = RunError::from(error).on_host(&host.spec.name);
                continue;
            }
        };
        match output.exit {
            Exit::Code(0) => {
                return serde_json::from_slice(&output.stdout)
                    .map_err(|e| RunError::Failed(format!("{}: {e}", host.spec.name)));
            }
            exit => {
                let reason = voter::failure_message(&exit, &output.stderr);
                last_error = RunError::Failed(reason).on_host(&host.spec.name);
            }
        }
    }
    Err(last_error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Mutex;

    const STUCK: &str =
        r#"{"instances":["web.1"],"waiting":[{"app":"/web","reason":"no agent fits"}]}"#;

    #[derive(Default)]
    struct RecordedProgress(Mutex<Vec<String>>);

    impl RunObserver for RecordedProgress {
        fn on_event(&self, event: RunEvent) {
            let RunEvent::Host { host, text } = event else { return };
            self.0.lock().unwrap().push(format!("{host}: {text}"));
        }
    }

    /// Drains a host while the fake scheduler reports one of `states` per second. Returns the result
    /// and the progress messages.
    async fn drain_host(states: &[&str]) -> (Result<(), RunError>, Vec<String>) {
        let observer = RecordedProgress::default();
        let deadline = Instant::now() + Duration::from_secs(25);
        let mut states = states.iter();
        let query = async || {
            let state = *states.next().unwrap();
            serde_json::from_str::<DrainStatus>(state).map_err(|_| RunError::Failed(state.into()))
        };
        let result = wait_until_empty("h1", deadline, &observer, query).await;
        (result, observer.0.into_inner().unwrap())
    }

    #[tokio::test(start_paused = true)]
    async fn progress_shows_remaining_instances() {
        let two = r#"{"instances":["web.1","web.2"],"waiting":[]}"#;
        let (result, progress) = drain_host(&[two, two, STUCK, r#"{"instances":[]}"#]).await;
        assert_eq!(result, Ok(()));
        let expected = [
            "h1: 2 instances left",
            "h1: 1 instance left; /web: no agent fits",
            "h1: no instance runs on this host",
        ];
        assert_eq!(progress, expected);
    }

    #[tokio::test(start_paused = true)]
    async fn a_drain_waits_for_a_scheduler_that_restarts() {
        let (result, progress) = drain_host(&[STUCK, "no answer", "no answer", "{}"]).await;
        assert_eq!((result, progress[1].as_str()), (Ok(()), "h1: waiting for a scheduler"));
        assert!(drain_host(&["no answer"; 30]).await.0.is_err());
        assert!(drain_host(&["h1 is not drained"]).await.0.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn instances_that_cannot_move_are_listed_at_the_deadline() {
        let (result, progress) = drain_host(&[STUCK; 30]).await;
        assert_eq!(progress, ["h1: 1 instance left; /web: no agent fits"; 3]);
        insta::assert_snapshot!(result.unwrap_err().to_string(), @"h1: these instances are still running: web.1 (/web: no agent fits); they are replaced as soon as that is possible; `mesoform undrain h1` lets them stay");
    }
}
