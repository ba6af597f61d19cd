use crate::{Targets, peak_memory};
use mesoform_tests::Rig;
use std::cell::{Cell, OnceCell};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// Time limit for one run of a program.
const RUN_TIMEOUT: Duration = Duration::from_secs(900);

/// Runs playbooks with mesoform, ansible-core and Mitogen. Installs ansible-core and Mitogen before
/// their first use.
pub struct Provisioners<'a> {
    rig: &'a Rig,
    /// The folder of the installed programs.
    install_dir: OnceCell<PathBuf>,
    peak_memory: Cell<u64>,
}

impl<'a> Provisioners<'a> {
    pub fn new(rig: &'a Rig) -> Self {
        Self { rig, install_dir: OnceCell::new(), peak_memory: Cell::new(0) }
    }

    /// Runs `site.yml` in the operator's folder. `dir` sets the playbook's variable `dir`.
    pub fn mesoform(&self, targets: &Targets, dir: &str) -> Duration {
        let dir = format!("dir={dir}");
        let args = ["play", "site.yml", "-i", &targets.inventory, "-e", &dir];
        let begin = Instant::now();
        let mut running = self.rig.start_mesoform(&args);
        let process = running.pid().to_string();
        while running.is_running() && begin.elapsed() < RUN_TIMEOUT {
            self.peak_memory.set(self.peak_memory.get().max(peak_memory(&process)));
            std::thread::sleep(Duration::from_millis(2));
        }
        running.wait(Duration::ZERO).expect_success().took
    }

    /// The peak memory of all runs of mesoform, in KiB.
    pub fn peak_memory(&self) -> u64 {
        self.peak_memory.get()
    }

    /// Same as [`Self::mesoform`], with ansible-core, pipelining and 25 forks.
    pub fn ansible(&self, targets: &Targets, dir: &str) -> Duration {
        self.time(self.ansible_playbook(targets, dir))
    }

    /// Same as [`Self::ansible`], with Mitogen.
    pub fn mitogen(&self, targets: &Targets, dir: &str) -> Duration {
        let mut command = self.ansible_playbook(targets, dir);
        command.env("ANSIBLE_STRATEGY", "mitogen_linear");
        command.env("ANSIBLE_STRATEGY_PLUGINS", self.installed("strategy"));
        self.time(command)
    }

    fn ansible_playbook(&self, targets: &Targets, dir: &str) -> Command {
        let mut command = self.command(&self.installed("ansible-playbook"));
        command.args(["site.yml", "-f", "25", "-i", &targets.inventory, "-e"]);
        command.arg(format!("dir={dir}")).env("ANSIBLE_PIPELINING", "1");
        command
    }

    /// The path of a program or folder that `tests/oracles/provisioners.sh` installs. The first call runs this script.
    pub fn installed(&self, name: &str) -> PathBuf {
        let install = || {
            let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/oracles/provisioners.sh");
            let output = Command::new(script).stderr(Stdio::inherit()).output().unwrap();
            assert!(output.status.success(), "{script} failed");
            PathBuf::from(String::from_utf8(output.stdout).unwrap().trim())
        };
        self.install_dir.get_or_init(install).join(name)
    }

    /// Builds a command that runs on the operator's machine, with a timeout.
    pub fn command(&self, program: &Path) -> Command {
        let mut command = self.rig.program("timeout");
        command.arg(RUN_TIMEOUT.as_secs().to_string()).arg(program);
        // Ansible refuses other encodings.
        command.env("LC_ALL", "C.UTF-8");
        command
    }

    /// Runs a command, which must succeed, and returns the time.
    pub fn time(&self, mut command: Command) -> Duration {
        // Logs to a file, since background processes of Ansible would keep a pipe open.
        let path = self.rig.dir().join("output.log");
        let log = File::create(&path).unwrap();
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let begin = Instant::now();
        let status = command.status().unwrap();
        let took = begin.elapsed();
        let output = || fs::read_to_string(&path).unwrap_or_default();
        assert!(status.success(), "{command:?}: {status}\n{}", output());
        took
    }
}
