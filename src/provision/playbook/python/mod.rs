//! The Python of the operator's machine. One process finds Ansible's modules, and runs its plugins. It
//! starts at the first question, so playbooks that need no Python never start it.
//!
//! - `process`, `start.py`, `helper.py`: the process, and the program that it runs.
//! - `questions`, `channel.py`: the messages of both sides.
//! - `modules`: finds modules, and packs their files for hosts.
//! - `plugins`: filters, tests and lookups.
//! - `actions`, `actions.py`, `connection.py`: action plugins.
//! - `vars_plugins`, `vars_plugins.py`: vars plugins.
//! - `own_plugins`: the files of the operator's own plugins.
//! - `templating.py`: which texts Ansible's templar may evaluate.

mod actions;
mod modules;
mod own_plugins;
mod plugins;
mod process;
mod questions;
mod vars_plugins;
mod version;

pub use actions::{ActionStep, FoundAction, ModuleKind, ModuleStep, RunningAction, SYNCHRONIZE};
pub use modules::{FoundModule, MissingModule, ModuleQuery, PackedModule};
pub use plugins::{PluginCall, PluginKind, PluginReply};
pub use version::default_ansible_version;

use mesoform_inventory::PluginSettings;
use process::{Process, interpreters_in};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

const INSTALL_ANSIBLE: &str = "install ansible-core on this machine (pipx install ansible-core)";

/// A handle of the Python process. The default is a machine without Python.
#[derive(Clone, Default)]
pub struct Python(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    /// The folders with programs, as in `PATH`. Emptied if they have no Python.
    path: Vec<PathBuf>,
    process: Option<Process>,
    /// The folders of playbooks and roles.
    folders: Vec<PathBuf>,
    /// The folders of `--module-path`.
    module_folders: Vec<PathBuf>,
    /// How many of `folders` the process knows. `None`: it does not know `module_folders` either.
    known_folders: Option<usize>,
    packed: modules::Packed,
    own: own_plugins::OwnPlugins,
    input: questions::OperatorInput,
    login_defaults: Map<String, Value>,
}

impl Python {
    /// The Python that `ansible-playbook` uses, or else `python3`. `module_folders` have modules, as `library/` has.
    pub fn on_path(module_folders: &[PathBuf]) -> Self {
        let path = std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).collect();
        Self::in_folders(path, module_folders)
    }

    /// Like [`Self::on_path`], for the programs in `path`.
    pub(crate) fn in_folders(path: Vec<PathBuf>, module_folders: &[PathBuf]) -> Self {
        let module_folders = module_folders.iter().map(|folder| absolute(folder)).collect();
        Self(Arc::new(Mutex::new(State { path, module_folders, ..State::default() })))
    }

    /// Adds the folder of a playbook or role. As in Ansible, all later tasks can use its modules and plugins.
    pub(crate) fn add_folder(&self, folder: &Path) {
        let (mut state, path) = (self.lock(), absolute(folder));
        if !state.folders.contains(&path) {
            state.folders.push(path);
            for kind in PluginSettings::KINDS {
                state.add_plugins(kind, &folder.join(format!("{kind}_plugins")));
            }
        }
    }

    /// The path of the preferred Python. This does not start it.
    pub(crate) fn interpreter(&self) -> Option<PathBuf> {
        interpreters_in(&self.lock().path).into_iter().next()
    }

    /// The folder of a collection that Ansible finds, such as one of Python's package `ansible`.
    pub(crate) fn find_collection(&self, name: &str) -> Option<PathBuf> {
        self.lock().call("find_collection", json!({ "name": name })).ok()?
    }

    /// The full names of the members of a group for `module_defaults`. Without Ansible, no group has any.
    pub(crate) fn group_members(&self, group: &str) -> Result<Vec<String>, String> {
        let mut state = self.lock();
        match state.has_ansible() {
            true => state.call("group_members", json!({ "group": group })),
            false => Ok(Vec::new()),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// The process, which is started if it does not run. `None`: there is no Python.
    fn process(&mut self) -> Option<&mut Process> {
        if self.process.as_ref().is_none_or(|process| process.has_ended) {
            (self.process, self.known_folders) =
                (Process::start(&interpreters_in(&self.path)), None);
        }
        if self.process.is_none() {
            self.path.clear();
        }
        self.process.as_mut()
    }

    fn has_ansible(&mut self) -> bool {
        self.process().is_some_and(|process| process.has_ansible)
    }

    fn call<T: DeserializeOwned>(&mut self, function: &str, arguments: Value) -> Result<T, String> {
        self.process();
        let process = self.process.as_mut().ok_or(INSTALL_ANSIBLE)?;
        if self.known_folders != Some(self.folders.len()) {
            let texts = |paths: &[PathBuf]| -> Vec<String> {
                paths.iter().map(|path| path.display().to_string()).collect()
            };
            let (folders, module_folders) = (
                texts(&self.folders[self.known_folders.unwrap_or(0)..]),
                texts(&self.module_folders),
            );
            let new = json!({ "folders": folders, "module_folders": module_folders });
            process.call::<()>("add_folders", new, &self.input)?;
            self.known_folders = Some(self.folders.len());
        }
        process.call(function, arguments, &self.input)
    }
}

impl fmt::Debug for Python {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Python")
    }
}

fn absolute(folder: &Path) -> PathBuf {
    // The path of the working directory can be empty, which `absolute` refuses.
    std::path::absolute(Path::new(".").join(folder)).unwrap_or_else(|_| folder.to_owned())
}

fn install_collection(name: &str) -> String {
    format!("install the collection {name} (ansible-galaxy collection install {name})")
}

/// The collection in a name such as `community.general.xml`, unless it is part of ansible-core.
fn collection_of(name: &str) -> Option<&str> {
    let (end, _) = name.match_indices('.').nth(1)?;
    Some(&name[..end]).filter(|name| !matches!(*name, "ansible.builtin" | "ansible.legacy"))
}

/// What to install for a module or plugin on a machine without ansible-core.
fn install_ansible_for(name: &str) -> String {
    match collection_of(name) {
        Some(collection) => format!("{INSTALL_ANSIBLE}, and {}", install_collection(collection)),
        None => INSTALL_ANSIBLE.to_owned(),
    }
}
