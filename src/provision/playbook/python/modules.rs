//! Finds modules in Python, and packs their files for hosts.

use super::{Python, State, install_ansible_for, install_collection};
use mesoform_modules::{PythonArchive, PythonModule, PythonPackage};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Built-in modules whose action plugin only copies files to the host, or chooses between equal modules.
const OPTIONAL_ACTION_PLUGINS: &[&str] =
    &["assemble", "command", "copy", "dnf", "unarchive", "uri"];

const NEEDS_ACTION: &str = "these arguments need its action plugin";

/// Paths on this machine, by their name in a package.
type Files = BTreeMap<String, PathBuf>;

/// The module that a task names.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ModuleQuery {
    pub name: String,
    /// The collections to search for a name without a collection.
    pub collections: Vec<String>,
    /// The arguments that the built-in module of this name lacks: see [`mesoform_modules::lacking_arguments`].
    pub arguments: Map<String, Value>,
}

#[derive(Debug, Deserialize)]
pub struct FoundModule {
    /// The name with its collection. Modules of `library/` have none.
    pub name: String,
    import_name: String,
    version: String,
    is_python: bool,
    has_action_plugin: bool,
    accepts_arguments: bool,
    interpreter: String,
    operator_interpreter: String,
    packages: BTreeMap<String, Files>,
}

/// What hosts need to know about a module.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PackedModule {
    pub module: PythonModule,
    /// The setting `interpreter_python` of `ansible.cfg`.
    pub interpreter: String,
    /// The Python that has ansible-core, for tasks on `localhost`.
    pub operator_interpreter: String,
}

/// Why a module cannot run in Python.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MissingModule {
    /// Ansible has no such module either, or no such arguments.
    Unknown,
    /// This machine has no ansible-core to ask. The text says what to install.
    NoAnsible(String),
    /// The text says what to install.
    NoCollection(String),
    /// The module exists. The text says why it cannot run.
    Unusable(String),
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Reply {
    Module(Box<FoundModule>),
    Missing { collection: Option<String> },
}

/// The modules that tasks have used, so that all hosts get the same files.
#[derive(Default)]
pub(super) struct Packed {
    modules: Vec<(ModuleQuery, PackedModule)>,
    archives: BTreeMap<Files, PythonArchive>,
}

impl ModuleQuery {
    /// Ansible's own version of the built-in module `name`, which lacks these arguments.
    pub fn for_arguments(name: &str, name_as_written: &str, arguments: Map<String, Value>) -> Self {
        let name = match name {
            // Current versions have one module for both programs.
            "yum" => "dnf",
            _ if name_as_written.ends_with(name) => name_as_written,
            _ => name,
        };
        Self { name: name.to_owned(), collections: Vec::new(), arguments }
    }
}

impl Python {
    /// # Errors
    /// The module cannot run.
    pub(crate) fn find_module(&self, query: &ModuleQuery) -> Result<FoundModule, MissingModule> {
        self.lock().find_module(query)
    }

    /// Finds a module, and packs its files for [`Self::archives`].
    ///
    /// # Errors
    /// The module cannot run.
    pub(crate) fn pack_module(&self, query: &ModuleQuery) -> Result<PackedModule, MissingModule> {
        let mut state = self.lock();
        if let Some((_, packed)) = state.packed.modules.iter().find(|(known, _)| known == query) {
            return Ok(packed.clone());
        }
        let found = state.find_module(query)?;
        let mut packages = Vec::new();
        for (path, files) in found.packages {
            let digest = state.packed.add(files).map_err(MissingModule::Unusable)?;
            packages.push(PythonPackage { path, digest });
        }
        let packed = PackedModule {
            module: PythonModule {
                import_name: found.import_name,
                version: found.version,
                packages,
            },
            interpreter: found.interpreter,
            operator_interpreter: found.operator_interpreter,
        };
        state.packed.modules.push((query.clone(), packed.clone()));
        Ok(packed)
    }

    /// The contents of packed archives, by digest.
    pub(crate) fn archives(&self, digests: &[String]) -> BTreeMap<String, String> {
        let state = self.lock();
        let wanted = state.packed.archives.values().filter(|it| digests.contains(&it.digest));
        wanted.map(|archive| (archive.digest.clone(), archive.content.clone())).collect()
    }
}

impl State {
    fn find_module(&mut self, query: &ModuleQuery) -> Result<FoundModule, MissingModule> {
        if !self.has_ansible() {
            return Err(MissingModule::NoAnsible(install_ansible_for(&query.name)));
        }
        let found = match self.call("find_module", json!(query)).map_err(MissingModule::Unusable)? {
            Reply::Module(found) => *found,
            Reply::Missing { collection: None } => return Err(MissingModule::Unknown),
            Reply::Missing { collection: Some(name) } => {
                return Err(MissingModule::NoCollection(install_collection(&name)));
            }
        };
        let core_name = found.name.strip_prefix("ansible.builtin.");
        let is_optional = core_name.is_some_and(|name| OPTIONAL_ACTION_PLUGINS.contains(&name));
        let unusable = |cause: &str| Err(MissingModule::Unusable(cause.to_owned()));
        match found {
            FoundModule { accepts_arguments: false, .. } => Err(MissingModule::Unknown),
            FoundModule { has_action_plugin: true, .. } if !is_optional => unusable(NEEDS_ACTION),
            FoundModule { is_python: false, .. } => unusable("it is not written in Python"),
            found => Ok(found),
        }
    }
}

impl Packed {
    /// Packs the files once, and returns the digest of their archive.
    fn add(&mut self, files: Files) -> Result<String, String> {
        if let Some(archive) = self.archives.get(&files) {
            return Ok(archive.digest.clone());
        }
        let archive = PythonArchive::pack(&files).map_err(|error| error.to_string())?;
        Ok(self.archives.entry(files).or_insert(archive).digest.clone())
    }
}

impl MissingModule {
    /// The message about a module that is not built in. `closest_name`: a built-in module with a similar name.
    pub fn message(&self, name: &str, closest_name: Option<&str>) -> String {
        let cause = match self {
            Self::Unusable(cause) => format!("the module '{name}' cannot run: {cause}"),
            _ => format!("there is no module '{name}'"),
        };
        match (self, mesoform_modules::substitute(name), closest_name) {
            // Modules for Windows are not written in Python.
            (_, Some(other), _) if name.contains("win_") => format!("{cause}; use {other}"),
            (Self::NoAnsible(cure) | Self::NoCollection(cure), Some(other), _) => {
                format!("{cause}; to run it in Python, {cure}; or use {other}")
            }
            (Self::NoAnsible(cure), None, Some(closest)) => {
                format!("{cause}; did you mean '{closest}'? For modules in Python, {cure}")
            }
            (Self::NoAnsible(cure) | Self::NoCollection(cure), None, _) => {
                format!("{cause}; to run it in Python, {cure}")
            }
            (_, Some(other), _) => format!("{cause}; use {other}"),
            (Self::Unknown, None, Some(closest)) => format!("{cause}; did you mean '{closest}'?"),
            _ => cause,
        }
    }

    /// The message about a module in `library/`.
    pub fn message_about_own_module(&self, name: &str) -> String {
        match self {
            Self::NoAnsible(cure) => {
                format!("the module '{name}' imports Ansible's library; {cure}")
            }
            other => other.message(name, None),
        }
    }

    /// The message about arguments that a built-in module lacks. `cause` is that module's own message.
    pub fn message_about_arguments(&self, cause: &str) -> String {
        let end = if cause.ends_with('?') { "" } else { "." };
        match self {
            Self::NoAnsible(cure) | Self::NoCollection(cure) => {
                format!("{cause}{end} If Ansible's own module accepts this, {cure}")
            }
            Self::Unknown | Self::Unusable(_) => cause.to_owned(),
        }
    }
}
