//! Tests with real processes.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test, with helpers outside of test functions"
)]

use mesoform_supervise::{
    Handle, SuperviseError, Supervisor, SupervisorEvent as Event, SupervisorLock, Unit, UnitExit,
};
use std::io::{BufRead, BufReader, Read};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::PathBuf;
use std::pin::pin;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The program that all units run. It executes its arguments, which `test-unit/main.rs` defines.
const UNIT_PROGRAM: &str = env!("CARGO_BIN_EXE_mesoform-test-unit");
const TEST_TIMEOUT: Duration = Duration::from_secs(90);

/// A folder with units whose behaviour the test sets.
struct UnitSet {
    folder: TempDir,
    units: Vec<Unit>,
}

struct RunningSet {
    folder: TempDir,
    handle: Handle,
    events: mpsc::Receiver<Event>,
}

impl UnitSet {
    fn new() -> Self {
        Self { folder: tempfile::tempdir().unwrap(), units: Vec::new() }
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Adds a unit that runs `UNIT_PROGRAM` with the arguments in `script`.
    fn unit(mut self, name: &str, needs: &[&str], script: &[&str]) -> Self {
        let command =
            std::iter::once(UNIT_PROGRAM).chain(script.iter().copied()).map(Into::into).collect();
        let mut unit = Unit::new(name, command, self.folder.path().join(format!("{name}.log")));
        unit.needs = needs.iter().map(|need| (*need).to_owned()).collect();
        self.units.push(unit);
        self
    }

    fn start(self) -> RunningSet {
        let (sender, events) = mpsc::channel(256);
        let lock = SupervisorLock::take(self.folder.path()).unwrap();
        let handle = Supervisor::start(lock, self.units, sender).unwrap();
        RunningSet { folder: self.folder, handle, events }
    }
}

impl RunningSet {
    async fn wait_until_ready(&self) -> Result<(), SuperviseError> {
        timeout(TEST_TIMEOUT, self.handle.wait_until_ready()).await.unwrap()
    }

    async fn stop(&self, grace: Duration) {
        timeout(TEST_TIMEOUT, self.handle.stop(grace)).await.unwrap().unwrap();
    }

    /// The next event that `select` accepts.
    async fn next_event<T>(&mut self, select: impl Fn(Event) -> Option<T>) -> T {
        let next = async {
            loop {
                if let Some(found) = select(self.events.recv().await.unwrap()) {
                    return found;
                }
            }
        };
        timeout(TEST_TIMEOUT, next).await.unwrap()
    }

    fn log(&self, unit: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(format!("{unit}.log"))).unwrap()
    }
}

fn stopped(event: Event) -> Option<(String, Option<UnitExit>)> {
    match event {
        Event::Stopped { unit, exit } => Some((unit, exit)),
        _ => None,
    }
}

fn started(event: Event) -> Option<(String, i32)> {
    match event {
        Event::Starting { unit, pid } => Some((unit, pid)),
        _ => None,
    }
}

#[tokio::test]
async fn units_start_and_stop_in_dependency_order() {
    let set = UnitSet::new();
    let (touch, expect) =
        (format!("touch={}", set.path("up")), format!("expect-file={}", set.path("up")));
    let mut running = set
        .unit("agent", &["master"], &[&expect, "say=hello", "ready"])
        .unit("quorum", &[], &["status=elects", "ready"])
        .unit("master", &["quorum"], &[&touch, "ready"])
        .start();
    running.wait_until_ready().await.unwrap();
    let status = |event| match event {
        Event::Status { unit, text } => Some((unit, text)),
        _ => None,
    };
    assert_eq!(running.next_event(status).await, ("quorum".to_owned(), "elects".to_owned()));
    running.stop(TEST_TIMEOUT).await;
    let mut order = Vec::new();
    for _ in 0..3 {
        let (unit, exit) = running.next_event(stopped).await;
        assert_eq!(exit, Some(UnitExit::Signal(15)), "{unit}");
        order.push(unit);
    }
    assert_eq!(order, ["agent", "master", "quorum"]);
    assert_eq!(running.log("agent"), "hello\n");
    assert!(running.wait_until_ready().await.is_ok(), "the result of the start stays the same");
}

#[tokio::test]
async fn failed_unit_reports_log_tail() {
    let running = UnitSet::new()
        .unit("quorum", &[], &["say=port 2379 is in use", "exit=3"])
        .unit("master", &["quorum"], &["ready"])
        .start();
    let error = running.wait_until_ready().await.unwrap_err().to_string();
    assert!(error.starts_with("quorum exited with code 3 before it was ready"), "{error}");
    assert!(error.ends_with("\n  port 2379 is in use"), "{error}");
    running.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn missing_program_is_reported() {
    let mut set = UnitSet::new().unit("missing", &[], &[]);
    set.units[0].command = vec!["/no/such/program".into()];
    let running = set.start();
    let error = running.wait_until_ready().await.unwrap_err().to_string();
    assert!(error.starts_with("missing could not be started: No such file"), "{error}");
    running.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn failed_unit_is_restarted() {
    let mut running = UnitSet::new().unit("master", &[], &["ready"]).start();
    running.wait_until_ready().await.unwrap();
    let (_, pid) = running.next_event(started).await;
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::SIGKILL).unwrap();
    let exit = |event| match event {
        Event::Ended { exit, restart_in, .. } => Some((exit, restart_in)),
        _ => None,
    };
    assert_eq!(running.next_event(exit).await, (UnitExit::Signal(9), Duration::from_millis(100)));
    assert_ne!(running.next_event(started).await.1, pid);
    running.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn restart_waits_for_ready() {
    let mut running = UnitSet::new()
        .unit("quorum", &[], &["ready"])
        .unit("master", &["quorum"], &["ready"])
        .start();
    running.wait_until_ready().await.unwrap();
    let (quorum, first) = running.next_event(started).await;
    let (master, _) = running.next_event(started).await;
    assert_eq!((quorum.as_str(), master.as_str()), ("quorum", "master"));
    timeout(TEST_TIMEOUT, running.handle.restart("quorum")).await.unwrap().unwrap();
    let (unit, second) = running.next_event(started).await;
    assert_eq!(unit, "quorum");
    assert_ne!(first, second);
    let unknown = running.handle.restart("qorum").await.unwrap_err().to_string();
    assert_eq!(unknown, "there is no unit 'qorum'; the units are: quorum, master");
    running.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn unit_that_ignores_sigterm_is_killed() {
    let mut running =
        UnitSet::new().unit("ignores-sigterm", &[], &["ignore-term", "ready"]).start();
    running.wait_until_ready().await.unwrap();
    running.stop(Duration::from_millis(50)).await;
    assert_eq!(
        running.next_event(stopped).await,
        ("ignores-sigterm".to_owned(), Some(UnitExit::Signal(9)))
    );
}

/// Accepts the connection of a unit: its name, and a stream that ends with the process.
fn accept(listener: &UnixListener) -> (String, BufReader<UnixStream>) {
    let (stream, _) = listener.accept().unwrap();
    stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
    let mut stream = BufReader::new(stream);
    let mut line = String::new();
    stream.read_line(&mut line).unwrap();
    (line.split(' ').next().unwrap().to_owned(), stream)
}

fn assert_ended(mut stream: BufReader<UnixStream>) {
    assert_eq!(stream.read(&mut [0; 1]).unwrap(), 0, "the process still runs");
}

#[tokio::test]
async fn child_processes_end_with_the_supervisor() {
    let set = UnitSet::new();
    let path = set.path("listener");
    let listener = UnixListener::bind(&path).unwrap();
    let running = set.unit("agent", &[], &[&format!("orphan={path},orphan"), "ready"]).start();
    running.wait_until_ready().await.unwrap();
    let (name, orphan) = tokio::task::spawn_blocking(move || accept(&listener)).await.unwrap();
    assert_eq!(name, "orphan");
    running.stop(TEST_TIMEOUT).await;
    assert_ended(orphan);
}

#[tokio::test]
async fn dropped_handle_kills_units() {
    let set = UnitSet::new();
    let path = set.path("listener");
    let listener = UnixListener::bind(&path).unwrap();
    let running =
        set.unit("a", &[], &["ignore-term", &format!("connect={path},a"), "ready"]).start();
    running.wait_until_ready().await.unwrap();
    let (_, stream) = tokio::task::spawn_blocking(move || accept(&listener)).await.unwrap();
    let RunningSet { folder: _folder, handle, mut events } = running;
    drop(handle);
    tokio::task::spawn_blocking(move || assert_ended(stream)).await.unwrap();
    // The channel closes when the supervisor has ended.
    timeout(TEST_TIMEOUT, async { while events.recv().await.is_some() {} }).await.unwrap();
}

#[test]
fn killed_supervisor_leaves_no_processes() {
    let folder = tempfile::tempdir().unwrap();
    let listener = UnixListener::bind(folder.path().join("listener")).unwrap();
    let mut supervisor = Command::new(UNIT_PROGRAM)
        .arg(format!("supervise={}", folder.path().display()))
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let streams: Vec<_> = (0..3).map(|_| accept(&listener)).collect();
    let mut line = String::new();
    BufReader::new(supervisor.stdout.take().unwrap()).read_line(&mut line).unwrap();
    assert_eq!(line, "ready\n");
    supervisor.kill().unwrap();
    supervisor.wait().unwrap();
    let mut names: Vec<_> = streams.iter().map(|(name, _)| name.clone()).collect();
    names.sort();
    assert_eq!(names, ["first", "orphan", "second"]);
    streams.into_iter().for_each(|(_, stream)| assert_ended(stream));
    // The folder can be used again.
    SupervisorLock::take(folder.path()).unwrap();
}

#[test]
fn folder_is_locked_by_one_supervisor() {
    let folder = tempfile::tempdir().unwrap();
    let lock = SupervisorLock::take(folder.path()).unwrap();
    let error = SupervisorLock::take(folder.path()).unwrap_err();
    let own_pid = i32::try_from(std::process::id()).unwrap();
    assert!(matches!(&error, SuperviseError::Running { pid: Some(pid), .. } if *pid == own_pid));
    assert!(
        error.to_string().contains(&format!("already in use by the process {own_pid}")),
        "{error}"
    );
    drop(lock);
    SupervisorLock::take(folder.path()).unwrap();
}

/// A waker that tries to lock a folder, and reports whether it could.
struct LockOnWake {
    folder: PathBuf,
    results: mpsc::UnboundedSender<bool>,
}

impl Wake for LockOnWake {
    fn wake(self: Arc<Self>) {
        let _ = self.results.send(SupervisorLock::take(&self.folder).is_ok());
    }
}

/// The waker runs while the supervisor sends its reply, which is the earliest time at which a caller can continue.
#[tokio::test]
async fn lock_is_released_before_stop_returns() {
    let running = UnitSet::new().unit("a", &[], &["ready"]).start();
    running.wait_until_ready().await.unwrap();
    let (results, mut receiver) = mpsc::unbounded_channel();
    let folder = running.folder.path().to_owned();
    let waker = Waker::from(Arc::new(LockOnWake { folder, results }));
    let mut stop = pin!(running.handle.stop(TEST_TIMEOUT));
    assert!(stop.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    assert_eq!(timeout(TEST_TIMEOUT, receiver.recv()).await.unwrap(), Some(true));
}

/// Socket paths have a length limit, but data folders may have long paths.
#[tokio::test]
async fn long_socket_paths_work() {
    let set = UnitSet::new();
    let long_path: PathBuf = set.folder.path().join("d".repeat(120));
    let (sender, _events) = mpsc::channel(16);
    let set = set.unit("a", &[], &["ready"]);
    let handle =
        Supervisor::start(SupervisorLock::take(&long_path).unwrap(), set.units, sender).unwrap();
    timeout(TEST_TIMEOUT, handle.wait_until_ready()).await.unwrap().unwrap();
    timeout(TEST_TIMEOUT, handle.stop(TEST_TIMEOUT)).await.unwrap().unwrap();
}

#[tokio::test]
async fn invalid_graphs_are_refused() {
    let set = UnitSet::new().unit("a", &["b"], &[]).unit("b", &["a"], &[]);
    let (sender, _events) = mpsc::channel(16);
    let lock = SupervisorLock::take(set.folder.path()).unwrap();
    let error = Supervisor::start(lock, set.units, sender).unwrap_err().to_string();
    assert!(error.contains("a > b > a"), "{error}");
}
