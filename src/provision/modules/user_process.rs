//! Processes that run module calls as another user. sudo, su or doas starts them, so they have the same environment and
//! working folder as in Ansible.

use crate::become_user::SUDO_PROMPT;
use crate::error::Result;
use crate::own_program::Launcher;
use crate::system::attach_terminal;
use crate::{Become, Call, Messages, ModuleError, OfferedFiles, OperatorFiles, PredictedFiles};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::io::{self, BufReader, Read, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant, SystemTime};

/// sudo can take this long if the host cannot resolve its own name.
const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Time limit for a process to exit after the end of its input.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of bytes of standard error that are kept for a message.
const MAX_ERROR_OUTPUT: usize = 16 * 1024;
const WRONG_PASSWORD: &str = "Incorrect sudo password";
/// Maximum number of processes that wait for further calls.
const MAX_IDLE: usize = 8;

/// Files that determine the groups, rights, limits and environment of a new process. Ansible calls sudo for each task,
/// so a process is used again only while these files stay as they are.
const LOGIN_SETTINGS: &[&str] = &[
    "/etc/default/locale",
    "/etc/environment",
    "/etc/group",
    "/etc/pam.d",
    "/etc/passwd",
    "/etc/security/limits.conf",
    "/etc/security/limits.d",
    "/etc/sudoers",
    "/etc/sudoers.d",
];

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Request {
    /// The reply is a [`CallResult`].
    Call(Box<Call>),
    /// The reply is the error of the flush, if any.
    Flush,
}

/// The result of a call, and the files that check mode predicts.
pub(crate) type CallResult = (Map<String, Value>, PredictedFiles);

/// The processes of other users that wait for further calls.
#[derive(Default)]
pub struct UserProcesses {
    idle: Mutex<Vec<UserProcess>>,
    /// Wrong passwords are not tried again, since hosts lock accounts after several attempts.
    wrong_passwords: Mutex<Vec<String>>,
    /// Set once sudo has asked for a terminal (`requiretty`). Otherwise tasks get none, so that prompts fail at once.
    uses_terminal: AtomicBool,
}

impl UserProcesses {
    /// Runs a call as `user`. `program` is the path of mesoform.
    pub(crate) fn run(
        &self,
        program: &Path,
        user: &Become,
        mut call: Call,
        files: &dyn OperatorFiles,
    ) -> Result<CallResult> {
        let mut process = match self.take_idle(user)? {
            Some(process) => process,
            None => self.start(program, user)?,
        };
        call.user = process.is_root.then(|| user.user.clone());
        let result = process.exchange(&Request::Call(Box::new(call)), files)?;
        process.has_unflushed_files = true;
        let mut idle = lock(&self.idle);
        idle.push(process);
        if idle.len() > MAX_IDLE {
            idle.remove(0).flush()?;
        }
        Ok(result)
    }

    /// Records that sudo has already refused this password.
    pub fn add_wrong_password(&self, password: String) {
        lock(&self.wrong_passwords).push(password);
    }

    /// Waits until the files of all calls are synced to disk.
    pub(crate) fn flush(&self) -> Result<()> {
        lock(&self.idle).iter_mut().try_for_each(UserProcess::flush)
    }

    /// Ends the flushed processes of all users except root and `user`. `userdel` and `usermod` refuse an account that has
    /// a process.
    pub(crate) fn end_others(&self, user: Option<&Become>) {
        let is_kept = |process: &UserProcess| {
            process.user.user == "root" || user.is_some_and(|user| user.user == process.user.user)
        };
        let mut idle = lock(&self.idle);
        let (kept, others): (Vec<_>, Vec<_>) =
            std::mem::take(&mut *idle).into_iter().partition(is_kept);
        *idle = kept;
        others.into_iter().for_each(UserProcess::end);
    }

    fn take_idle(&self, user: &Become) -> Result<Option<UserProcess>> {
        let mut idle = lock(&self.idle);
        let Some(index) = idle.iter().position(|process| process.user == *user) else {
            return Ok(None);
        };
        let mut process = idle.remove(index);
        let is_running = process.exit.try_recv() == Err(TryRecvError::Empty);
        if is_running && process.settings_times == settings_times() {
            return Ok(Some(process));
        }
        process.flush().map(|()| None)
    }

    fn start(&self, program: &Path, user: &Become) -> Result<UserProcess> {
        let fail = |cause: &str| ModuleError::new(format!("cannot become {}: {cause}", user.user));
        let password = user.password.as_ref().filter(|_| user.method != "su");
        if password.is_some_and(|password| lock(&self.wrong_passwords).contains(password)) {
            return Err(fail(WRONG_PASSWORD));
        }
        let launcher = Launcher::new(program);
        let start = || {
            let command = user.command(&launcher.line).map_err(|error| error.to_string())?;
            UserProcess::start(
                &command,
                user,
                &launcher,
                self.uses_terminal.load(Ordering::Relaxed),
            )
        };
        let started = start().or_else(|cause: String| {
            match asks_for_terminal(&cause) && !self.uses_terminal.swap(true, Ordering::Relaxed) {
                true => start(),
                false => Err(cause),
            }
        });
        let cause = match started {
            Ok(process) => return Ok(process),
            Err(cause) => cause,
        };
        // Root can change the user without a program, and many hosts lack sudo.
        if nix::unistd::geteuid().is_root() && user.exe.is_none() && user.flags.is_none() {
            let (name, logname) = (format!("USER={}", user.user), format!("LOGNAME={}", user.user));
            let command =
                ["env", &name, &logname, "/bin/sh", "-c", &launcher.line].map(str::to_owned);
            let process = UserProcess::start(&command, user, &launcher, false)
                .map_err(|cause| fail(&cause))?;
            return Ok(UserProcess { is_root: true, ..process });
        }
        if cause == WRONG_PASSWORD {
            lock(&self.wrong_passwords).extend(password.cloned());
        }
        // sudo quotes a command that it refuses.
        Err(fail(&cause.replace(&launcher.line, "mesoform")))
    }
}

/// sudo's message is in the language of the login. Most translations have one of these words.
fn asks_for_terminal(message: &str) -> bool {
    let message = message.to_lowercase();
    let mut words = message.split(|c: char| !c.is_ascii_alphabetic());
    words.any(|word| word == "tty" || word.starts_with("termin")) || message.contains("终端")
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

fn settings_times() -> Vec<Option<SystemTime>> {
    let modified = |path: &&str| std::fs::metadata(path).and_then(|file| file.modified()).ok();
    LOGIN_SETTINGS.iter().map(modified).collect()
}

/// `mesoform module --calls`. The process ends when this value is dropped.
struct UserProcess {
    user: Become,
    messages: Messages,
    /// Disconnects when the process has exited.
    exit: Receiver<()>,
    /// When the [`LOGIN_SETTINGS`] were changed.
    settings_times: Vec<Option<SystemTime>>,
    /// The process was started as root, and changes its user itself.
    is_root: bool,
    has_unflushed_files: bool,
}

enum StartEvent {
    Ready(Messages),
    ErrorOutput(Vec<u8>),
}

impl UserProcess {
    fn start(
        command: &[String],
        user: &Become,
        launcher: &Launcher,
        with_terminal: bool,
    ) -> std::result::Result<Self, String> {
        let settings_times = settings_times();
        let (program, arguments) = command.split_first().ok_or("become_exe is empty")?;
        let mut process = Command::new(program);
        process.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        if let Some(folder) = &launcher.folder {
            process.current_dir(folder);
        }
        let terminal = with_terminal.then(|| attach_terminal(&mut process)).transpose();
        let terminal =
            terminal.map_err(|error| format!("cannot open a terminal for {program}: {error}"))?;
        let mut child = process.spawn().map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => format!("{program} is not installed on this host"),
            _ => format!("cannot run {program}: {error}"),
        })?;
        let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
        let ((mut input, output), errors) = pipes.ok_or("the process has no pipes")?;
        // su always asks. Without a password, an empty line makes it fail at once.
        let _ = input.write_all(format!("{}\n", user.password.as_deref().unwrap_or("")).as_bytes());
        let (sender, events) = channel();
        let error_sender = sender.clone();
        std::thread::spawn(move || forward_errors(errors, &error_sender));
        let (launcher, mut output) = (launcher.clone(), BufReader::new(output));
        std::thread::spawn(move || {
            let served = launcher.serve(&mut output, &mut input);
            let mut messages = Messages::new(output, input);
            if served.is_ok() && messages.connect().is_ok() {
                let _ = sender.send(StartEvent::Ready(messages));
            }
        });
        let (deadline, mut errors) = (Instant::now() + START_TIMEOUT, String::new());
        let started = loop {
            match events.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(StartEvent::Ready(messages)) => break Ok(messages),
                Ok(StartEvent::ErrorOutput(bytes)) => errors += &String::from_utf8_lossy(&bytes),
                Err(_) => break Err(start_failure(program, &errors)),
            }
            if errors.matches(SUDO_PROMPT).count() > 1 || errors.contains(", try again.") {
                break Err(WRONG_PASSWORD.to_owned());
            }
        };
        if started.is_err() {
            let _ = child.kill();
        }
        // Reaps the child, so that it does not become a zombie.
        let (running, exit) = channel::<()>();
        std::thread::spawn(move || {
            let _ = child.wait();
            drop((running, terminal));
        });
        let (user, messages) = (user.clone(), started?);
        Ok(Self {
            user,
            messages,
            exit,
            settings_times,
            is_root: false,
            has_unflushed_files: false,
        })
    }

    /// Waits until the process has exited.
    fn end(self) {
        let Self { messages, exit, .. } = self;
        drop(messages);
        let _ = exit.recv_timeout(EXIT_TIMEOUT);
    }

    fn exchange<T: serde::de::DeserializeOwned>(
        &mut self,
        request: &Request,
        files: &dyn OperatorFiles,
    ) -> Result<T> {
        let reply = self.messages.send(request).and_then(|()| self.messages.receive_reply(files));
        reply.map_err(|error| {
            ModuleError::new(format!("the process of {} has failed: {error}", self.user.user))
        })
    }

    fn flush(&mut self) -> Result<()> {
        if !std::mem::take(&mut self.has_unflushed_files) {
            return Ok(());
        }
        // A task may have ended the process, whose files the kernel then writes by itself.
        let error: Option<String> =
            self.exchange(&Request::Flush, &OfferedFiles::default()).unwrap_or_default();
        error.map_or(Ok(()), |error| Err(ModuleError::new(error)))
    }
}

/// Sends the start of a process's standard error, and discards the rest.
fn forward_errors(mut errors: impl Read, events: &Sender<StartEvent>) {
    let (mut buffer, mut total) = ([0; 1024], 0);
    while let Ok(read @ 1..) = errors.read(&mut buffer) {
        total += read;
        if total <= MAX_ERROR_OUTPUT {
            let _ = events.send(StartEvent::ErrorOutput(buffer[..read].to_vec()));
        }
    }
}

fn start_failure(program: &str, errors: &str) -> String {
    match errors.replace(SUDO_PROMPT, "").trim() {
        "" => format!("{program} did not start mesoform"),
        text if text.contains("password is required") => {
            "Missing sudo password; set ansible_become_password, or use -K".to_owned()
        }
        text => text.to_owned(),
    }
}
