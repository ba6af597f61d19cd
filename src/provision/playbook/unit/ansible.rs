//! Installs versions of Ansible, and runs playbooks with them.

use super::harness::{RunLog, Site};
use crate::Dialect;
use serde_json::Value;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Whether slow tests are enabled; otherwise, reports the test as skipped. The tests that run Ansible
/// take about a minute.
pub fn is_long_run() -> bool {
    mesoform_skip::needs("ansible");
    let is_long = std::env::var_os("MESOFORM_LONG").is_some();
    if !is_long {
        mesoform_skip::skip("run only with --long");
    }
    is_long
}

/// Runs a script of `tests/oracles`, and returns the path that it prints.
fn install(script: &str, args: &[&str]) -> Result<PathBuf, String> {
    mesoform_skip::needs("ansible");
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/oracles").join(script);
    match Command::new(&script).args(args).output() {
        Ok(output) if output.status.success() => {
            Ok(String::from_utf8(output.stdout).unwrap().trim().into())
        }
        failure => Err(format!("{} did not install Ansible: {failure:?}", script.display())),
    }
}

/// The folder with the programs of ansible-core. If ansible-core cannot be installed, panics in CI
/// and returns `None` elsewhere.
pub fn programs() -> Option<PathBuf> {
    programs_of(&[])
}

/// Like [`programs`], with arguments for `ansible.sh`, such as `oldest`.
pub fn programs_of(version: &[&str]) -> Option<PathBuf> {
    install("ansible.sh", version).inspect_err(|error| mesoform_skip::skip_outside_ci(error)).ok()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Version {
    V1_9,
    V2_7,
    Current,
}

impl Version {
    pub fn dialect(self) -> Dialect {
        if self == Self::Current { Dialect::Modern } else { Dialect::Legacy }
    }

    /// `None` if this version cannot be installed here. Old versions need Python 2.7.
    pub fn install(self) -> Option<Ansible> {
        let old = |number: &str| {
            let installed = install("old_ansible.sh", &[number]);
            installed.inspect_err(|error| mesoform_skip::skip(error)).ok()
        };
        let program = match self {
            Self::V1_9 => old("1.9.6")?,
            Self::V2_7 => old("2.7.18")?,
            Self::Current => programs()?.join("ansible-playbook"),
        };
        Some(Ansible { version: self, program })
    }
}

/// The task, host and status of a result. For `debug` tasks that are named `see`, the status is the
/// message instead of `ok`.
pub type Line = (String, String, String);

/// The results of a run by mesoform.
pub fn lines_of(log: &RunLog) -> Vec<Line> {
    let mut lines = Vec::new();
    for (task, results) in &log.lines {
        for result in results {
            let (host, status) = result.split_once('=').unwrap();
            let status = match status {
                "changed" | "skipped" | "ignored" | "ok" => status,
                "rescued" => "failed",
                failed if failed.starts_with("failed(") => "failed",
                message if task == "see" => message,
                // The message of another `debug` task.
                _ => "ok",
            };
            lines.push((task.clone(), host.to_owned(), status.to_owned()));
        }
    }
    lines
}

/// An installed `ansible-playbook`.
pub struct Ansible {
    version: Version,
    program: PathBuf,
}

pub struct AnsibleLog {
    pub lines: Vec<Line>,
    /// The play recap: how many tasks were ok, changed, failed and so on, by host.
    pub recap: Value,
}

impl Ansible {
    /// Runs `site.yml` on these hosts, all with the connection `local`.
    pub fn run(&self, site: &Site, hosts: &str, options: &[&str]) -> AnsibleLog {
        let inventory = format!("{hosts}[all:vars]\nansible_connection=local\n");
        std::fs::write(site.path("hosts"), inventory).unwrap();
        let mut command = Command::new(&self.program);
        command.arg("-i").args([site.path("hosts"), site.path("site.yml")]).args(options);
        // Old versions need no setting, since their wrapper scripts choose the Python interpreter.
        if self.version == Version::Current {
            let python = self.program.with_file_name("python");
            command.env("ANSIBLE_PYTHON_INTERPRETER", python);
        }
        if self.version == Version::V1_9 {
            command.args(["--forks", "1"]);
        }
        let callbacks = Path::new(env!("CARGO_MANIFEST_DIR")).join("unit/ansible/callbacks");
        let callback = callbacks.join(if self.version == Version::V1_9 { "1.9" } else { "2" });
        // Use files instead of pipes: a hanging worker can outlive Ansible, and would keep pipes
        // open.
        let (stdout, stderr) = (site.path("stdout"), site.path("stderr"));
        let status = command
            .env("ANSIBLE_STDOUT_CALLBACK", "lines")
            .env("ANSIBLE_CALLBACK_PLUGINS", callback)
            .env("ANSIBLE_LOCAL_TEMP", site.path("local"))
            .env("ANSIBLE_REMOTE_TEMP", site.path("remote"))
            // At the end of a play, Ansible waits for its workers. Let it wait longer: a worker
            // that it kills can send a result to the next play, which then hangs.
            .env("ANSIBLE_WORKER_SHUTDOWN_POLL_COUNT", "6000")
            .env("ANSIBLE_WORKER_SHUTDOWN_POLL_DELAY", "0.01")
            .env("HOME", site.path(""))
            .stdin(Stdio::null())
            .stdout(File::create(&stdout).unwrap())
            .stderr(File::create(&stderr).unwrap())
            .status()
            .unwrap();
        let text = std::fs::read_to_string(stdout).unwrap();
        let Some(recap) = text.lines().find(|line| line.starts_with("{\"recap\"")) else {
            let errors = std::fs::read(stderr).unwrap();
            panic!("Ansible failed: {status}\n{text}\n{}", String::from_utf8_lossy(&errors));
        };
        let recap = serde_json::from_str::<Value>(recap).unwrap()["recap"].take();
        let lines = text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        AnsibleLog { lines, recap }
    }
}
