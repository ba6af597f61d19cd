//! Health checks that the executor runs, as in Mesos' `HealthCheck`.

use super::events::{CheckError, Event, EventSender, Execute, Failure, Health, Started};
use super::{FailureReason, pause_mark};
use mesoform_health::{Probe, Timing, Tracker};
use mesoform_mesos::{CommandInfo, HealthCheck, HealthCheckType, HttpCheck};
use nix::sched::{CloneFlags, setns};
use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout};

// Mesos' defaults, in seconds.
const DEFAULT_DELAY: f64 = 15.0;
const DEFAULT_INTERVAL: f64 = 10.0;
const DEFAULT_TIMEOUT: f64 = 20.0;
const DEFAULT_GRACE: f64 = 10.0;
/// Mesos' default number of consecutive failures after which the task is killed.
const DEFAULT_MAX_FAILURES: u32 = 3;
/// Durations are capped at a year. Some frameworks express "never" with a value that would overflow the clock.
const MAX_SECONDS: f64 = 365.0 * 24.0 * 3600.0;

/// A check that cannot be run for this long is a problem. An upgrade of the engine takes less.
const MAX_UNCHECKED: Duration = Duration::from_secs(90);

/// A valid health check.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Check {
    Command { command: Vec<String>, environment: Vec<(String, String)> },
    Http { tls: bool, port: u16, path: String, ipv6: bool, host: Option<String> },
    Tcp { port: u16, ipv6: bool },
}

/// What a check has found.
pub(super) enum Finding {
    ExitCode(i32),
    /// See [`Probe::final_status`].
    Status(Option<u16>),
}

/// Why `check` is invalid; `None` if it is valid.
pub fn invalid_reason(check: &HealthCheck) -> Option<String> {
    Check::parse(check).err()
}

/// Runs the health check of a task, and reports its results.
pub async fn run(check: HealthCheck, task: Started, folder: PathBuf, events: EventSender) {
    let start = Instant::now();
    // The agent rejects invalid checks.
    let Ok(parsed) = Check::parse(&check) else { return };
    let mut tracker = Tracker::new(timing(&check), Duration::ZERO);
    let early = check.early_checks_from_seconds.and_then(|it| Duration::try_from_secs_f64(it).ok());
    let early_probe = |tracker: &Tracker| tracker.next_early_probe(early?, start.elapsed());
    let mut recheck = early_probe(&tracker);
    let mut unchecked_since = None;
    loop {
        sleep_until(start + recheck.unwrap_or(tracker.next_probe())).await;
        let (began, wall_time) = (start.elapsed(), SystemTime::now());
        let mut result = parsed.run(&task, tracker.timeout(), &events).await;
        if matches!(result, Err(CheckError::Failed(_)) | Ok(Finding::ExitCode(1..)))
            && pause_mark::was_paused_since(&folder, wall_time)
        {
            result = Err(CheckError::NotRun("the task was paused for a backup".to_owned()));
        }
        let result = match result {
            Ok(Finding::ExitCode(0)) => Ok(()),
            Ok(Finding::ExitCode(status)) => Err(format!("exited with status {status}")),
            Ok(Finding::Status(status)) => Probe::judge(status),
            Err(CheckError::Failed(cause)) => Err(cause),
            Err(CheckError::NotRun(cause)) => {
                if start.elapsed() >= *unchecked_since.get_or_insert(began) + MAX_UNCHECKED {
                    events.send(Event::Unchecked(Some(cause))).await;
                }
                if recheck.take().is_none() {
                    tracker.schedule_next(start.elapsed());
                }
                continue;
            }
        };
        if unchecked_since.take().is_some() {
            events.send(Event::Unchecked(None)).await;
        }
        let change = match recheck {
            Some(_) => tracker.record_uncounted(&result, start.elapsed()),
            None => tracker.record(&result, start.elapsed()),
        };
        recheck = tracker.next_recheck(began, start.elapsed(), tracker.next_probe());
        recheck = recheck.or_else(|| early_probe(&tracker));
        let message = match &result {
            Ok(()) => "the health check succeeded".to_owned(),
            Err(cause) => format!("the health check failed: {cause}"),
        };
        if change.changed {
            let healthy = result.is_ok();
            if healthy {
                events.send(Event::Unfit(None)).await;
            }
            events.send(Event::Health(Health { healthy, message: message.clone() })).await;
        }
        if change.must_kill {
            let failures = tracker.consecutive_failures();
            let message = format!("unhealthy: {message} ({failures} in a row)");
            let failure = Failure { reason: FailureReason::Unhealthy, message };
            events.send(Event::Unfit(Some(failure))).await;
        }
    }
}

pub(super) fn timing(check: &HealthCheck) -> Timing {
    let seconds = |value: Option<f64>, default| {
        let seconds = value.unwrap_or(default).min(MAX_SECONDS);
        Duration::try_from_secs_f64(seconds).unwrap_or_default()
    };
    Timing {
        delay: seconds(check.delay_seconds, DEFAULT_DELAY),
        grace: seconds(check.grace_period_seconds, DEFAULT_GRACE),
        interval: seconds(check.interval_seconds, DEFAULT_INTERVAL),
        timeout: seconds(check.timeout_seconds, DEFAULT_TIMEOUT),
        max_failures: check.consecutive_failures.unwrap_or(DEFAULT_MAX_FAILURES),
    }
}

impl Check {
    /// Parses a health check. The error is a message for users.
    pub(super) fn parse(check: &HealthCheck) -> Result<Self, String> {
        match (check.kind, &check.command, &check.http, &check.tcp) {
            (Some(HealthCheckType::Command), Some(command), _, _) => Self::parse_command(command),
            (Some(HealthCheckType::Http), _, Some(http), _) => Self::parse_http(http),
            (Some(HealthCheckType::Tcp), _, _, Some(tcp)) => {
                Ok(Self::Tcp { port: port(tcp.port)?, ipv6: is_ipv6(tcp.protocol.as_deref()) })
            }
            (None | Some(HealthCheckType::Unknown), ..) => {
                Err("the health check has no type: COMMAND, HTTP or TCP".to_owned())
            }
            _ => Err("the health check has no settings for its type".to_owned()),
        }
    }

    fn parse_command(command: &CommandInfo) -> Result<Self, String> {
        let value = command.value.as_ref().filter(|value| !value.is_empty());
        let command_line = if command.is_shell() {
            value.map(|line| vec!["/bin/sh".to_owned(), "-c".to_owned(), line.clone()])
        } else {
            // The first argument is the program's name (argv[0]).
            let program = value.or_else(|| command.arguments.first());
            let arguments = command.arguments.iter().skip(1);
            program
                .filter(|program| !program.is_empty())
                .map(|program| std::iter::once(program).chain(arguments).cloned().collect())
        };
        let command_line = command_line.ok_or("the command of the health check is empty")?;
        let variables = command.environment.iter().flat_map(|e| &e.variables);
        let environment =
            variables.map(|v| (v.name.clone(), v.value.clone().unwrap_or_default())).collect();
        Ok(Self::Command { command: command_line, environment })
    }

    fn parse_http(http: &HttpCheck) -> Result<Self, String> {
        let tls = match http.scheme.as_deref().unwrap_or("http") {
            "http" => false,
            "https" => true,
            other => {
                return Err(format!(
                    "the scheme of the health check is {other:?}, not http or https"
                ));
            }
        };
        let path = http.path.clone().unwrap_or_default();
        let ipv6 = is_ipv6(http.protocol.as_deref());
        Ok(Self::Http {
            tls,
            port: port(http.port)?,
            path,
            ipv6,
            host: http.host().map(str::to_owned),
        })
    }

    /// The loopback address for the check, and the task's own address (`None` if it uses the host's network).
    fn addresses(&self, task: &Started) -> (IpAddr, Option<IpAddr>) {
        let ipv6 = matches!(self, Self::Http { ipv6: true, .. } | Self::Tcp { ipv6: true, .. });
        let loopback = if ipv6 { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() };
        let same_family = task.addresses.iter().find(|address| address.is_ipv6() == ipv6);
        (loopback, same_family.or(task.addresses.first()).copied())
    }

    /// Runs the check once.
    pub(super) async fn run(
        &self,
        task: &Started,
        limit: Duration,
        events: &EventSender,
    ) -> Result<Finding, CheckError> {
        let probe = |ip: IpAddr| match self.clone() {
            Self::Http { tls, port, path, host, .. } => {
                let host = host.unwrap_or_else(|| ip.to_string());
                let address = SocketAddr::new(ip, port);
                Some(Probe::Http { tls, address, host, path, ignore_1xx: false })
            }
            Self::Tcp { port, .. } => Some(Probe::Tcp { address: SocketAddr::new(ip, port) }),
            Self::Command { .. } => None,
        };
        let (loopback, own_address) = self.addresses(task);
        // Only a command has no probe.
        let Some(loopback_probe) = probe(loopback) else {
            return self.execute(limit, events).await.map(Finding::ExitCode);
        };
        let status = match own_address.and_then(probe) {
            None => loopback_probe.final_status(limit).await,
            // As in Mesos, the probe runs in the task's network namespace, since an app may listen only on loopback.
            Some(own_probe) => match run_in_namespace(task.pid, loopback_probe, limit).await {
                Some(result) => result,
                // Only root can enter the namespace, so fall back to the task's own address.
                None => own_probe.final_status(limit).await,
            },
        };
        status.map(Finding::Status).map_err(|cause| match Probe::can_run() {
            true => CheckError::Failed(cause),
            false => CheckError::NotRun(cause),
        })
    }

    /// Runs the command of the check in the task's environment.
    async fn execute(&self, limit: Duration, events: &EventSender) -> Result<i32, CheckError> {
        let Self::Command { command, environment } = self.clone() else { return Ok(0) };
        let (reply, mut answer) = oneshot::channel();
        events.send(Event::Execute(Execute { command, environment, limit, reply })).await;
        // Only the runtime knows when the command has really started.
        let mut wait = limit;
        loop {
            match timeout(wait, &mut answer).await {
                Ok(result) => {
                    return result.map_err(|_| CheckError::NotRun("the task ended".into()))?;
                }
                Err(_) => events.send(Event::CommandTimedOut).await,
            }
            wait = Duration::from_millis(100);
        }
    }
}

fn is_ipv6(protocol: Option<&str>) -> bool {
    protocol == Some("IPv6")
}

fn port(port: u32) -> Result<u16, String> {
    let valid = u16::try_from(port).ok().filter(|port| *port > 0);
    valid.ok_or_else(|| format!("the port of the health check is {port}, not 1 to 65535"))
}

/// Runs a probe in the network namespace of the process `pid`. Returns `None` if the namespace cannot be entered.
async fn run_in_namespace(
    pid: i32,
    probe: Probe,
    limit: Duration,
) -> Option<Result<Option<u16>, String>> {
    let network = File::open(format!("/proc/{pid}/ns/net")).ok().filter(|_| pid > 0)?;
    let (sender, receiver) = oneshot::channel();
    // Only the new thread enters the namespace, and that thread exits after the probe.
    let thread = move || {
        let entered = setns(&network, CloneFlags::CLONE_NEWNET).is_ok();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        if let (true, Ok(runtime)) = (entered, runtime) {
            let _ = sender.send(runtime.block_on(probe.final_status(limit)));
        }
    };
    std::thread::Builder::new().name("probe".into()).spawn(thread).ok()?;
    receiver.await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_mesos::TcpCheck;

    fn command(command: CommandInfo) -> HealthCheck {
        let kind = Some(HealthCheckType::Command);
        HealthCheck { kind, command: Some(command), ..HealthCheck::default() }
    }

    fn http(scheme: &str, port: u32) -> HealthCheck {
        let check = HttpCheck { scheme: Some(scheme.into()), port, ..HttpCheck::default() };
        let kind = Some(HealthCheckType::Http);
        HealthCheck { kind, http: Some(check), ..HealthCheck::default() }
    }

    #[test]
    fn defaults_are_those_of_mesos() {
        let seconds = Duration::from_secs;
        let timing =
            timing(&HealthCheck { interval_seconds: Some(-1.0), ..HealthCheck::default() });
        assert_eq!(
            timing,
            Timing {
                delay: seconds(15),
                grace: seconds(10),
                interval: Duration::ZERO,
                timeout: seconds(20),
                max_failures: 3
            }
        );
    }

    #[test]
    fn very_long_times_are_limited_to_a_year() {
        for seconds in [1e19, f64::MAX] {
            let check = HealthCheck { delay_seconds: Some(seconds), ..HealthCheck::default() };
            assert_eq!(timing(&check).delay, Duration::from_secs(365 * 24 * 3600), "{seconds}");
        }
    }

    #[test]
    fn commands_are_read_as_mesos_reads_them() {
        let line = |check: &HealthCheck| match Check::parse(check) {
            Ok(Check::Command { command, .. }) => command.join("|"),
            other => panic!("{other:?}"),
        };
        assert_eq!(line(&command(CommandInfo::shell("curl x"))), "/bin/sh|-c|curl x");
        let arguments = vec!["curl".into(), "x".into()];
        let plain = CommandInfo { shell: Some(false), arguments, ..CommandInfo::default() };
        assert_eq!(line(&command(plain.clone())), "curl|x");
        let named = CommandInfo { value: Some("/bin/curl".into()), ..plain.clone() };
        assert_eq!(line(&command(named)), "/bin/curl|x");
        let arguments = vec!["test".into(), "-n".into(), String::new()];
        assert_eq!(line(&command(CommandInfo { arguments, ..plain })), "test|-n|");
    }

    #[test]
    fn the_protocol_decides_the_address() {
        let ip = |text: &str| text.parse::<IpAddr>().unwrap();
        let task = |own: &[&str]| {
            let addresses = own.iter().map(|text| ip(text)).collect();
            Started { pid: 0, addresses }
        };
        let (both, only_ipv4) = (["10.0.0.2", "fd00::2"], ["10.0.0.2"]);
        for (protocol, own, local, expected) in [
            (None, &both[..], "127.0.0.1", Some("10.0.0.2")),
            (Some("IPv6"), &both, "::1", Some("fd00::2")),
            (Some("IPv6"), &only_ipv4, "::1", Some("10.0.0.2")),
            (Some("IPv6"), &[], "::1", None),
        ] {
            let mut check = http("http", 80);
            check.http.as_mut().unwrap().protocol = protocol.map(str::to_owned);
            let addresses = Check::parse(&check).unwrap().addresses(&task(own));
            assert_eq!(addresses, (ip(local), expected.map(ip)), "{protocol:?} {own:?}");
        }
    }

    #[test]
    fn invalid_checks_are_rejected_with_a_reason() {
        let kind = Some(HealthCheckType::Tcp);
        let tcp = HealthCheck { kind, tcp: Some(TcpCheck::default()), ..HealthCheck::default() };
        let without_program = CommandInfo {
            shell: Some(false),
            arguments: vec![String::new(), "x".into()],
            ..CommandInfo::default()
        };
        let reasons = [
            HealthCheck::default(),
            HealthCheck { kind, ..HealthCheck::default() },
            tcp,
            http("https", 70_000),
            http("ftp", 80),
            command(CommandInfo::shell("")),
            command(CommandInfo { shell: Some(false), ..CommandInfo::default() }),
            command(without_program),
            http("https", 443),
        ]
        .map(|check| invalid_reason(&check).unwrap_or_default());
        assert_eq!(
            reasons,
            [
                "the health check has no type: COMMAND, HTTP or TCP",
                "the health check has no settings for its type",
                "the port of the health check is 0, not 1 to 65535",
                "the port of the health check is 70000, not 1 to 65535",
                "the scheme of the health check is \"ftp\", not http or https",
                "the command of the health check is empty",
                "the command of the health check is empty",
                "the command of the health check is empty",
                "",
            ]
        );
    }
}
