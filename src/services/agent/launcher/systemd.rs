use super::{Bind, ExecutorCommand, LaunchError, LaunchSettings, Launcher};
use crate::container::SLICE;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::OnceCell;

/// Time limit for starting a unit.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// Memory for the executor itself in addition to the task's, as in Mesos.
const OVERHEAD_MIB: f64 = 32.0;
/// Time for the executor to record the exit, in addition to the task's grace period.
const STOP_MARGIN: Duration = Duration::from_secs(10);

/// Maximum number of processes and threads of a task, so that a fork bomb does not exhaust the
/// host's pids.
const TASKS_MAX: u32 = 4096;

/// Properties with the first version of systemd that has them; older versions refuse them. Without `Type=exec`, an
/// executor that cannot be started is noticed later. Versions without `OOMPolicy` always continue.
const NEWER_PROPERTIES: [(&str, u32); 2] = [("Type=exec", 240), ("OOMPolicy=continue", 243)];

/// Starts each executor as a transient service, outside of the agent's own unit.
#[derive(Debug)]
pub struct SystemdLauncher {
    command: ExecutorCommand,
    /// The folders that are hidden from tasks.
    hidden: Vec<PathBuf>,
    /// The version of systemd, read at the first launch.
    version: OnceCell<u32>,
}

impl SystemdLauncher {
    /// Tasks see nothing in the folders `hidden`, except for their own files.
    pub fn new(command: ExecutorCommand, hidden: Vec<PathBuf>) -> Self {
        Self { command, hidden, version: OnceCell::new() }
    }

    /// The command line for systemd-run.
    pub fn arguments(&self, settings: &LaunchSettings) -> Vec<OsString> {
        let mut arguments: Vec<OsString> = ["--quiet", "--no-ask-password", "--collect"]
            .map(OsString::from)
            .into_iter()
            .chain([format!("--unit={}", unit_name(&settings.short_name)).into()])
            .chain([format!("--slice={SLICE}").into()])
            .chain([format!("--description=mesoform task {}", settings.short_name).into()])
            .collect();
        let mounts =
            confinement(settings, &self.hidden).into_iter().chain(settings.binds.iter().map(bind));
        for property in properties(settings).into_iter().filter(|p| self.supports(p)).chain(mounts)
        {
            arguments.extend(["-p".into(), property.into()]);
        }
        arguments.extend(["--".into(), self.command.program.clone().into_os_string()]);
        arguments.extend(self.command.arguments.iter().map(OsString::from));
        arguments.extend(["--dir".into(), settings.dir.clone().into_os_string()]);
        arguments
    }

    fn supports(&self, property: &str) -> bool {
        let version = self.version.get().unwrap_or(&u32::MAX);
        !NEWER_PROPERTIES.iter().any(|(newer, since)| *newer == property && version < since)
    }

    async fn start(&self, settings: &LaunchSettings) -> Result<(), LaunchError> {
        // After a failure, this launch uses all properties, and the next one asks again.
        let _ = self.version.get_or_try_init(|| async { systemd_version().await.ok_or(()) }).await;
        run("systemd-run", self.arguments(settings)).await
    }
}

async fn run(program: &'static str, arguments: Vec<OsString>) -> Result<(), LaunchError> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .env_remove("NOTIFY_SOCKET")
        .kill_on_drop(true);
    let run = tokio::time::timeout(START_TIMEOUT, command.output()).await;
    let output = run.map_err(|_| LaunchError::TimeOut { limit: START_TIMEOUT })?;
    let output = output.map_err(|source| LaunchError::Spawn { program: program.into(), source })?;
    if output.status.success() {
        return Ok(());
    }
    let message = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    Err(LaunchError::Systemd { program, status: output.status, message })
}

impl Launcher for SystemdLauncher {
    fn launch<'a>(
        &'a self,
        settings: &'a LaunchSettings,
    ) -> BoxFuture<'a, Result<(), LaunchError>> {
        self.start(settings).boxed()
    }

    fn resize<'a>(
        &'a self,
        short_name: &'a str,
        cpus: f64,
        mem: f64,
    ) -> BoxFuture<'a, Result<(), LaunchError>> {
        let (unit, weight) = (unit_name(short_name), format!("CPUWeight={}", cpu_weight(cpus)));
        let arguments =
            ["set-property", "--runtime", &unit, &weight, &memory_max(mem)].map(OsString::from);
        run("systemctl", arguments.into()).boxed()
    }
}

/// The agent's own unit may not write below `/proc/sys`.
pub async fn write_kernel_setting(path: &str, value: &str) -> Result<(), LaunchError> {
    let script = format!("echo {value} >{path}");
    run(
        "systemd-run",
        ["--quiet", "--wait", "--collect", "/bin/sh", "-c", &script].map(OsString::from).into(),
    )
    .await
}

/// Waits until the executors have ended their tasks. systemd limits the time for each.
pub async fn stop_all_tasks() {
    let mut command = Command::new("systemctl");
    command.args(["stop", "mesoform-task-*.service"]).stdin(Stdio::null()).kill_on_drop(true);
    let _ = command.output().await;
}

/// Gives a container in the slice of the tasks the same weight as a command. Engines convert their `cpu-shares` by
/// other formulas, which also differ between versions.
pub async fn set_container_weight(pid: i32, cpus: f64) {
    let groups = tokio::fs::read_to_string(format!("/proc/{pid}/cgroup")).await.unwrap_or_default();
    let mut path =
        groups.lines().filter_map(|line| line.strip_prefix("0::")).flat_map(|it| it.split('/'));
    let scope = path.find(|name| *name == SLICE).and_then(|_| path.next());
    let Some(scope) = scope.filter(|name| name.ends_with(".scope") && cpus > 0.0) else { return };
    let mut command = Command::new("systemctl");
    command.args(["set-property", "--runtime", scope, &format!("CPUWeight={}", cpu_weight(cpus))]);
    command.stdin(Stdio::null()).env_remove("NOTIFY_SOCKET").kill_on_drop(true);
    // This fails if the container has ended.
    let _ = tokio::time::timeout(START_TIMEOUT, command.output()).await;
}

fn memory_max(mem: f64) -> String {
    format!("MemoryMax={}", ((mem + OVERHEAD_MIB) * 1024.0 * 1024.0) as u64)
}

/// One core corresponds to systemd's default weight of 100.
fn cpu_weight(cpus: f64) -> u64 {
    (cpus * 100.0).round().clamp(1.0, 10_000.0) as u64
}

async fn systemd_version() -> Option<u32> {
    let mut command = Command::new("systemd-run");
    command.arg("--version").stdin(Stdio::null()).env_remove("NOTIFY_SOCKET").kill_on_drop(true);
    let output = tokio::time::timeout(START_TIMEOUT, command.output()).await.ok()?.ok()?;
    parse_version(&String::from_utf8_lossy(&output.stdout))
}

/// Parses `systemd 239 (239-82.el8)`.
fn parse_version(text: &str) -> Option<u32> {
    text.strip_prefix("systemd ")?.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

/// The name of a task's unit, without `.service`. `short_name`: see `TaskKey::short_name`.
pub fn unit_name(short_name: &str) -> String {
    format!("mesoform-task-{short_name}")
}

fn properties(settings: &LaunchSettings) -> Vec<String> {
    let stop = settings.grace + STOP_MARGIN;
    let mut properties = vec![
        "Type=exec".to_owned(),
        // Only the executor gets SIGTERM, and passes it on to the task. Remaining processes are
        // killed with the unit.
        "KillMode=mixed".to_owned(),
        format!("TimeoutStopSec={}ms", stop.as_millis()),
        "Delegate=yes".to_owned(),
        format!("Environment={}={}", super::NO_HUGE_PAGES.0, super::NO_HUGE_PAGES.1),
        // Keep the unit running after an OOM kill of the task, so that the executor can report it.
        "OOMPolicy=continue".to_owned(),
        format!("TasksMax={TASKS_MAX}"),
        // Disable RLIMIT_NPROC: it counts all processes of a user, and most tasks run as the same
        // user.
        "LimitNPROC=infinity".to_owned(),
        // systemd's soft limit of 1,024 is too low for servers. The hard limit is its default.
        "LimitNOFILE=65536:524288".to_owned(),
    ];
    if settings.needs_engine {
        // On a shutdown, containers must end before their engine.
        properties.push("After=docker.service podman.service".to_owned());
    }
    if settings.mem > 0.0 {
        properties.push(memory_max(settings.mem));
        properties.extend(settings.forbids_swap.then(|| "MemorySwapMax=0".to_owned()));
    }
    if settings.cpus > 0.0 {
        properties.push(format!("CPUWeight={}", cpu_weight(settings.cpus)));
    }
    if let Some(cores) = settings.cpu_limit {
        properties.push(format!("CPUQuota={}%", (cores * 100.0).ceil().max(1.0) as u64));
    }
    properties
}

/// The property for a bind mount. systemd creates a missing target.
fn bind(bind: &Bind) -> String {
    let kind = if bind.read_only { "BindReadOnlyPaths" } else { "BindPaths" };
    format!("{kind}={}:{}", quote(&bind.source), quote(&bind.target))
}

/// Escapes characters with a special meaning in lists of paths: spaces, quotes and colons.
fn quote(path: &Path) -> String {
    let text = path.display().to_string();
    let mut quoted = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            ' ' | '\\' | ':' | '"' | '\'' => quoted.extend(['\\', c]),
            c => quoted.push(c),
        }
    }
    quoted
}

/// The properties that mount an empty tmpfs over each hidden folder, and bind the task's own folder. That way, files
/// that are added later are hidden, too.
/// This protects the files from unprivileged tasks and from mistakes, but not from tasks that run
/// as root, which could enter other namespaces. Tasks share the host's /tmp, as in Mesos without a
/// container image.
/// systemd needs about 15 ms for these mounts, so only units that must hide files get them.
fn confinement(settings: &LaunchSettings, hidden: &[PathBuf]) -> Vec<String> {
    if !settings.hides_agent_files {
        return Vec::new();
    }
    let mut properties: Vec<String> =
        hidden.iter().map(|dir| format!("TemporaryFileSystem={}:ro", quote(dir))).collect();
    if hidden.iter().any(|dir| settings.dir.starts_with(dir)) {
        properties.push(format!("BindPaths={}", quote(&settings.dir)));
    }
    properties
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn systemd_run_gets_all_settings() {
        let command = ExecutorCommand {
            program: PathBuf::from("/opt/mesoform/versions/abc/mesoform"),
            arguments: vec!["executor".into()],
        };
        let hidden = ["/etc/mesoform", "/var/lib/mesoform"].map(PathBuf::from).to_vec();
        let launcher = SystemdLauncher::new(command, hidden);
        let mut settings = LaunchSettings {
            short_name: "0123456789abcdef".into(),
            dir: PathBuf::from("/var/lib/mesoform/agent/tasks/0123456789abcdef"),
            cpus: 0.5,
            cpu_limit: Some(1.5),
            mem: 96.0,
            forbids_swap: false,
            grace: Duration::from_secs(3),
            binds: vec![
                Bind { source: "/srv/a b".into(), target: "/data".into(), read_only: true },
                Bind { source: "/srv/c".into(), target: "/c".into(), read_only: false },
            ],
            needs_engine: true,
            hides_agent_files: true,
        };
        let lines: Vec<String> = launcher
            .arguments(&settings)
            .iter()
            .map(|a| a.to_string_lossy().into_owned())
            .collect();
        insta::assert_snapshot!(lines.join("\n"), @r"
        --quiet
        --no-ask-password
        --collect
        --unit=mesoform-task-0123456789abcdef
        --slice=mesoform-tasks.slice
        --description=mesoform task 0123456789abcdef
        -p
        Type=exec
        -p
        KillMode=mixed
        -p
        TimeoutStopSec=13000ms
        -p
        Delegate=yes
        -p
        Environment=MIMALLOC_ALLOW_THP=0
        -p
        OOMPolicy=continue
        -p
        TasksMax=4096
        -p
        LimitNPROC=infinity
        -p
        LimitNOFILE=65536:524288
        -p
        After=docker.service podman.service
        -p
        MemoryMax=134217728
        -p
        CPUWeight=50
        -p
        CPUQuota=150%
        -p
        TemporaryFileSystem=/etc/mesoform:ro
        -p
        TemporaryFileSystem=/var/lib/mesoform:ro
        -p
        BindPaths=/var/lib/mesoform/agent/tasks/0123456789abcdef
        -p
        BindReadOnlyPaths=/srv/a\ b:/data
        -p
        BindPaths=/srv/c:/c
        --
        /opt/mesoform/versions/abc/mesoform
        executor
        --dir
        /var/lib/mesoform/agent/tasks/0123456789abcdef
        ");
        (settings.hides_agent_files, settings.binds) = (false, Vec::new());
        assert!(confinement(&settings, &launcher.hidden).is_empty(), "the unit needs no namespace");

        let all = launcher.arguments(&settings);
        launcher.version.set(parse_version("systemd 239 (239-82.el8)\n+PAM").unwrap()).unwrap();
        let old = launcher.arguments(&settings);
        let omitted: Vec<_> = all.iter().filter(|argument| !old.contains(argument)).collect();
        assert_eq!(omitted, ["Type=exec", "OOMPolicy=continue"]);
    }

    #[test]
    fn only_requested_and_valid_limits_are_set() {
        let mut settings = LaunchSettings {
            short_name: String::new(),
            dir: PathBuf::new(),
            cpus: 0.0,
            cpu_limit: None,
            mem: 0.0,
            forbids_swap: false,
            grace: Duration::ZERO,
            binds: Vec::new(),
            needs_engine: false,
            hides_agent_files: true,
        };
        assert!(!properties(&settings).iter().any(|p| p.contains("Memory") || p.contains("CPU")));
        settings.cpus = 0.001;
        assert!(properties(&settings).contains(&"CPUWeight=1".to_owned()));
        settings.cpus = 1000.0;
        assert!(properties(&settings).contains(&"CPUWeight=10000".to_owned()));
    }
}
