//! Requests for files, lookups and actions that only the controller (the operator's machine) can provide.
//!
//! When a task needs an answer that is not cached, its evaluation ends with a request, and starts again with the answer.
//! Requests never cross the network.

mod answers;

pub use answers::{AllHostVars, Answers};

use crate::model::Vars;
use crate::python::{ModuleQuery, PluginCall, PluginReply};
use mesoform_modules::{Attachment, Become, Call};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// The purpose of a requested file, which determines the search path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    File,
    Template,
    /// A custom module from `library/`.
    Module,
}

/// A request that the interpreter makes while it evaluates a task. `task` is an index into `Program::tasks`.
#[derive(Debug, Clone, PartialEq)]
pub enum ControllerRequest {
    /// A file, or a folder with its contents.
    File {
        task: usize,
        kind: FileKind,
        name: String,
    },
    /// `include_vars`, with its arguments.
    Vars {
        task: usize,
        args: Map<String, Value>,
    },
    /// The `vars_files` that are read during the run, since their names may depend on facts.
    VarsFiles {
        files: Vec<Value>,
    },
    /// `include_tasks` or `include_role`, with its arguments.
    Include {
        task: usize,
        args: Map<String, Value>,
        /// The number of the host's earlier inclusions with handlers. Each inclusion gets its own copy of its handlers.
        inclusion: usize,
    },
    Lookup {
        task: usize,
        plugin: String,
        terms: Vec<Value>,
        options: Map<String, Value>,
    },
    /// A filter, test or lookup in Python.
    Plugin(Box<PluginCall>),
    /// A further call of a lookup whose answer differs each time, such as a new password. `number` counts from 1.
    Repeated {
        number: usize,
        request: Box<ControllerRequest>,
    },
    /// Whether an action plugin runs for a task with this action.
    HasActionPlugin(String),
    /// The description of a module in Python.
    PythonModule(ModuleQuery),
    /// The Python packages that a host lacks, by their digests.
    PythonArchives(Vec<String>),
    /// The variables of a host.
    HostVars {
        host: String,
    },
    /// Runs a module on another host, or on the controller.
    RunModule {
        host: String,
        call: Box<Call>,
        user: RemoteUser,
        /// Assign the facts in the result to `host`, and not to the task's own host.
        delegate_facts: bool,
    },
    /// Runs a call that the task's own host cannot make by itself, such as `reboot` or `fetch`.
    RunOnHost {
        target: Target,
        call: Box<Call>,
        user: Option<Become>,
    },
    /// An action that affects other hosts or the whole run: `add_host`, `group_by`, `pause`, `clear_host_errors`, or a
    /// delegated `set_fact`. For `set_fact`, `args` has the target host and its new variables.
    GlobalAction {
        action: String,
        args: Map<String, Value>,
    },
}

/// Determines the user and the connection for [`ControllerRequest::RunModule`].
#[derive(Debug, Clone, PartialEq)]
pub enum RemoteUser {
    /// `connection: local`: the `become` settings, already resolved from the variables of the task's host.
    LocalConnection(Option<Become>),
    /// `delegate_to`: the task's keywords, which variables of the target host override.
    Delegated {
        task: usize,
        elevation: BecomeOptions,
        keywords: ConnectionKeywords,
        /// The variables of the enclosing includes and of the loop item.
        params: Vec<Vars>,
    },
}

/// The machine on which a module runs, and the login there. Tasks with equal targets share a connection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Target {
    /// The name in the inventory or in `delegate_to`.
    pub host: String,
    /// The module runs on the operator's machine.
    pub is_local: bool,
    /// The rendered connection variables, such as `ansible_host`.
    pub vars: Map<String, Value>,
}

impl Target {
    pub fn local(host: &str) -> Self {
        Self { host: host.to_owned(), is_local: true, vars: Map::new() }
    }
}

/// The rendered keywords of a task that concern its connection.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConnectionKeywords {
    pub connection: Option<String>,
    pub remote_user: Option<String>,
    pub port: Option<String>,
}

/// Options for `become`, from the command line or from a task. A task's keywords override the
/// command line, and a host's variables override the keywords.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BecomeOptions {
    pub is_on: bool,
    pub user: Option<String>,
    pub method: Option<String>,
    pub password: Option<String>,
    pub exe: Option<String>,
    pub flags: Option<String>,
}

impl ControllerRequest {
    /// Whether the answer depends on other hosts, which must have reached the same task.
    pub fn needs_other_hosts(&self) -> bool {
        matches!(self, Self::HostVars { .. } | Self::RunModule { .. } | Self::GlobalAction { .. })
    }

    /// The request for a call that `number` equal calls precede.
    pub(crate) fn repeated(self, number: usize) -> Self {
        match number > 0 && self.is_volatile() {
            true => Self::Repeated { number, request: Box::new(self) },
            false => self,
        }
    }

    /// Whether the answer differs each time, and is therefore valid for only one loop item or attempt.
    pub(crate) fn is_volatile(&self) -> bool {
        const PLUGINS: &[&str] = &["lines", "now", "password", "pipe", "url"];
        matches!(self, Self::Lookup { plugin, .. } if PLUGINS.contains(&plugin.as_str()))
            || matches!(self, Self::Plugin(_) | Self::PythonArchives(_) | Self::Repeated { .. })
    }

    /// Whether a task that changes files of the controller can change the answer.
    fn reads_files(&self) -> bool {
        match self {
            Self::File { kind, .. } => *kind != FileKind::Module,
            Self::Lookup { .. } | Self::Vars { .. } => !self.is_volatile(),
            _ => false,
        }
    }

    /// Whether the cached answer to `other` also answers `self`. The arguments of actions are not compared, since
    /// rendering them again may give other values, such as a later timestamp.
    fn is_answered_by(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::RunModule { host, call, .. },
                Self::RunModule { host: other_host, call: other_call, .. },
            ) => host == other_host && call.module == other_call.module,
            (Self::RunOnHost { call, .. }, Self::RunOnHost { call: other_call, .. }) => {
                call.module == other_call.module
            }
            (
                Self::GlobalAction { action, .. },
                Self::GlobalAction { action: other_action, .. },
            ) => action == other_action,
            // A task that is evaluated again does not know which packages were missing.
            (Self::PythonArchives(_), Self::PythonArchives(_)) => true,
            _ => self == other,
        }
    }

    /// Whether the request is an action: it has side effects, so its answer may be used only once.
    fn is_action(&self) -> bool {
        matches!(self, Self::RunModule { .. } | Self::RunOnHost { .. } | Self::GlobalAction { .. })
    }
}

/// Layers of variables, highest precedence first. The flag is true if a layer's values are rendered as templates.
pub type HostVars = Vec<(Vars, bool)>;

/// The answer to a [`ControllerRequest`].
#[derive(Debug, Clone, PartialEq)]
pub enum Answer {
    Files {
        /// The path of the file on the controller.
        path: String,
        files: Vec<Attachment>,
    },
    Vars {
        vars: Map<String, Value>,
        /// The paths of the files that were read. An empty string stands for a missing file in `vars_files`.
        files: Vec<String>,
        /// Whether a file of `include_vars` is encrypted, or has an encrypted value.
        has_secrets: bool,
    },
    /// The included tasks were loaded into `Program::blocks`, at index `block`.
    Block {
        block: usize,
        /// The handlers of this inclusion, as indices into `Program::handlers`.
        handlers: std::ops::Range<usize>,
        /// The included file, as the output shows it.
        path: String,
        /// Warnings about the file, for the first host that includes it.
        warnings: Vec<String>,
    },
    Value(Value),
    /// `None`: there is no such host.
    HostVars(Option<HostVars>),
    /// The `delegate_to` host is unreachable, with this error.
    Unreachable(String),
    /// The request failed with this error.
    Failed(String),
}

impl Answer {
    pub(crate) fn of_plugin(reply: Result<PluginReply, String>) -> Self {
        reply.map_or_else(Self::Failed, |reply| Self::Value(serde_json::json!(reply)))
    }

    /// The value, for requests that are answered with a serialized `T`.
    ///
    /// # Errors
    /// The request has failed.
    pub(crate) fn into_typed<T: DeserializeOwned>(self) -> Result<T, String> {
        match self {
            Self::Value(value) => serde_json::from_value(value).map_err(|error| error.to_string()),
            Self::Failed(cause) => Err(cause),
            _ => Err("the operator's machine did not return a value".to_owned()),
        }
    }

    /// The path and the file, if the answer is a single file.
    ///
    /// # Errors
    /// The answer is a folder, an error, or not a file.
    pub fn into_file(self) -> Result<(String, Attachment), String> {
        match self {
            Self::Files { path, files } => match files.into_iter().next() {
                Some(file) if file.path.is_empty() => Ok((path, file)),
                _ => Err(format!("{path} is a directory")),
            },
            Self::Failed(cause) => Err(cause),
            _ => Err("the operator's machine did not return a file".to_owned()),
        }
    }

    /// The total size of the answer's files and strings, in bytes.
    pub fn size(&self) -> usize {
        match self {
            Self::Files { files, .. } => {
                files.iter().filter_map(|file| file.content.as_ref()).map(Vec::len).sum()
            }
            Self::Vars { vars, .. } => vars.values().map(size).sum(),
            Self::Value(value) => size(value),
            Self::Block { .. } | Self::HostVars(_) | Self::Unreachable(_) | Self::Failed(_) => 0,
        }
    }
}

fn size(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(size).sum(),
        Value::Object(map) => map.iter().map(|(key, value)| key.len() + size(value)).sum(),
        _ => 0,
    }
}
