use super::cgroup::ControlGroups;
use super::disk::DiskContent;
use super::{NSENTER, NSPAWN, detached, disk, keys};
use crate::MachineError;
use crate::network::{IP, Network};
use crate::program::run;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// A container boots within seconds, unless the host is busy.
const BOOT_TIMEOUT: Duration = Duration::from_secs(180);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// Runs as process 1 before systemd, since systemd-nspawn mounts the controllers of cgroup v1
/// read-only. Container engines and the limits of tasks must write to them.
const INIT_SCRIPT: &str = r#"
while read -r _ mount_point kind _; do
    [ "$kind" != cgroup ] || mount -o remount,rw,bind "$mount_point"
done </proc/self/mounts
for init in /usr/lib/systemd/systemd /lib/systemd/systemd; do
    [ ! -x $init ] || exec $init
done
exec /sbin/init
"#;

/// A machine that runs in systemd-nspawn.
pub(super) struct Container {
    pub name: String,
    pub address: Ipv4Addr,
    /// The container's name for systemd-nspawn, which also names its control groups and interfaces.
    pub machine: String,
    dir: PathBuf,
    group: ControlGroups,
}

impl Container {
    pub fn new(dir: &Path, network: &Network, number: u8) -> Self {
        let name = format!("node{number}");
        let machine = network.machine_name(number);
        Self {
            address: network.address(number),
            dir: dir.join("machines").join(&name),
            group: ControlGroups::new(format!("mesoform-{machine}")),
            machine,
            name,
        }
    }

    pub fn exists(&self) -> bool {
        self.dir.exists()
    }

    pub fn is_running(&self) -> bool {
        !self.group.processes().is_empty()
    }

    /// The file with the container's public SSH host key.
    pub fn host_key_file(&self) -> PathBuf {
        self.dir.join("ssh_host_ed25519_key.pub")
    }

    /// Mounts the container's disk. A new disk gets its network settings, its keys and the binary.
    pub async fn prepare_disk(&self, content: &DiskContent<'_>) -> Result<(), MachineError> {
        disk::mount(&self.dir, content.base)?;
        // The host key is written last. Without it, the disk is new or incomplete.
        if !self.host_key_file().exists() {
            let root = self.dir.join("root");
            disk::write_settings(&root, &self.name, self.address, &content.keys.public)?;
            disk::create_storage(&self.dir)?;
            if let Some(binary) = content.binary {
                disk::install_binary(&root, binary).await?;
            }
            keys::generate_host_key(&self.dir, &self.name).await?;
        }
        Ok(())
    }

    /// Adds the default route and the name server of the network's gateway, or removes them. The
    /// change applies at once, and after a reboot. The container must have booted.
    pub async fn use_gateway(&self, network: &Network, is_used: bool) -> Result<(), MachineError> {
        let root = self.dir.join("root");
        if disk::has_gateway(&root) == is_used {
            return Ok(());
        }
        let stopped = || self.boot_error("it stopped after the boot".to_owned());
        let init = self.group.init_process().ok_or_else(stopped)?;
        let mut route = NSENTER.command();
        route.arg(format!("--net=/proc/{init}/ns/net")).arg("--").arg(IP.path()).arg("route");
        route.arg(if is_used { "replace" } else { "flush" });
        run(route.args(["default", "via", &network.gateway().to_string()])).await?;
        match is_used {
            true => disk::add_gateway(&root, network),
            false => disk::remove_gateway(&root),
        }
    }

    /// Starts the container, and does not wait until it has booted.
    pub fn boot(&self, network: &Network) -> Result<(), MachineError> {
        let mut command = detached::command(&self.group, &self.dir.join("console"))?;
        command.arg(NSENTER.path()).arg(format!("--net={}", network.namespace().display()));
        command.arg("--").arg(NSPAWN.path());
        command.args(["--quiet", "--register=no", "--keep-unit", "--console=pipe"]);
        command.args(["--resolv-conf=off", "--timezone=off", "--link-journal=no"]);
        command.args([
            "--network-bridge=br0",
            "--machine",
            &self.machine,
            "--hostname",
            &self.name,
        ]);
        command.arg("--directory").arg(self.dir.join("root"));
        command.args(disk::storage_mounts(&self.dir));
        // runc needs keyrings, and with cgroup v2 also BPF, to restrict the devices of a container.
        command.arg("--system-call-filter=@keyring bpf");
        // This signal shuts systemd down. It is the default only with `--boot`.
        command.args(["--kill-signal=SIGRTMIN+3", "--", "/bin/sh", "-c", INIT_SCRIPT]);
        // Disable the locking of systemd-nspawn, which leaves its lock files in /run if it is
        // killed. The lock on the machines' folder already prevents a second start.
        command.env("SYSTEMD_NSPAWN_LOCK", "0");
        let boot_error = |error: std::io::Error| self.boot_error(error.to_string());
        command.spawn().map(drop).map_err(boot_error)
    }

    pub async fn wait_for_sshd(&self) -> Result<(), MachineError> {
        let started_at = Instant::now();
        while !self.sshd_answers().await {
            // A new process needs a moment to join the control groups. Until then, the container
            // does not count as running.
            if started_at.elapsed() > Duration::from_secs(2) && !self.is_running() {
                return Err(self.boot_error("it stopped during the boot".to_owned()));
            }
            if started_at.elapsed() > BOOT_TIMEOUT {
                let cause = format!("its sshd does not answer within {} s", BOOT_TIMEOUT.as_secs());
                return Err(self.boot_error(cause));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn sshd_answers(&self) -> bool {
        let greeting = async {
            let mut stream = TcpStream::connect((self.address, 22)).await?;
            let mut greeting = [0; 4];
            stream.read_exact(&mut greeting).await?;
            Ok::<_, std::io::Error>(greeting)
        };
        // Use a short timeout: the first packet may be lost before the interface is up, and the
        // kernel retransmits it only after a second.
        matches!(timeout(Duration::from_millis(500), greeting).await, Ok(Ok(greeting)) if &greeting == b"SSH-")
    }

    /// Shuts the container down, kills it after a timeout, and unmounts its disk.
    pub async fn halt(&self) -> Result<(), MachineError> {
        self.group.shut_down();
        let started_at = Instant::now();
        while self.is_running() && started_at.elapsed() < SHUTDOWN_TIMEOUT {
            sleep(POLL_INTERVAL).await;
        }
        self.kill().await
    }

    /// Kills all processes of the container, and unmounts its disk.
    pub async fn kill(&self) -> Result<(), MachineError> {
        let started_at = Instant::now();
        loop {
            self.group.kill();
            if self.group.remove() && disk::unmount(&self.dir).is_ok() {
                break;
            }
            if started_at.elapsed() > SHUTDOWN_TIMEOUT {
                let processes = self.group.processes();
                let cause = match disk::unmount(&self.dir) {
                    Err(error) if processes.is_empty() => error.to_string(),
                    _ => format!("these processes do not end: {processes:?}"),
                };
                return Err(MachineError::Stop { machine: self.name.clone(), cause });
            }
            sleep(POLL_INTERVAL).await;
        }
        // systemd-nspawn leaves these folders behind if it is killed.
        for folder in ["propagate", "unix-export"] {
            let _ = std::fs::remove_dir(
                Path::new("/run/systemd/nspawn").join(folder).join(&self.machine),
            );
        }
        Ok(())
    }

    fn boot_error(&self, cause: String) -> MachineError {
        let console = std::fs::read(self.dir.join("console")).unwrap_or_default();
        let console = String::from_utf8_lossy(&console).into_owned();
        let lines: Vec<&str> = console.lines().collect();
        let last = lines[lines.len().saturating_sub(15)..].join("\n");
        MachineError::Boot { machine: self.name.clone(), cause, console: last }
    }
}
