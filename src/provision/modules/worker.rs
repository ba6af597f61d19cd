//! Runs a module call in this process, or in a process of another user.

use crate::package_changes::PackageChanges;
use crate::system::{PredictedFiles, absolute, current_user};
use crate::{
    Arguments, Call, Command, ModuleError, Outcome, System, UnflushedFiles, background,
    custom_module, find, substitute,
};
use nix::unistd::{Gid, Uid, initgroups, setgid, setgroups, setuid};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::ffi::CString;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The reply of a child process that has run a call as another user.
#[derive(Debug, Serialize, Deserialize)]
struct Reply {
    result: Map<String, Value>,
    predicted: PredictedFiles,
}

/// The user of a task, and the method to become this user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Become {
    pub user: String,
    /// `sudo` or `doas`. Root needs neither, and ignores the method.
    pub method: String,
    pub password: Option<String>,
}

impl Become {
    /// For tasks without `become`: the user who logs in to the host.
    pub fn login(user: String) -> Self {
        Self { user, method: "sudo".to_owned(), password: None }
    }
}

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

/// Runs module calls.
#[derive(Debug, Default)]
pub struct Worker {
    /// The path of this program, which also runs calls as other users. `None`: tasks for other users fail.
    pub program: Option<PathBuf>,
    /// Collects the files that modules such as `copy` write. The caller must flush them before it
    /// reports the results of these modules. `None`: each call flushes its own files.
    pub unflushed: Option<UnflushedFiles>,
}

impl Worker {
    /// Runs one call. Returns its result, and the files that check mode predicts.
    pub fn run(
        &self,
        mut call: Call,
        target: Option<&Become>,
    ) -> (Map<String, Value>, PredictedFiles) {
        if !FILE_MODULES.contains(&call.module.as_str())
            && let Err(error) = self.flush()
        {
            return (error.result(), call.predicted);
        }
        let is_other = |target: &&Become| current_user().is_none_or(|own| own.name != target.user);
        let Some(target) = target.filter(is_other) else {
            return run_as_current_user(call, self.program.as_deref(), self.unflushed.as_ref());
        };
        let predicted = call.predicted.clone();
        match self.run_as_other_user(&mut call, target) {
            Ok(reply) => (reply.result, reply.predicted),
            Err(error) => (error.result(), predicted),
        }
    }

    /// Waits until the files of all calls are synced to disk.
    ///
    /// # Errors
    /// A file could not be flushed.
    pub fn flush(&self) -> Result<(), ModuleError> {
        self.unflushed.as_ref().map_or(Ok(()), UnflushedFiles::flush)
    }

    fn run_as_other_user(&self, call: &mut Call, target: &Become) -> Result<Reply, ModuleError> {
        let program = self.program.as_ref().ok_or_else(|| {
            let cause = "the path of the mesoform program is unknown";
            ModuleError::new(format!("cannot run tasks as {}: {cause}", target.user))
        })?;
        let program = program.display().to_string();
        let is_root = nix::unistd::geteuid().is_root();
        let mut input = Vec::new();
        let command = match target.method.as_str() {
            _ if is_root => {
                call.user = Some(target.user.clone());
                let command = Command::new(&program).args(["module"]);
                command.env("USER", &target.user).env("LOGNAME", &target.user)
            }
            "sudo" => {
                let words = ["-H", "-u", &target.user];
                let command = Command::new("sudo").args(words);
                let command = match &target.password {
                    Some(password) => {
                        input.extend_from_slice(format!("{password}\n").as_bytes());
                        command.args(["-S", "-p", ""])
                    }
                    None => command.args(["-n"]),
                };
                command.args(["--", &program, "module"])
            }
            "doas" => Command::new("doas").args(["-n", "-u", &target.user, &program, "module"]),
            other => {
                let message =
                    format!("become_method {other} is not supported for this user; use sudo");
                return Err(ModuleError::new(message));
            }
        };
        let request = serde_json::to_vec(call).map_err(|e| ModuleError::new(e.to_string()))?;
        input.extend(request);
        let mut system = System::new()?;
        // The margin lets the child process report its own timeout first.
        let timeout = |seconds: u64| Duration::from_secs(seconds.saturating_add(5));
        system.time_limit = call.limit.map(timeout);
        let output = system.run(&command.stdin(input))?;
        serde_json::from_slice(&output.stdout).map_err(|_| {
            let stderr = output.error_text();
            let stderr = stderr.trim();
            let cause = if stderr.is_empty() { "mesoform returned no result" } else { stderr };
            ModuleError::new(format!("cannot become {}: {cause}", target.user))
                .with("rc", output.code)
        })
    }
}

fn run_as_current_user(
    call: Call,
    program: Option<&Path>,
    unflushed: Option<&UnflushedFiles>,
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
    if call.is_detached {
        let started = background::start(call, &system.home, program);
        return (started.map_or_else(ModuleError::result, Outcome::result), predicted_before);
    }
    system.check = call.check;
    system.diff = call.diff;
    system.environment = call.environment;
    system.attachments = call.attachments;
    // In check mode, single tasks can have `check_mode: no`. They see the files on disk.
    if call.check {
        system.predicted = call.predicted;
    }
    system.time_limit = call.limit.map(Duration::from_secs);
    let packages = call.lists_packages.then(|| PackageChanges::new(&call.arguments, &mut system));
    let outcome = match &call.python {
        None => run(&call.module, call.arguments, &mut system, unflushed),
        Some(python) if python.is_replaced(&system) => {
            let warning =
                "this host has no Python, so the built-in module ran instead of library/'s";
            run(&call.module, call.arguments, &mut system, None).map(|it| it.with_warning(warning))
        }
        Some(python) => python.run(&call.module, call.arguments, &system),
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
    if let Some(name) = name.strip_prefix(custom_module::PREFIX) {
        return custom_module::run(name, arguments, system);
    }
    let module = find(name).ok_or_else(|| {
        let hint = substitute(name).map(|other| format!("; use {other}")).unwrap_or_default();
        ModuleError::new(format!("there is no module '{name}'{hint}"))
    })?;
    let arguments = Arguments::new(module, arguments, &system.home)?;
    let outcome = module.run(&arguments, system).map_err(|error| {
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
    let path = Path::new(path.as_str()?);
    let exists = path.is_absolute() && system.lstat(&absolute(path)).ok()?.is_some();
    exists.then(|| system.result_fields(&absolute(path)))
}

/// Runs one call that another mesoform process writes to standard input.
///
/// # Errors
/// The call cannot be read, or the process cannot switch to the user.
pub fn serve(mut from: impl Read, mut to: impl Write) -> Result<(), ModuleError> {
    let mut bytes = Vec::new();
    from.read_to_end(&mut bytes).map_err(ModuleError::io("cannot read", "standard input"))?;
    // The call is the last line. A password may precede it, if sudo did not need to read it.
    let line = bytes.rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let mut call: Call =
        serde_json::from_slice(line).map_err(|e| ModuleError::new(format!("invalid call: {e}")))?;
    if let Some(file) = call.results_file.take() {
        // A background job starts its own session, so that it outlives the SSH connection. The
        // parent process waits for the newline, which tells it that the job has detached.
        let _ = nix::unistd::setsid();
        let _ = to.write_all(b"\n").and_then(|()| to.flush());
        return background::finish(&file, run_as_current_user(call, None, None).0);
    }
    if let Some(user) = &call.user {
        drop_privileges(user)?;
    }
    let program = std::env::current_exe().ok();
    let (result, predicted) = run_as_current_user(call, program.as_deref(), None);
    let reply = serde_json::to_vec(&Reply { result, predicted });
    let reply = reply.map_err(|e| ModuleError::new(e.to_string()))?;
    to.write_all(&reply).map_err(ModuleError::io("cannot write", "standard output"))
}

/// Changes the user of this process from root to another one, permanently.
fn drop_privileges(user: &str) -> Result<(), ModuleError> {
    let fail = |cause: String| ModuleError::new(format!("cannot become {user}: {cause}"));
    let system = System::new()?;
    let account = system.account(user).ok_or_else(|| fail("there is no such user".to_owned()))?;
    let name = CString::new(account.name).map_err(|error| fail(error.to_string()))?;
    let gid = Gid::from_raw(account.gid);
    // `groups_of` runs `id`, since `initgroups` in the static binary reads only `/etc/group`.
    let groups = system.groups_of(user);
    let groups = groups.map(|ids| ids.into_iter().map(Gid::from_raw).collect::<Vec<Gid>>());
    groups
        .map_or_else(|| initgroups(&name, gid), |groups| setgroups(&groups))
        .and_then(|()| setgid(gid))
        .and_then(|()| setuid(Uid::from_raw(account.uid)))
        .map_err(|errno| fail(errno.to_string()))?;
    // The user may have no access to the current folder.
    drop(std::env::set_current_dir(&account.home).or_else(|_| std::env::set_current_dir("/")));
    Ok(())
}
