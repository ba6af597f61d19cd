//! Runs Ansible's own modules with the Python of this machine.
//!
//! A call names the Python packages of its module by their digests. If the cache of the task's user lacks some of them,
//! the result lists them, and the caller repeats the call with their archives.

mod packages;
mod server;
mod unarchive;

pub use packages::{PythonArchive, PythonPackage};
pub use server::PythonServers;

use crate::error::Result;
use crate::system::private_folder;
use crate::{Command, JsonStyle, ModuleError, Outcome, System, printed_result, split_words};
use packages::Cache;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;

/// The field of a result that lists the digests of missing packages. The module has not run.
pub const MISSING_PACKAGES: &str = "mesoform_missing_packages";

/// Runs `start.py` in the folder of the packages. On the command line, its text would match many patterns of `pkill -f`.
const START: &str = "import sys;exec(open(sys.argv[1]+'/.start').read())";

/// The minor versions of Python 3 that are searched for. As in Ansible, the newest one has priority, since the default of
/// some systems is too old for ansible-core.
const VERSIONS: RangeInclusive<u8> = 8..=14;

/// A module in Python, with the packages that it imports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PythonModule {
    /// The name for `import`, such as `ansible.modules.subversion`.
    pub import_name: String,
    /// The version of ansible-core that the packages come from.
    pub version: String,
    pub packages: Vec<PythonPackage>,
}

/// The part of a [`crate::Call`] that only modules in Python need.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PythonCall {
    pub module: PythonModule,
    /// The command line of Python. `None`: it is searched for.
    pub interpreter: Option<String>,
    /// The archives of missing packages in base64, by digest.
    pub archives: BTreeMap<String, String>,
    /// Why the call needs Python, as the start of a sentence.
    pub reason: String,
    /// Keeps the module from writing its arguments to the system's log.
    pub no_log: bool,
    pub verbosity: u8,
}

impl PythonCall {
    /// The result that asks for missing packages. `None` if the module can run, or if there is no Python to run it.
    pub(crate) fn request_for_packages(&self, system: &System) -> Option<Map<String, Value>> {
        self.command(system).ok()?;
        let cache = Cache::of_home(&system.home);
        let digests = self.module.packages.iter().map(|package| package.digest.as_str());
        let is_missing = |digest: &&str| !self.archives.contains_key(*digest) && !cache.has(digest);
        let missing: Vec<&str> = digests.filter(is_missing).collect();
        let error = ModuleError::new("the host lacks the Python packages of the module");
        (!missing.is_empty()).then(|| error.with(MISSING_PACKAGES, missing).result())
    }

    /// Runs the module. `name` is its name in messages.
    pub(crate) fn run(
        &self,
        name: &str,
        mut arguments: Map<String, Value>,
        system: &System,
        servers: &PythonServers,
    ) -> Result<Outcome> {
        if name == "unarchive"
            && let Some(outcome) = unarchive::skipped(&arguments, system)
        {
            return Ok(outcome);
        }
        let command = self.command(system)?;
        let _archive = unarchive::store_archive(&mut arguments, system)?;
        let folder = private_folder()?;
        let (root, temporary) = (folder.path().join("packages"), folder.path().join("tmp"));
        fs::create_dir(&temporary).map_err(ModuleError::io("cannot create", &temporary))?;
        let settings = [
            ("check_mode", json!(system.check)),
            ("diff", json!(system.diff)),
            ("keep_remote_files", json!(false)),
            ("module_name", json!(name)),
            ("no_log", json!(self.no_log)),
            ("remote_tmp", json!("~/.ansible/tmp")),
            ("syslog_facility", json!("LOG_USER")),
            ("tmpdir", json!(format!("{}/", temporary.display()))),
            ("verbosity", json!(self.verbosity)),
            ("version", json!(self.module.version)),
        ];
        arguments.extend(settings.map(|(name, value)| (format!("_ansible_{name}"), value)));
        let arguments = JsonStyle::default().write(&json!({ "ANSIBLE_MODULE_ARGS": arguments }));
        let mut cache = Cache::of_home(&system.home);
        if !cache.create() {
            // Users such as `nobody` have no home folder. Their packages last for one call.
            cache = Cache::new(folder.path().join("cache"));
        } else if let Some(output) = servers.run(self, &command, &arguments, system) {
            return printed_result::parse(&output?);
        }
        cache.link(&self.module, &self.archives, &root)?;
        let command =
            command.args(["-c", START, &root.display().to_string(), &self.module.import_name]);
        printed_result::parse(&system.run(&command.stdin(arguments))?)
    }

    /// The command that starts Python.
    fn command(&self, system: &System) -> Result<Command> {
        let reason = &self.reason;
        let Some(line) = &self.interpreter else {
            let found = find_interpreter(system);
            return found.map(|path| Command::new(&path.display().to_string())).ok_or_else(|| {
                ModuleError::new(format!(
                    "{reason} needs Python, which is not installed on this host; install the package python3, \
                     for example with an earlier task `package: name=python3`"
                ))
            });
        };
        let words = split_words(line)?;
        match words.split_first().filter(|(program, _)| system.which(program).is_some()) {
            Some((program, options)) => Ok(Command::new(program).args(options)),
            None => Err(ModuleError::new(format!(
                "{reason} needs Python, and '{line}' is not installed on this host; install it, or correct \
                 ansible_python_interpreter"
            ))),
        }
    }
}

/// The newest Python of the host.
pub(crate) fn find_interpreter(system: &System) -> Option<std::path::PathBuf> {
    // Version managers such as pyenv put names into `PATH` that do not work.
    let by_version = VERSIONS.rev().flat_map(|minor| {
        ["/usr/local/bin", "/usr/bin"].map(|folder| format!("{folder}/python3.{minor}"))
    });
    let others = ["/usr/bin/python3", "python3", "/usr/libexec/platform-python"];
    by_version.chain(others.map(Into::into)).find_map(|it| system.which(&it))
}
