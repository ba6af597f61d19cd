//! The network of a rig (the environment of one test): a namespace with a bridge that connects the
//! hosts. The namespace itself acts as the operator's machine, on which `mesoform` runs.

use std::fs::File;
use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread::JoinHandle;
use std::time::Duration;

use nix::sched::{CloneFlags, setns};

use crate::run::{Run, run};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);
/// The address of the operator's machine. Hosts have addresses from .11 on.
pub(crate) const OPERATOR: Ipv4Addr = Ipv4Addr::new(10, 77, 0, 1);
/// Ports of the container registry and the package archive on the operator's machine.
pub(crate) const REGISTRY_PORT: u16 = 5000;
pub(crate) const PACKAGES_PORT: u16 = 5080;
pub(crate) const BRIDGE: &str = "br0";

/// A network namespace with the name of its rig.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    pub name: String,
}

impl Network {
    pub fn create(name: &str) -> Self {
        let network = Self { name: name.to_owned() };
        ip(&["netns", "add", name]).expect_success();
        for line in [
            "link set lo up".to_owned(),
            format!("link add {BRIDGE} type bridge forward_delay 0"),
            format!("address add {OPERATOR}/24 dev {BRIDGE}"),
            format!("link set {BRIDGE} up"),
        ] {
            network.ip(&line).expect_success();
        }
        network
    }

    pub fn remove(name: &str) {
        if namespace_file(name).exists() {
            ip(&["netns", "delete", name]);
        }
    }

    /// Runs a program in the namespace. Uses `nsenter`, since `ip netns exec` would hide the
    /// control groups.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--net={}", namespace_file(&self.name).display()))
            .arg("--")
            .arg(program);
        command
    }

    pub fn ip(&self, line: &str) -> Run {
        ip(&["-n", &self.name].into_iter().chain(line.split(' ')).collect::<Vec<_>>())
    }

    /// Limits the sending rate of the operator's machine. Traffic between hosts is not limited.
    pub fn slow_down(&self, rate: &str) {
        let mut tc = Command::new("tc");
        tc.args(["-n", &self.name, "qdisc", "replace", "dev", BRIDGE, "root", "tbf"]);
        run(tc.args(["rate", rate, "burst", "64kb", "latency", "100ms"]), COMMAND_TIMEOUT)
            .expect_success();
    }

    /// Bytes that the operator's machine has sent to the hosts.
    pub fn sent(&self) -> u64 {
        let links = self.ip(&format!("-s -j link show {BRIDGE}")).expect_success();
        let links: serde_json::Value = serde_json::from_str(&links.stdout).unwrap();
        links[0]["stats64"]["tx"]["bytes"].as_u64().unwrap()
    }

    /// Whether an sshd answers at the address.
    pub fn has_sshd(&self, address: Ipv4Addr) -> bool {
        self.inside(move || {
            let address = SocketAddr::from((address, 22));
            let Ok(mut stream) = TcpStream::connect_timeout(&address, Duration::from_secs(1))
            else {
                return false;
            };
            let _ = stream.set_read_timeout(Some(Duration::from_secs(5)));
            let mut banner = [0; 4];
            stream.read_exact(&mut banner).is_ok() && &banner == b"SSH-"
        })
    }

    /// Runs a closure in a thread in the namespace.
    pub fn inside<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.spawn_inside(work).join().unwrap()
    }

    /// Like [`Self::inside`], without waiting for the thread.
    pub fn spawn_inside<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        let namespace = File::open(namespace_file(&self.name)).unwrap();
        std::thread::spawn(move || {
            setns(namespace, CloneFlags::CLONE_NEWNET).unwrap();
            work()
        })
    }
}

fn namespace_file(name: &str) -> PathBuf {
    Path::new("/run/netns").join(name)
}

fn ip(args: &[&str]) -> Run {
    run(Command::new("ip").args(args), COMMAND_TIMEOUT)
}
