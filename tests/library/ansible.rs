//! ansible-core on the operator's machine.

use std::process::Command;
use std::time::Duration;

use crate::run::{Run, run};
use crate::{Host, Rig, base, binary};

const TIMEOUT: Duration = Duration::from_secs(600);

/// Runs commands as an operator who has installed ansible-core.
pub struct Ansible<'a> {
    rig: &'a Rig,
    /// The environment variables of the commands.
    variables: Vec<(&'static str, String)>,
}

impl Rig {
    /// Installs ansible-core if it is missing.
    pub fn ansible(&self) -> Ansible<'_> {
        let programs = base::output_path("tests/oracles/ansible.sh", &[]);
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
        Ansible { rig: self, variables: vec![("PATH", path), ("LC_ALL", "C.UTF-8".to_owned())] }
    }

    /// Boots a host with Python, the tested binary, and Ansible's integration suite in `/suite`.
    pub fn ansible_suite_host(&self, name: &str) -> Host {
        let host = self.host_on(&base::output_path("tests/rig/ansible", &[]), name);
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/oracles/ansible_suite/run");
        for (source, destination) in [
            (base::output_path("tests/oracles/ansible_suite.sh", &[]), "suite"),
            (script.into(), "suite/run"),
            (binary::tested(), "usr/local/bin/mesoform"),
        ] {
            let mut copy = Command::new("cp");
            copy.arg("-a").arg(source).arg(host.root().join(destination));
            run(&mut copy, TIMEOUT).expect_success();
        }
        host.boot();
        host
    }
}

impl Ansible<'_> {
    /// Adds the collection `debops.debops` with its roles.
    #[must_use]
    pub fn with_public_roles(mut self) -> Self {
        let folder = base::output_path("tests/oracles/roles.sh", &[]);
        self.variables.push(("ANSIBLE_COLLECTIONS_PATH", folder.display().to_string()));
        self
    }

    /// Runs `ansible-playbook`.
    #[track_caller]
    pub fn playbook(&self, arguments: &[&str]) -> Run {
        run(self.command("ansible-playbook").args(arguments), TIMEOUT)
    }

    /// Runs mesoform, which finds this ansible-core.
    #[track_caller]
    pub fn mesoform(&self, arguments: &[&str]) -> Run {
        run(self.command(&binary::tested().display().to_string()).args(arguments), TIMEOUT)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = self.rig.program(program);
        command.envs(self.variables.clone());
        command
    }
}
