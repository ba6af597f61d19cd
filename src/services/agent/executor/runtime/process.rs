//! Runs tasks as plain processes.

use super::volumes::mount_volumes;
use super::{Runtime, StartResult, sandbox_files, shared_network};
use crate::container::ManagedFolder;
use crate::executor::account::Account;
use crate::executor::background::Background;
use crate::executor::events::{CheckError, Execute, Spawn, Spawned, Started};
use crate::executor::output::{Output, TaskEnds};
use crate::executor::{Outcome, Program, TaskFile, etc_files, reap_one, tree};
use mesoform_streams::exec;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, SigmaskHow, Signal, kill, killpg};
use nix::sys::stat::Mode;
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::{Pid, getpgid};
use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// Time limit for killed processes to end. After that, the exit is recorded even if some remain.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs a task as a child of the executor.
pub struct Process {
    task: Arc<TaskFile>,
    /// The main process, while it runs.
    pid: Option<Pid>,
    /// How the main process has ended.
    outcome: Option<Outcome>,
    /// Between SIGTERM and SIGKILL, the task ends with its last process and not with its main
    /// process, which may be a shell that does not wait for its children.
    is_in_grace_period: bool,
    /// Additional commands, such as health checks, and when they have started.
    commands: BTreeMap<Pid, (Execute, Instant)>,
    pipes: Option<TaskEnds>,
    /// The commands of sessions, and the channels for their outcomes.
    sessions: BTreeMap<Pid, oneshot::Sender<Outcome>>,
}

impl Process {
    pub fn new(task: Arc<TaskFile>) -> Self {
        Self {
            task,
            pid: None,
            pipes: None,
            outcome: None,
            is_in_grace_period: false,
            commands: BTreeMap::new(),
            sessions: BTreeMap::new(),
        }
    }
}

impl Runtime for Process {
    fn start(&mut self, background: &mut Background) -> Result<StartResult, String> {
        let (pipes, outputs) = prepare(&self.task)?;
        self.pipes = Some(pipes);
        Ok(StartResult { outputs, started: self.restart(background, None)? })
    }

    fn restart(
        &mut self,
        _: &mut Background,
        _: Option<IpAddr>,
    ) -> Result<Option<Started>, String> {
        let (stdout, stderr) = self.pipes.as_ref().ok_or("the task was not prepared")?.copies()?;
        let mut command = command(&self.task.program);
        configure_command(&mut command, &self.task, account(&self.task)?);
        let child =
            command.stdout(stdout).stderr(stderr).spawn().map_err(|e| explain(&e, &self.task))?;
        let pid = child.id().cast_signed();
        (self.pid, self.is_in_grace_period) = (Some(Pid::from_raw(pid)), false);
        Ok(Some(Started { pid, addresses: Vec::new() }))
    }

    /// Also sends SIGCONT, since a stopped process does not handle SIGTERM until it continues.
    fn terminate(&mut self) {
        let Some(main) = self.pid else { return };
        self.is_in_grace_period = true;
        // A signal to the group also reaches processes that are just being forked. No process may
        // get the signal twice: some programs then skip their clean-up.
        let descendants = tree::descendants_of(Pid::this().as_raw()).into_iter().map(Pid::from_raw);
        let others: Vec<Pid> = descendants.filter(|pid| getpgid(Some(*pid)) != Ok(main)).collect();
        for signal in [Signal::SIGTERM, Signal::SIGCONT] {
            let _ = killpg(main, signal);
            for pid in &others {
                let _ = kill(*pid, signal);
            }
        }
    }

    fn kill(&mut self) {
        self.is_in_grace_period = false;
        tree::kill_descendants();
    }

    /// Processes may fork while they are killed, so this repeats until no descendant is left.
    fn clean_up(&mut self) {
        let deadline = Instant::now() + KILL_TIMEOUT;
        while tree::kill_descendants() > 0 && Instant::now() < deadline {
            while reap_one().is_some() {}
            std::thread::yield_now();
        }
        self.commands.clear();
        self.sessions.clear();
    }

    fn child_ended(&mut self, pid: Pid, outcome: Outcome) {
        if let Some((execute, _)) = self.commands.remove(&pid) {
            let _ = execute.reply.send(match outcome {
                Outcome::Code(code) => Ok(code),
                other => Err(CheckError::Failed(other.describe())),
            });
        }
        if let Some(session) = self.sessions.remove(&pid) {
            let _ = session.send(outcome);
        }
        if self.pid == Some(pid) {
            (self.pid, self.outcome) = (None, Some(outcome));
        }
    }

    fn take_outcome(&mut self) -> Option<Outcome> {
        self.outcome.take_if(|_| !self.is_in_grace_period || !has_children())
    }

    fn execute(&mut self, execute: Execute) {
        match spawn_for_task(&self.task, &execute) {
            Ok(pid) => drop(self.commands.insert(pid, (execute, Instant::now()))),
            Err(error) => drop(execute.reply.send(Err(error))),
        }
    }

    fn spawn(&mut self, spawn: Spawn) {
        if self.pid.is_none() {
            return;
        }
        let spawned = spawn_for_session(&self.task, spawn.command, spawn.stdio).map(|pid| {
            let (sender, outcome) = oneshot::channel();
            self.sessions.insert(pid, sender);
            Spawned { pid, outcome }
        });
        let _ = spawn.reply.send(spawned);
    }

    fn kill_timed_out_commands(&mut self) {
        let all = std::mem::take(&mut self.commands).into_iter();
        let (late, running) = all.partition(|(_, (it, since))| since.elapsed() >= it.limit);
        self.commands = running;
        for (pid, (execute, _)) in late {
            let _ = killpg(pid, Signal::SIGKILL);
            let _ = execute.reply.send(Err(CheckError::timed_out(execute.limit)));
        }
    }
}

/// Whether any process of the task is left. The executor is the parent of orphaned ones.
fn has_children() -> bool {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    waitid(Id::All, flags) != Err(Errno::ECHILD)
}

/// Creates the task's logs and mounts.
fn prepare(task: &TaskFile) -> Result<(TaskEnds, Vec<Output>), String> {
    let account = account(task)?;
    let (stdout, to_stdout) = output(task, "stdout", account.as_ref())?;
    let (stderr, to_stderr) = output(task, "stderr", account.as_ref())?;
    change_owner(task, account.as_ref())?;
    let dir = mesoform_files::folder_of(&task.sandbox);
    if let Some(network) = &task.network {
        shared_network::enter(network, dir)?;
    }
    // Mount the volumes after the change of owners, so that this change does not affect the host's
    // files. New folders get the sandbox's new owner.
    if let Some(volumes) = &task.volumes {
        mount_volumes(volumes, &task.sandbox)?;
    }
    let mounts = task.volumes.iter().flat_map(|volumes| &volumes.mounts);
    let targets: Vec<&Path> = mounts.map(|mount| Path::new(&mount.target)).collect();
    etc_files::mount(dir, &targets)
        .map_err(|error| format!("the task's own files cannot be mounted in /etc: {error}"))?;
    Ok((TaskEnds([to_stdout, to_stderr]), vec![stdout, stderr]))
}

/// Starts a command with the task's environment, working directory and user. Its output is
/// discarded.
fn spawn_for_task(task: &TaskFile, execute: &Execute) -> Result<Pid, CheckError> {
    let (program, arguments) =
        execute.command.split_first().ok_or(CheckError::Failed("the command is empty".into()))?;
    let mut command = Command::new(program);
    configure_command(&mut command, task, account(task).map_err(CheckError::NotRun)?);
    command
        .args(arguments)
        .envs(execute.environment.iter().map(|(name, value)| (name, value)))
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    let child = command.spawn().map_err(|error| {
        let cause = format!("{program}: cannot be run: {error}");
        match error.raw_os_error() {
            Some(libc::EMFILE | libc::ENFILE | libc::ENOMEM | libc::EAGAIN) => {
                CheckError::NotRun(cause)
            }
            _ => CheckError::Failed(cause),
        }
    })?;
    Ok(Pid::from_raw(child.id().cast_signed()))
}

/// Starts a command like the task's main process, with `stdio` as its standard streams.
fn spawn_for_session(
    task: &TaskFile,
    exec::Command { arguments, terminal, overrides }: exec::Command,
    stdio: [OwnedFd; 3],
) -> io::Result<Pid> {
    let (program, arguments) = arguments.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let account = account(task).map_err(io::Error::other)?;
    if let Some(account) = &account {
        // Otherwise the command could not open /dev/stdout.
        for stream in &stdio {
            nix::unistd::fchown(stream, Some(account.uid), Some(account.gid))?;
        }
    }
    let mut command = Command::new(program);
    configure_command(&mut command, task, account);
    let [stdin, stdout, stderr] = stdio;
    command.args(arguments).stdin(stdin).stdout(stdout).stderr(stderr);
    if let Some(terminal) = terminal {
        command.env("TERM", terminal.name);
        // SAFETY: the closure only makes a system call. It runs after `setsid`, and makes standard
        // input the controlling terminal.
        unsafe {
            command.pre_exec(|| Ok(Errno::result(libc::ioctl(0, libc::TIOCSCTTY, 0)).map(drop)?))
        };
    }
    command.envs(overrides.variables);
    if let Some(folder) = overrides.workdir {
        let folder = std::ffi::CString::new(folder)?;
        // `current_dir` would enter the folder as root. The error must differ from that for a missing program.
        let enter = move || Ok(nix::unistd::chdir(folder.as_c_str()).map_err(|_| Errno::ENOTDIR)?);
        // SAFETY: the closure only makes a system call with a value that it owns. It runs after `setuid`.
        unsafe { command.pre_exec(enter) };
    }
    i32::try_from(command.spawn()?.id()).map(Pid::from_raw).map_err(io::Error::other)
}

/// The account of the task's user; `None`: the task runs as the executor's user.
fn account(task: &TaskFile) -> Result<Option<Account>, String> {
    task.user.as_deref().map_or(Ok(None), Account::find)
}

/// Sets the task's environment, working directory and user.
fn configure_command(command: &mut Command, task: &TaskFile, account: Option<Account>) {
    // The task's own variables take precedence.
    command
        .env_clear()
        .env("HOME", &task.sandbox)
        .envs(task.user.iter().map(|user| ("USER", user)));
    command.envs(&task.environment).current_dir(&task.sandbox).stdin(Stdio::null());
    // The executor runs without huge pages, which its children would inherit.
    let allow_huge_pages = || nix::sys::prctl::set_thp_disable(false).or(Ok(()));
    // SAFETY: the closure only makes a system call.
    unsafe { command.pre_exec(allow_huge_pages) };
    let executor = nix::unistd::getpid();
    // SAFETY: the closure only makes system calls with values that it owns.
    unsafe { command.pre_exec(move || prepare_child(executor, account.as_ref())) };
}

fn command(program: &Program) -> Command {
    match program {
        Program::Shell(line) => {
            let mut command = Command::new("/bin/sh");
            command.arg("-c").arg(line);
            command
        }
        Program::Argv { path, arguments } => {
            let mut command = Command::new(path);
            command.arg0(arguments.first().unwrap_or(path)).args(arguments.iter().skip(1));
            command
        }
    }
}

/// Creates a stream for output, and returns it with the task's end of the pipe.
fn output(
    task: &TaskFile,
    name: &str,
    account: Option<&Account>,
) -> Result<(Output, OwnedFd), String> {
    let path = task.sandbox.join(name);
    let created = Output::new(path.clone(), account, task.log_bytes);
    created.map_err(|e| format!("{}: cannot be created: {e}", path.display()))
}

/// Makes the task's user the owner of the sandbox, the folders in it, and the secrets. Fetched files already belong to
/// this user.
fn change_owner(task: &TaskFile, account: Option<&Account>) -> Result<(), String> {
    let Some(account) = account else { return Ok(()) };
    for volume in task.volumes.iter().flat_map(|volumes| ManagedFolder::of_task(&volumes.mounts)) {
        sandbox_files::change_owner_of_volume(&volume, account.uid, account.gid)
            .map_err(|e| format!("{}: cannot change the owner: {e}", volume.display()))?;
    }
    let with_subfolders = false;
    sandbox_files::change_owner(&task.sandbox, with_subfolders, account.uid, account.gid).map_err(
        |e| format!("{}: cannot change the owner of its files: {e}", task.sandbox.display()),
    )
}

/// Runs between fork and exec: the task gets a clean process state, and ends with its executor.
fn prepare_child(executor: Pid, account: Option<&Account>) -> io::Result<()> {
    nix::unistd::setsid()?;
    expose_to_oom_killer();
    nix::sys::stat::umask(Mode::from_bits_truncate(0o022));
    reset_signals()?;
    if let Some(account) = account {
        nix::unistd::setgroups(&account.groups)?;
        nix::unistd::setgid(account.gid)?;
        nix::unistd::setuid(account.uid)?;
        if !account.uid.is_root() {
            // Programs of the task cannot get more privileges, not even with setuid.
            nix::sys::prctl::set_no_new_privs()?;
        }
    }
    // Must follow `setuid`, which clears the parent-death signal.
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?;
    if nix::unistd::getppid() != executor {
        // The executor has died already. The error has no message, since memory must not be
        // allocated between fork and exec.
        return Err(io::Error::from_raw_os_error(nix::libc::ESRCH));
    }
    Ok(())
}

/// Resets `oom_score_adj`, so that the task does not inherit the executor's protection from the OOM killer.
fn expose_to_oom_killer() {
    let flags = OFlag::O_WRONLY | OFlag::O_CLOEXEC;
    if let Ok(score) = nix::fcntl::open(c"/proc/self/oom_score_adj", flags, Mode::empty()) {
        let _ = nix::unistd::write(&score, b"0");
    }
}

/// Gives all signals their default actions, and unblocks them.
fn reset_signals() -> io::Result<()> {
    let default = SigAction::new(SigHandler::SigDfl, SaFlags::empty(), SigSet::empty());
    for signal in Signal::iterator() {
        if !matches!(signal, Signal::SIGKILL | Signal::SIGSTOP) {
            // SAFETY: the default action is not a handler.
            unsafe { nix::sys::signal::sigaction(signal, &default)? };
        }
    }
    nix::sys::signal::sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None)?;
    Ok(())
}

/// The message for a task that could not be started.
fn explain(error: &io::Error, task: &TaskFile) -> String {
    if !task.sandbox.is_dir() {
        return format!("{}: the sandbox is gone", task.sandbox.display());
    }
    let name = match &task.program {
        Program::Shell(_) => "/bin/sh",
        Program::Argv { path, .. } => path,
    };
    match error.kind() {
        io::ErrorKind::NotFound if Path::new(name).is_file() => {
            format!("{name}: cannot be run: its interpreter or loader is missing on this host")
        }
        io::ErrorKind::NotFound => format!("command not found: {name}"),
        io::ErrorKind::PermissionDenied => format!("permission denied: {name}"),
        _ => format!("{name}: cannot be run: {error}"),
    }
}
