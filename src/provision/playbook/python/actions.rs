//! Action plugins. Each run has its own Python process, which waits while the interpreter carries out its steps.

use super::questions::reply_to;
use super::{MissingModule, Python, install_ansible_for};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The original of the built-in `synchronize`.
pub const SYNCHRONIZE: &str = "ansible.posix.synchronize";

/// The time between two steps, unless the task has a `timeout`.
const STEP_TIMEOUT: Duration = Duration::from_secs(3600);
const MAX_STEP_BYTES: u64 = 256 << 20;

type Fields = Map<String, Value>;

#[derive(Debug, Deserialize)]
pub struct FoundAction {
    /// The name of the task's action, with its collection.
    pub name: String,
}

/// What a plugin waits for.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ActionStep {
    Module(Box<ModuleStep>),
    /// The variables of a host.
    HostVars(String),
    /// The plugin has ended with this result.
    Done(Fields),
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ModuleStep {
    pub name: String,
    pub kind: ModuleKind,
    pub args: Fields,
    /// Connection variables that override those of the task.
    pub variables: Fields,
    pub environment: Fields,
    /// The module runs on the operator's machine, whatever the task's host is.
    pub is_local: bool,
    pub is_async: bool,
    pub check: bool,
    pub diff: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ModuleKind {
    /// The built-in module, if there is one.
    #[default]
    Any,
    Python,
    /// A program in `library/`.
    Custom,
}

/// A run of a plugin at one of its steps. The process ends when its socket is closed.
#[derive(Debug)]
pub struct RunningAction {
    pub step: ActionStep,
    socket: Arc<UnixStream>,
}

impl Python {
    /// The action plugin that Ansible runs for a task. `None`: it only runs a module.
    ///
    /// # Errors
    /// There is no ansible-core to ask, or the plugin cannot be loaded.
    pub(crate) fn find_action(
        &self,
        name: &str,
        collections: &[String],
    ) -> Result<Option<FoundAction>, MissingModule> {
        let mut state = self.lock();
        if !state.has_ansible() {
            return Err(MissingModule::NoAnsible(install_ansible_for(name)));
        }
        let query = json!({ "name": name, "collections": collections });
        state.call("find_action", query).map_err(MissingModule::Unusable)
    }

    /// Sets the connection variables of the command line and of `ansible.cfg`.
    pub(crate) fn set_login_defaults(&self, defaults: Fields) {
        self.lock().login_defaults = defaults;
    }

    /// Runs a plugin up to its first step. `call` describes the task for `run` in `actions.py`.
    ///
    /// # Errors
    /// The plugin is missing, or has crashed.
    pub(crate) fn start_action(
        &self,
        name: &str,
        mut call: Value,
        timeout: Option<Duration>,
    ) -> Result<RunningAction, String> {
        let mut state = self.lock();
        if !state.has_ansible() {
            return Err(install_ansible_for(name));
        }
        let path: PathBuf = state.call("fork_action", json!({ "name": name }))?;
        call["login_defaults"] = json!(state.login_defaults);
        drop(state);
        let socket = UnixStream::connect(path).and_then(|socket| {
            socket.set_read_timeout(timeout.or(Some(STEP_TIMEOUT)))?;
            socket.set_write_timeout(Some(STEP_TIMEOUT)).map(|()| socket)
        });
        let socket = socket.map_err(|error| format!("cannot connect to Python: {error}"))?;
        self.next_step(Arc::new(socket), call)
    }

    /// Sends the outcome of a step, and waits for the next one.
    ///
    /// # Errors
    /// The plugin has crashed.
    pub(crate) fn continue_action(
        &self,
        action: &RunningAction,
        outcome: Result<Value, String>,
    ) -> Result<RunningAction, String> {
        self.next_step(Arc::clone(&action.socket), json!(outcome))
    }

    fn next_step(&self, socket: Arc<UnixStream>, message: Value) -> Result<RunningAction, String> {
        let exchange = |line: &str| {
            let (mut socket, mut reply) = (&*socket, String::new());
            let sent = socket.write_all(line.as_bytes());
            let mut reader = BufReader::new(socket.take(MAX_STEP_BYTES));
            match sent.and_then(|()| reader.read_line(&mut reply)) {
                Ok(1..) => Ok(reply),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    Err("it timed out; give the task a longer timeout".to_owned())
                }
                _ => Err("Python ended without a reply".to_owned()),
            }
        };
        let step = reply_to(message, exchange, |question| self.lock().input.answer(question))?;
        Ok(RunningAction { step, socket })
    }
}
