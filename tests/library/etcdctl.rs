//! Runs Debian's `etcdctl`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::cluster::Cluster;
use crate::host::Host;
use crate::run::{Run, run};

/// Longer than `etcdctl`'s own timeouts.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
/// The defaults are 5 s per call and 2 s per connection, which is too short for a busy machine.
const TIMEOUT_OPTIONS: [&str; 2] = ["--command-timeout=20s", "--dial-timeout=10s"];
const CLIENT_PORT: u16 = 2379;
/// Puts keys of 500 kB until one is refused. The arguments are the options of `etcdctl`.
const FILL: &str = "head -c 500000 /dev/zero | tr '\\0' v >filler && i=0 && \
    while i=$((i + 1)) && etcdctl \"$@\" put \"filler/$i\" <filler; do :; done";

/// A running `etcdctl watch`. Dropping it kills the process.
pub struct Watch {
    child: Child,
    output: PathBuf,
}

impl Cluster<'_> {
    /// Runs `etcdctl` with the operator's certificate. Its endpoints are `voters`, which are
    /// servers of the bundled key-value store.
    #[track_caller]
    pub fn etcdctl(&self, voters: &[&Host], args: &[&str]) -> Run {
        run(self.etcdctl_command(voters).args(args), COMMAND_TIMEOUT)
    }

    /// Like [`Self::etcdctl`], without a client certificate.
    #[track_caller]
    pub fn etcdctl_without_certificate(&self, voters: &[&Host], args: &[&str]) -> Run {
        let mut command = self.rig().program("etcdctl");
        command.arg("--cacert").arg(self.operator_dir().join("ca.crt")).arg(endpoints(voters));
        run(command.args(TIMEOUT_OPTIONS).args(args), COMMAND_TIMEOUT)
    }

    /// Puts keys below `filler/` until the voters refuse one. The output contains their error.
    #[track_caller]
    pub fn fill_voters(&self, voters: &[&Host]) -> Run {
        let mut shell = self.rig().program("sh");
        run(shell.args(["-c", FILL, "sh"]).args(self.etcdctl_options(voters)), COMMAND_TIMEOUT)
    }

    /// Starts `etcdctl watch KEY`.
    #[track_caller]
    pub fn watch(&self, voters: &[&Host], key: &str) -> Watch {
        let output = self.rig().dir().join(format!("watch-{key}"));
        let file = File::create(&output).unwrap();
        let mut command = self.etcdctl_command(voters);
        command.args(["watch", key]).stdin(Stdio::null());
        let child = command.stderr(file.try_clone().unwrap()).stdout(file).spawn().unwrap();
        Watch { child, output }
    }

    fn etcdctl_command(&self, voters: &[&Host]) -> Command {
        let mut command = self.rig().program("etcdctl");
        command.args(self.etcdctl_options(voters));
        command
    }

    /// Options for the operator's certificate and these voters.
    fn etcdctl_options(&self, voters: &[&Host]) -> Vec<String> {
        let files = [("cacert", "ca.crt"), ("cert", "operator.crt"), ("key", "operator.key")];
        let folder = self.operator_dir();
        let files =
            files.map(|(option, name)| format!("--{option}={}", folder.join(name).display()));
        let timeouts = TIMEOUT_OPTIONS.map(str::to_owned);
        files.into_iter().chain([endpoints(voters)]).chain(timeouts).collect()
    }
}

fn endpoints(voters: &[&Host]) -> String {
    let urls = voters.iter().map(|host| format!("https://{}:{CLIENT_PORT}", host.address()));
    format!("--endpoints={}", urls.collect::<Vec<_>>().join(","))
}

impl Watch {
    /// Whether the output contains this text so far.
    pub fn has_printed(&self, text: &str) -> bool {
        fs::read_to_string(&self.output).unwrap().contains(text)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
