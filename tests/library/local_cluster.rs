//! A cluster on one machine, started by an unprivileged user. The cluster runs in the test's own
//! network namespace, where the default ports are free.

use std::fs;
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::base;
use crate::binary;
use crate::rig::Rig;
use crate::run::{Run, Running, run};
use crate::wait::eventually;

const TIMEOUT: Duration = Duration::from_secs(240);

/// An unprivileged user with a home folder and the mesoform binary.
pub struct User<'a> {
    rig: &'a Rig,
    /// Unique, so that all processes of this user belong to the test.
    uid: u32,
    home: PathBuf,
}

/// A running `mesoform up` of a [`User`].
pub struct LocalCluster {
    pub process: Running,
    output: PathBuf,
}

impl<'a> User<'a> {
    pub fn new(rig: &'a Rig) -> Self {
        Self::with_binary(rig, &binary::tested())
    }

    /// A user with the aarch64 binary, which runs by emulation.
    pub fn with_aarch64(rig: &'a Rig) -> Self {
        // Creating the aarch64 image also installs the emulator.
        base::aarch64_image();
        Self::with_binary(rig, &binary::for_aarch64())
    }

    fn with_binary(rig: &'a Rig, binary: &Path) -> Self {
        let uid = 200_000 + rand::random_range(0..1_000_000);
        // Use the temporary folder, since unprivileged users cannot enter the test's folder.
        let home = std::env::temp_dir().join(format!("mesoform-user-{uid}"));
        fs::create_dir(&home).unwrap();
        let user = Self { rig, uid, home };
        fs::copy(binary, user.home.join("mesoform")).unwrap();
        chown(&user.home, Some(uid), Some(uid)).unwrap();
        user
    }

    pub fn home(&self) -> &Path {
        &self.home
    }

    /// Runs a shell command as the user.
    #[track_caller]
    pub fn run(&self, line: &str) -> Run {
        run(&mut self.shell(line), TIMEOUT)
    }

    /// Starts `mesoform up` with these arguments. The output goes to a file.
    #[track_caller]
    pub fn start_local_cluster(&self, args: &str) -> LocalCluster {
        let output = self.home.join(format!("output-{}", rand::random::<u32>()));
        let line = format!("exec ./mesoform up {args} >{} 2>&1", output.display());
        let process = Running::start(&mut self.shell(&line));
        LocalCluster { process, output }
    }

    /// Command lines of all processes of the user.
    pub fn processes(&self) -> Vec<String> {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let commands = entries.filter_map(|entry| {
            let status = fs::read_to_string(entry.path().join("status")).ok()?;
            let line = status.lines().find(|line| line.starts_with("Uid:"))?;
            let uid: u32 = line.split_whitespace().nth(1)?.parse().ok()?;
            // Zombies have no command line.
            let command = fs::read(entry.path().join("cmdline")).ok()?;
            let command = String::from_utf8_lossy(&command).replace('\0', " ");
            (uid == self.uid && !command.is_empty()).then_some(command)
        });
        commands.collect()
    }

    #[track_caller]
    pub fn expect_no_processes(&self) {
        eventually("no process is left", TIMEOUT, || self.processes().is_empty());
    }

    fn shell(&self, line: &str) -> Command {
        let id = self.uid.to_string();
        let mut command = self.rig.program("unshare");
        // An empty /run hides the sockets of the machine's services.
        command.args(["--mount", "sh", "-c", "mount -t tmpfs tmpfs /run && exec \"$@\"", "sh"]);
        command.args(["setpriv", "--reuid", &id, "--regid", &id, "--clear-groups", "env", "-i"]);
        command.arg(format!("HOME={}", self.home.display())).arg("no_proxy=*");
        command.args(["PATH=/usr/local/bin:/usr/bin:/bin", "sh", "-c", line]);
        command.current_dir(&self.home);
        command
    }
}

impl Drop for User<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- processes of the user\n{:#?}", self.processes());
            let logs = "tail -n 20 output-* */var/log/*.log";
            eprintln!("{}", run(&mut self.shell(logs), TIMEOUT).stdout);
        }
        // Run as the user, so that -1 means all processes of this user.
        run(&mut self.shell("kill -KILL -1"), TIMEOUT);
        let _ = fs::remove_dir_all(&self.home);
    }
}

impl LocalCluster {
    /// Waits until the command reports that the cluster is running.
    #[track_caller]
    pub fn expect_up(&mut self) {
        eventually("the cluster is up", TIMEOUT, || {
            assert!(self.process.is_running(), "`mesoform up` has ended:\n{}", self.output());
            self.output().contains("The cluster is running")
        });
    }

    /// The output so far.
    pub fn output(&self) -> String {
        fs::read_to_string(&self.output).unwrap_or_default()
    }
}
