//! Tasks with `async` and `poll: 0`. A separate process runs the module, and writes the result to a file in the user's
//! home folder, which `async_status` reads.

use crate::error::Result;
use crate::own_program::with_executable;
use crate::{Call, ModuleError, Outcome};
use serde_json::{Map, Value, json};
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

/// The results file of a job.
///
/// # Errors
/// The id is not a plain file name.
pub fn results_file(home: &str, id: &str) -> Result<PathBuf> {
    match id.is_empty() || id.starts_with('.') || id.contains('/') {
        true => Err(ModuleError::new(format!("'{id}' is not the id of a job"))),
        false => Ok(Path::new(home).join(".ansible_async").join(id)),
    }
}

/// Generates the id of a new job.
pub fn new_id() -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    format!("j{}.{}", now.as_nanos() % 1_000_000_000_000, std::process::id())
}

/// Adds the status fields of a finished job to a module's result.
pub fn add_finished_job_fields(result: &mut Map<String, Value>, id: &str) {
    result.insert("ansible_job_id".to_owned(), id.into());
    result.insert("started".to_owned(), true.into());
    result.insert("finished".to_owned(), true.into());
}

/// Starts a background process that runs the module of `call`. `program` is the path of the
/// installed mesoform binary.
///
/// # Errors
/// The process cannot be started.
pub fn start(call: Call, home: &str, program: Option<&Path>) -> Result<Outcome> {
    start_with(call, home, program, |program, request| {
        with_executable(program, |program| launch(program, request))
    })
}

pub(crate) fn start_with(
    mut call: Call,
    home: &str,
    program: Option<&Path>,
    launch: fn(&Path, &[u8]) -> io::Result<()>,
) -> Result<Outcome> {
    let unknown = || {
        let cause = "the path of the mesoform program is unknown";
        ModuleError::new(format!("cannot run tasks in the background: {cause}"))
    };
    let program = program.ok_or_else(unknown)?;
    let id = new_id();
    let file = results_file(home, &id)?;
    let folder = file.parent().unwrap_or(Path::new("/"));
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.map_err(ModuleError::io("cannot create", folder))?;
    let state = json!({ "ansible_job_id": id, "started": true, "finished": false });
    write(&file, &state)?;

    // The new process runs the module itself, and must not start another background process.
    call.is_detached = false;
    call.results_file = Some(file.clone());
    let request = serde_json::to_vec(&call).map_err(|error| ModuleError::new(error.to_string()))?;
    if let Err(error) = launch(program, &request) {
        // Otherwise, the job would seem to run forever.
        let _ = fs::remove_file(&file);
        return Err(ModuleError::io("cannot run a task in the background with", program)(error));
    }
    let fields = state.as_object().cloned().unwrap_or_default();
    Ok(Outcome::new(true).with_all(fields).with("results_file", file.display().to_string()))
}

/// Starts a process that runs the request, and waits for its first output. From then on, the
/// process keeps running even if the connection to the controller closes.
pub(crate) fn launch(program: &Path, request: &[u8]) -> io::Result<()> {
    let mut child = Command::new(program)
        .arg("module")
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let (input, output) = (child.stdin.take(), child.stdout.take());
    // Reaps the child, so that it does not become a zombie.
    std::thread::spawn(move || child.wait());
    if let Some(mut input) = input {
        input.write_all(request)?;
    }
    let first_output = output.map_or(Ok(()), |mut output| output.read_exact(&mut [0]));
    first_output.map_err(|_| io::Error::other("the process exited before it started the task"))
}

/// Stores the result of a finished job.
///
/// # Errors
/// The file cannot be written.
pub fn finish(file: &Path, mut result: Map<String, Value>) -> Result<()> {
    let id = file.file_name().unwrap_or_default().to_string_lossy();
    add_finished_job_fields(&mut result, &id);
    write(file, &Value::Object(result))
}

/// Replaces the file atomically, since `async_status` may read it at any time.
fn write(file: &Path, content: &Value) -> Result<()> {
    mesoform_files::write_atomic(file, content.to_string().as_bytes(), 0o600)
        .map_err(ModuleError::io("cannot write", file))
}
