//! Python processes that have imported Ansible's library, and fork for each module (`start.py`).
//!
//! A call begins with an empty line. The server answers with one byte, or exits if a new interpreter would differ from it.
//! Two lines follow: `[name, time limit, limit of output]`, and the module's arguments. The reply is four 32-bit numbers
//! (timed out, exit code, the lengths of both outputs), and then the outputs.

use super::packages::Cache;
use super::{PythonCall, START};
use crate::error::Result;
use crate::system::{MAX_OUTPUT, file_id};
use crate::{Command, ModuleError, Output, System};
use mesoform_apply::ChildProcess;
use serde_json::json;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tempfile::TempDir;

/// Maximum number of servers that wait for further calls. Each takes about 25 MB.
const MAX_IDLE: usize = 4;
/// Time limit for a server's own work, such as its start.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The servers that wait for further calls. They end when this value is dropped, or with this process.
#[derive(Default)]
pub struct PythonServers(Mutex<Vec<Server>>);

impl PythonServers {
    /// Runs a module. `None`: no server can run it, and it has not started.
    pub(super) fn run(
        &self,
        call: &PythonCall,
        python: &Command,
        arguments: &str,
        system: &System,
    ) -> Option<Result<Output>> {
        let key = Key::new(call, python, system)?;
        let cache = Cache::of_home(&system.home);
        let link = |name: Option<&str>| {
            let root = cache.temporary_folder(name).ok()?;
            cache.link(&call.module, &call.archives, root.path()).ok().map(|()| root)
        };
        let send = |mut server: Server, root: TempDir| {
            server.send(&call.module.import_name, arguments, system).ok().map(|()| (server, root))
        };
        let reused = self.take_idle(&key).and_then(|server| {
            let root = link(Some(&server.root_name))?;
            send(server, root)
        });
        let (mut server, root) = reused.or_else(|| {
            let root = link(None)?;
            send(Server::start(key, python, &root, system).ok()?, root)
        })?;
        let output = server.receive(system);
        drop(root);
        if output.is_ok() {
            self.keep(server);
        }
        let command = python.program.clone();
        let seconds = system.time_limit.unwrap_or_default().as_secs();
        let output =
            output.map_err(ModuleError::io("the module's result did not arrive from", &command));
        Some(output.and_then(|output| output.ok_or(ModuleError::Timeout { command, seconds })))
    }

    /// Ends the servers whose programs a task may overwrite or unmount, which fails while they run.
    pub(crate) fn release_programs(&self) {
        self.idle().retain(|server| server.key.executable.starts_with("/usr"));
    }

    fn take_idle(&self, key: &Key) -> Option<Server> {
        let mut idle = self.idle();
        let index = idle.iter().rposition(|server| server.key == *key)?;
        Some(idle.remove(index))
    }

    fn keep(&self, server: Server) {
        let mut idle = self.idle();
        idle.push(server);
        if idle.len() > MAX_IDLE {
            idle.remove(0);
        }
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Server>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What calls must have in common to share a server. It inherits user, umask and limits from this process.
#[derive(PartialEq)]
struct Key {
    program: PathBuf,
    /// `program` without symlinks.
    executable: PathBuf,
    options: Vec<String>,
    environment: Vec<(String, String)>,
    home: String,
    /// The device and inode of the working folder, over which a task may mount a disk.
    folder: Option<(u64, u64)>,
    /// The digest of `module_utils`.
    library: String,
}

impl Key {
    /// `None` for a wrapper, such as `env python3` or a script, which can choose another Python for each call.
    fn new(call: &PythonCall, python: &Command, system: &System) -> Option<Self> {
        let (program, mut start) = (system.which(&python.program)?, [0; 2]);
        File::open(&program).ok()?.read_exact(&mut start).ok()?;
        if start == *b"#!" || python.args.iter().any(|word| !word.starts_with('-')) {
            return None;
        }
        let library = call.module.packages.iter().find(|it| it.path == "ansible/module_utils")?;
        Some(Self {
            executable: program.canonicalize().ok()?,
            program,
            options: python.args.clone(),
            environment: system.environment.clone(),
            home: system.home.clone(),
            folder: std::fs::metadata(".").ok().map(|folder| file_id(&folder)),
            library: library.digest.clone(),
        })
    }
}

struct Server {
    key: Key,
    process: ChildProcess,
    socket: UnixStream,
    /// The folder of the cache that is on the server's search path. It exists only during a call.
    root_name: String,
}

impl Server {
    fn start(key: Key, python: &Command, root: &TempDir, system: &System) -> io::Result<Self> {
        let (socket, other_end) = UnixStream::pair()?;
        socket.set_write_timeout(Some(TIMEOUT))?;
        let mut command = system.process(python);
        command.args(["-c", START]).arg(root.path());
        // Python sets up its outputs for the kind of file that they have at its start.
        command.stdin(OwnedFd::from(other_end)).stdout(Stdio::piped()).stderr(Stdio::null());
        let root_name = root.path().file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(Self { key, process: ChildProcess::spawn(&mut command)?, socket, root_name })
    }

    /// After an error, the module does not run.
    fn send(&mut self, name: &str, arguments: &str, system: &System) -> io::Result<()> {
        self.socket.set_read_timeout(system.remaining_time(Some(TIMEOUT)))?;
        self.socket.write_all(b"\n")?;
        self.socket.read_exact(&mut [0])?;
        let limit = system.remaining_time(None).map(|limit| limit.as_secs_f64());
        let request = format!("{}\n{arguments}\n", json!([name, limit, MAX_OUTPUT]));
        self.socket.write_all(request.as_bytes())
    }

    /// `None`: the module has timed out.
    fn receive(&mut self, system: &System) -> io::Result<Option<Output>> {
        let limit = system.remaining_time(None);
        self.socket.set_read_timeout(limit.map(|limit| limit.saturating_add(TIMEOUT)))?;
        let mut header = [[0; 4]; 4];
        self.socket.read_exact(header.as_flattened_mut())?;
        let [is_late, code, stdout, stderr] = header.map(i32::from_be_bytes);
        let mut read = |length: i32| {
            let length = usize::try_from(length).ok().filter(|length| *length <= MAX_OUTPUT);
            let mut bytes = vec![0; length.ok_or(io::ErrorKind::InvalidData)?];
            self.socket.read_exact(&mut bytes).map(|()| bytes)
        };
        let output = Output { code, stdout: read(stdout)?, stderr: read(stderr)? };
        Ok((is_late == 0).then_some(output))
    }
}

impl Drop for Server {
    /// Kills and reaps the process, since `userdel` refuses an account that has one. Modules have their own process groups.
    fn drop(&mut self) {
        self.process.wait(Some(Duration::ZERO));
    }
}
