//! Runs a module call in this process, or in a process of another user.

use crate::package_changes::PackageChanges;
use crate::system::{PredictedFiles, absolute, current_user, path_of};
use crate::user_process::{CallResult, Request};
use crate::{
    Arguments, Become, Call, ForwardedFiles, Messages, ModuleError, OfferedFiles, OperatorFiles,
    Outcome, PythonServers, System, UnflushedFiles, UserProcesses, background, custom_module,
    fetch, find, substitute,
};
use nix::unistd::{AccessFlags, access};
use serde_json::{Map, Value};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Modules whose changes check mode cannot predict, such as the files that a package installs. If
/// such a module or a custom module would have changed the host, and a later module misses a file,
/// user or program, check mode assumes that the earlier module would have created it.
const UNPREDICTABLE_MODULES: &[&str] = &[
    "apk",
    "apt",
    "command",
    "dnf",
    "dnf5",
    "docker_image",
    "docker_network",
    "docker_volume",
    "expect",
    "gem",
    "get_url",
    "git",
    "group",
    "mysql_db",
    "mysql_user",
    "npm",
    "package",
    "pacman",
    "pip",
    "postgresql_db",
    "postgresql_ext",
    "postgresql_user",
    "raw",
    "script",
    "shell",
    "unarchive",
    "user",
    "yum",
    "zypper",
];

/// Modules that only write or read files, so that the writes of several calls can be flushed
/// together. Pending writes are flushed before any other module runs, since that module may need
/// the files to be durable, or may replace their folders.
const FILE_MODULES: &[&str] =
    &["blockinfile", "copy", "ini_file", "lineinfile", "replace", "stat", "template"];

/// Modules that read streamed attachments themselves. For all others, they are loaded into memory.
const STREAMING_MODULES: &[&str] = &["copy", "synchronize", "unarchive"];

/// Runs module calls.
#[derive(Default)]
pub struct Worker {
    /// The path of this program, which also runs calls as other users. `None`: tasks for other users fail.
    pub program: Option<PathBuf>,
    /// Collects the files that modules such as `copy` write. The caller must flush them before it
    /// ends. `None`: each call flushes its own files.
    pub unflushed: Option<UnflushedFiles>,
    /// Keeps the processes of other users for further calls. `None`: each call starts its own.
    pub processes: Option<UserProcesses>,
    /// `None`: this is the operator's machine.
    pub operator: Option<Arc<dyn OperatorFiles>>,
    pub python: PythonServers,
}

impl Worker {
    /// A worker on a host, for all calls of a run.
    pub fn of_host(operator: Arc<dyn OperatorFiles>) -> Self {
        Self {
            program: std::env::current_exe().ok(),
            unflushed: Some(UnflushedFiles::default()),
            processes: Some(UserProcesses::default()),
            operator: Some(operator),
            python: PythonServers::default(),
        }
    }

    /// Runs one call. Returns its result, and the files that check mode predicts.
    pub fn run(&self, call: Call, target: Option<&Become>) -> (Map<String, Value>, PredictedFiles) {
        if self.processes.is_some() {
            // An earlier task may have mounted a disk over the working folder.
            drop(std::env::current_dir().and_then(std::env::set_current_dir));
        }
        if !FILE_MODULES.contains(&call.module.as_str()) {
            if let Err(error) = self.flush() {
                return (error.result(), call.predicted);
            }
            if call.python.is_none() {
                self.python.release_programs();
            }
            if let Some(processes) = &self.processes {
                processes.end_others(target);
            }
        }
        let operator =
            self.operator.clone().unwrap_or_else(|| Arc::new(OfferedFiles::of_call(&call)));
        // As in Ansible, `become` has no effect for the user who has logged in.
        let is_other = |target: &&Become| current_user().is_none_or(|own| own.name != target.user);
        let Some(target) = target.filter(is_other) else {
            let (program, unflushed) = (self.program.as_deref(), self.unflushed.as_ref());
            return run_as_current_user(call, program, unflushed, operator, &self.python);
        };
        let predicted = call.predicted.clone();
        let result = self.run_as_other_user(call, target, &*operator);
        result.unwrap_or_else(|error| (error.result(), predicted))
    }

    /// Waits until the files of all calls are synced to disk.
    ///
    /// # Errors
    /// A file could not be flushed.
    pub fn flush(&self) -> Result<(), ModuleError> {
        self.processes.as_ref().map_or(Ok(()), UserProcesses::flush)?;
        self.unflushed.as_ref().map_or(Ok(()), UnflushedFiles::flush)
    }

    fn run_as_other_user(
        &self,
        call: Call,
        target: &Become,
        operator: &dyn OperatorFiles,
    ) -> Result<CallResult, ModuleError> {
        let program = self.program.as_ref().ok_or_else(|| {
            let cause = "the path of the mesoform program is unknown";
            ModuleError::new(format!("cannot run tasks as {}: {cause}", target.user))
        })?;
        if let Some(processes) = &self.processes {
            return processes.run(program, target, call, operator);
        }
        let processes = UserProcesses::default();
        let result = processes.run(program, target, call, operator)?;
        processes.flush().map(|()| result)
    }
}

fn run_as_current_user(
    mut call: Call,
    program: Option<&Path>,
    unflushed: Option<&UnflushedFiles>,
    operator: Arc<dyn OperatorFiles>,
    servers: &PythonServers,
) -> (Map<String, Value>, PredictedFiles) {
    let predicted_before = call.predicted.clone();
    let mut system = match System::new() {
        Ok(system) => system,
        Err(error) => return (error.result(), predicted_before),
    };
    let missing = call.python.as_ref().and_then(|python| python.request_for_packages(&system));
    if let Some(result) = missing {
        return (result, predicted_before);
    }
    system.operator = operator;
    system.attachments = std::mem::take(&mut call.attachments);
    // A background job has no connection to the operator's machine.
    if (call.is_detached || !STREAMING_MODULES.contains(&call.module.as_str()))
        && let Err(error) = system.load_attachments()
    {
        return (error.result(), predicted_before);
    }
    if call.is_detached {
        call.attachments = system.attachments;
        let started = background::start(call, &system.home, program);
        return (started.map_or_else(ModuleError::result, Outcome::result), predicted_before);
    }
    system.check = call.check;
    system.diff = call.diff;
    system.environment = call.environment;
    // In check mode, single tasks can have `check_mode: no`. They see the files on disk.
    if call.check {
        system.predicted = call.predicted;
    }
    system.time_limit = call.limit.map(Duration::from_secs);
    let packages = call.lists_packages.then(|| PackageChanges::new(&call.arguments, &mut system));
    let outcome = match &call.python {
        None => run(&call.module, call.arguments, &mut system, unflushed),
        Some(python) => python.run(&call.module, call.arguments, &system, servers),
    };
    let mut result = match outcome {
        Ok(outcome) => outcome.result(),
        Err(error) if system.predicted.is_partial && is_missing(&error) => {
            let message = format!("cannot be checked before earlier tasks have run: {error}");
            Outcome::new(true).with("msg", message).result()
        }
        Err(error) => error.result(),
    };
    if let Some(packages) = packages {
        packages.add_to(&mut result, &mut system);
    }
    if call.is_async {
        background::add_finished_job_fields(&mut result, &background::new_id());
    }
    add_lines(&mut result);
    let is_true = |name: &str| result.get(name) == Some(&Value::Bool(true));
    let is_unpredictable = UNPREDICTABLE_MODULES.contains(&call.module.as_str())
        || call.python.is_some()
        || call.module.starts_with(custom_module::PREFIX);
    system.predicted.is_partial |= is_unpredictable && (is_true("changed") || is_true("skipped"));
    (result, if call.check { system.predicted } else { predicted_before })
}

/// The characters that end a line in Python.
const LINE_ENDS: [char; 10] =
    ['\n', '\u{b}', '\u{c}', '\r', '\u{1c}', '\u{1d}', '\u{1e}', '\u{85}', '\u{2028}', '\u{2029}'];

/// Adds `stdout_lines` and `stderr_lines` to a result that has `stdout` or `stderr`.
fn add_lines(result: &mut Map<String, Value>) {
    for name in ["stdout", "stderr"] {
        let Some(Value::String(text)) = result.get(name) else { continue };
        let text = text.replace("\r\n", "\n");
        let lines: Vec<&str> = text.split_terminator(LINE_ENDS).collect();
        result.entry(format!("{name}_lines")).or_insert_with(|| lines.into());
    }
}

/// Whether a module failed because of a missing file, user, program or similar resource, which an
/// earlier task may create.
fn is_missing(error: &ModuleError) -> bool {
    let message = error.to_string();
    [
        "Can't connect to local",
        "could not be found",
        "does not exist",
        "existing dir",
        "failed to look up",
        "is absent",
        "is not available",
        "is not installed",
        "is not on this host",
        "No such file",
        "no source paths were found",
        "no such group",
        "no such process",
        "no such user",
        "not found",
    ]
    .iter()
    .any(|cause| message.contains(cause))
}

fn run(
    name: &str,
    arguments: Map<String, Value>,
    system: &mut System,
    unflushed: Option<&UnflushedFiles>,
) -> Result<Outcome, ModuleError> {
    if name == fetch::FETCH_MODULE {
        return fetch::run(&arguments, system);
    }
    if let Some(name) = name.strip_prefix(custom_module::PREFIX) {
        return custom_module::run(name, arguments, system);
    }
    let module = find(name).ok_or_else(|| {
        let hint = substitute(name).map(|other| format!("; use {other}")).unwrap_or_default();
        ModuleError::new(format!("there is no module '{name}'{hint}"))
    })?;
    let arguments = Arguments::new(module, arguments, &system.home)?;
    let mut result = module.run(&arguments, system);
    if matches!(module.names(), ["get_url" | "uri"]) {
        result = crate::http::with_secrets(result, &arguments);
    }
    let outcome = result.map_err(|error| {
        let path = error.field("path").or_else(|| error.field("dest"));
        let fields = path.and_then(|path| file_fields(path, system)).unwrap_or_default();
        error.with_all(fields)
    })?;
    match unflushed.filter(|_| FILE_MODULES.contains(&name)) {
        Some(unflushed) => unflushed.add(system.take_unflushed()),
        None => system.flush()?,
    }
    let path = outcome.fields.get("path").or_else(|| outcome.fields.get("dest"));
    let fields = path.and_then(|path| file_fields(path, system)).unwrap_or_default();
    Ok(outcome.with_all(fields))
}

/// Owner, mode and similar fields of the file that a result is about. As in Ansible, all results with a path have them.
fn file_fields(path: &Value, system: &System) -> Option<Map<String, Value>> {
    let path = &path_of(path.as_str()?);
    let exists = path.is_absolute() && system.lstat(&absolute(path)).ok()?.is_some();
    exists.then(|| system.result_fields(&absolute(path)))
}

/// Runs the call of a background job, which another mesoform process writes to standard input.
///
/// # Errors
/// The call cannot be read, or its result cannot be stored.
pub fn serve(from: impl Read, mut to: impl Write) -> Result<(), ModuleError> {
    let invalid = |cause: String| ModuleError::new(format!("invalid call: {cause}"));
    let call = serde_json::from_reader(io::BufReader::new(from));
    let mut call: Call = call.map_err(|error| invalid(error.to_string()))?;
    let file = call.results_file.take().ok_or_else(|| invalid("it has no results file".into()))?;
    // The job starts its own session, so that it outlives the SSH connection. The parent process
    // waits for the newline, which tells it that the job has detached.
    let _ = nix::unistd::setsid();
    let _ = to.write_all(b"\n").and_then(|()| to.flush());
    background::finish(&file, Worker::default().run(call, None).0)
}

/// Runs the calls that a mesoform process of another user sends, until standard input ends.
///
/// # Errors
/// A reply cannot be sent.
pub fn serve_calls() -> io::Result<()> {
    let connection = Arc::new(ForwardedFiles::new(Messages::accept_on_stdio()?));
    let worker = Worker::of_host(Arc::clone(&connection) as _);
    loop {
        let Ok(request) = connection.messages().receive() else { return Ok(()) };
        match request {
            Request::Call(call) => {
                let result = match enter_as(call.user.as_deref()) {
                    Ok(()) => worker.run(*call, None),
                    Err(error) => (error.result(), call.predicted),
                };
                connection.messages().send_reply(&result)?;
            }
            Request::Flush => {
                let error = worker.flush().err().map(|error| error.to_string());
                connection.messages().send_reply(&error)?;
            }
        }
    }
}

/// Switches from root to `user`, if there is one. Like Ansible's modules, leaves a working folder that the user of this
/// process cannot read.
fn enter_as(user: Option<&str>) -> Result<(), ModuleError> {
    if let Some(user) = user.filter(|_| nix::unistd::geteuid().is_root()) {
        drop_privileges(user)?;
    }
    if access(".", AccessFlags::R_OK | AccessFlags::X_OK).is_err() {
        let home = current_user().map(|user| user.home).unwrap_or_default();
        drop(std::env::set_current_dir(home).or_else(|_| std::env::set_current_dir("/")));
    }
    Ok(())
}

/// Changes the user of this process from root to another one, permanently.
fn drop_privileges(user: &str) -> Result<(), ModuleError> {
    let fail = |cause: String| ModuleError::new(format!("cannot become {user}: {cause}"));
    let system = System::new()?;
    let account = system.account(user).ok_or_else(|| fail("there is no such user".to_owned()))?;
    // `groups_of` runs `id`, since `initgroups` in the static binary reads only `/etc/group`.
    let groups = system.groups_of(user).unwrap_or_else(|| {
        let file = std::fs::read_to_string("/etc/group").unwrap_or_default();
        let own =
            mesoform_hostfiles::groups(&file).filter(|group| group.members.contains(&account.name));
        own.map(|group| group.gid).chain([account.gid]).collect()
    });
    mesoform_platform::switch_user(account.uid, account.gid, &groups)
        .map_err(|errno| fail(errno.to_string()))
}
