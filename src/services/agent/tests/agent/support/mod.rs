//! Helpers for tests with real executors.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stderr,
    reason = "tests print, and fail by panicking"
)]

pub mod cluster;
pub mod engine;

use mesoform_agent::executor::protocol::{ExecutorMessage, ExecutorRequest};
use mesoform_agent::executor::{Exit, Outcome, Program, TaskFile, short_path};
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub const TEST_TIMEOUT: Duration = Duration::from_secs(90);

/// The executor program: an example that cargo builds with the tests.
pub fn executor_program() -> PathBuf {
    let test = std::env::current_exe().unwrap();
    let build = test.ancestors().find(|folder| folder.ends_with("build")).unwrap();
    build.with_file_name("examples").join("agent")
}

/// Polls until `done` returns a value.
pub fn eventually<T>(what: &str, mut done: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TEST_TIMEOUT;
    loop {
        if let Some(found) = done() {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out after {TEST_TIMEOUT:?}: {what}");
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// The running processes whose parent is the process `parent`.
pub fn children_of(parent: i32) -> Vec<i32> {
    let entries = std::fs::read_dir("/proc").unwrap().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    pids.filter(|pid| parent_of(*pid) == Some(parent) && is_alive(*pid)).collect()
}

/// The parent is the second field after the process's name, see proc(5).
pub fn parent_of(pid: i32) -> Option<i32> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

pub fn is_alive(pid: i32) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with(['Z', 'X']))
}

/// A task's folder and its executor.
pub struct Task {
    pub dir: tempfile::TempDir,
    pub file: TaskFile,
    executor: Option<Child>,
}

impl Task {
    pub fn shell(line: &str) -> Self {
        Self::new(Program::Shell(line.into()))
    }

    pub fn argv(arguments: &[&str]) -> Self {
        let arguments: Vec<String> = arguments.iter().map(|a| (*a).to_owned()).collect();
        Self::new(Program::Argv { path: arguments[0].clone(), arguments })
    }

    fn new(program: Program) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let sandbox = dir.path().join("sandbox");
        std::fs::create_dir(&sandbox).unwrap();
        let environment = BTreeMap::from([
            ("PATH".to_owned(), std::env::var("PATH").unwrap()),
            ("MESOS_SANDBOX".to_owned(), sandbox.display().to_string()),
        ]);
        let socket = dir.path().join("x.sock");
        let file = TaskFile {
            format: 1,
            task: "t".into(),
            program,
            environment,
            sandbox,
            socket,
            user: None,
            grace_ms: 200,
            log_bytes: 100_000,
            uris: Vec::new(),
            fetch_cache: None,
            proxies: Default::default(),
            health_check: None,
            check: None,
            volumes: None,
            network: None,
            container: None,
        };
        Self { dir, file, executor: None }
    }

    pub fn start(self) -> Self {
        self.start_with(|_| {})
    }

    pub fn start_with(mut self, configure: impl FnOnce(&mut Command)) -> Self {
        let json = serde_json::to_vec(&self.file).unwrap();
        std::fs::write(TaskFile::path(self.dir.path()), json).unwrap();
        let mut command = Command::new(executor_program());
        command.arg("executor").arg("--dir").arg(self.dir.path()).stdin(Stdio::null());
        configure(&mut command);
        self.executor = Some(command.spawn().unwrap());
        self
    }

    pub fn connect(&self) -> ExecutorClient {
        eventually("the executor listens", || ExecutorClient::connect(&self.file.socket))
    }

    pub fn executor_pid(&self) -> i32 {
        i32::try_from(self.executor.as_ref().unwrap().id()).unwrap()
    }

    /// Waits until the executor has ended.
    pub fn wait_for_executor(&mut self) -> std::process::ExitStatus {
        let mut executor = self.executor.take().unwrap();
        eventually("the executor ends", || executor.try_wait().unwrap())
    }

    /// Waits until the executor has ended, and returns the task's exit.
    pub fn wait_for_exit(&mut self) -> Exit {
        let status = self.wait_for_executor();
        assert!(status.success(), "{status}");
        serde_json::from_slice(&std::fs::read(Exit::path(self.dir.path())).unwrap()).unwrap()
    }

    pub fn wait_for_outcome(&mut self) -> Outcome {
        self.wait_for_exit().outcome
    }

    /// The content of a file in the sandbox.
    pub fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.file.sandbox.join(name)).unwrap_or_default()
    }

    /// Waits for a complete line in a file of the sandbox.
    pub fn wait_for_line(&self, name: &str) -> String {
        eventually(name, || {
            self.read(name)
                .lines()
                .next()
                .map(str::to_owned)
                .filter(|_| self.read(name).contains('\n'))
        })
    }

    /// Waits for a file in the sandbox that contains a pid.
    pub fn wait_for_pid(&self, name: &str) -> i32 {
        self.wait_for_line(name).trim().parse().unwrap()
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        let Some(mut executor) = self.executor.take() else { return };
        let _ = executor.kill();
        let _ = executor.wait();
        mesoform_agent::executor::tree::kill_processes_of_sandbox(&self.file.sandbox);
    }
}

/// A client of an executor's socket, in place of the agent.
pub struct ExecutorClient {
    lines: BufReader<UnixStream>,
}

impl ExecutorClient {
    fn connect(socket: &Path) -> Option<Self> {
        let stream = UnixStream::connect(&short_path(socket).ok()?.path).ok()?;
        stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
        Some(Self { lines: BufReader::new(stream) })
    }

    pub fn next_message(&mut self) -> ExecutorMessage {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap_or_else(|e| panic!("{e}: {line:?}"))
    }

    /// Receives the message that the task runs, and returns its pid.
    pub fn wait_until_running(&mut self) -> i32 {
        let ExecutorMessage::Running { pid, .. } = self.next_message() else {
            panic!("not running")
        };
        pid
    }

    pub fn send_request(&mut self, request: ExecutorRequest) {
        let line = serde_json::to_string(&request).unwrap() + "\n";
        self.lines.get_mut().write_all(line.as_bytes()).unwrap();
    }
}
