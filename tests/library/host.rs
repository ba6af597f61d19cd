//! A Debian host in systemd-nspawn.

pub(crate) mod boot;
pub(crate) mod containers;
mod current;
mod files;
mod link;
mod uml;

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use crate::cgroup;
use crate::network::Network;
use crate::process;
use crate::run::{Run, run};
use crate::wait::eventually;

/// Prints the ids of the tasks whose web server runs on a host. The server forks for each connection.
const LIST_WEB_SERVER_TASKS: &str = "for pid in $(pgrep -x busybox); do tr '\\0' '\\n' </proc/$pid/environ; \
    done 2>/dev/null | sed -n 's/^MESOS_TASK_ID=//p' | sort -u";

/// Timeout for commands that inspect or prepare a host.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

/// A host. Clones refer to the same host.
#[derive(Clone)]
pub struct Host {
    inner: Arc<Inner>,
}

struct Inner {
    name: String,
    address: Ipv4Addr,
    /// Name of the machine in systemd-nspawn, unique across all concurrent tests.
    machine: String,
    /// Folder with the host's root, console log and process ids.
    dir: PathBuf,
    /// The lower layers of the host's overlay file system, separated by colons.
    layers: String,
    key: PathBuf,
    known_hosts: PathBuf,
    network: Network,
    /// Set if the host can run containers: the folder on this machine for the container engine's
    /// storage, and the path at which the host mounts that folder.
    containers: OnceLock<(PathBuf, &'static str)>,
    running: Mutex<Option<Processes>>,
}

/// The processes of a running host.
struct Processes {
    nspawn: Child,
    /// Process id of the host's init on this machine.
    init: Option<i32>,
}

impl Host {
    pub fn name(&self) -> &str {
        &self.inner.name
    }

    pub fn address(&self) -> Ipv4Addr {
        self.inner.address
    }

    /// The root folder of the host, which can be read and written while it runs.
    pub fn root(&self) -> PathBuf {
        self.inner.dir.join("root")
    }

    /// Writes user data to the place where cloud-init looks for it.
    pub fn write_user_data(&self, user_data: &str) {
        let folder = self.root().join("var/lib/cloud/seed/nocloud");
        std::fs::create_dir_all(&folder).unwrap();
        let name = self.name();
        let meta = format!("instance-id: {name}-1\nlocal-hostname: {name}\n");
        std::fs::write(folder.join("meta-data"), meta).unwrap();
        std::fs::write(folder.join("user-data"), user_data).unwrap();
    }

    /// Installs and starts systemd-resolved. Also installs HAProxy, without starting it.
    #[track_caller]
    pub fn install_resolved_and_haproxy(&self) {
        let mut copy = Command::new("cp");
        copy.arg("-r").arg(crate::base::dns_packages()).arg(self.root().join("var/packages"));
        run(&mut copy, COMMAND_TIMEOUT).expect_success();
        self.run("systemctl mask -q haproxy && dpkg -i --force-unsafe-io /var/packages/*.deb")
            .expect_success();
        self.run("systemctl reload dbus && systemctl restart systemd-resolved").expect_success();
    }

    /// Installs Debian's keepalived, which has no settings yet.
    pub fn install_keepalived(&self) {
        let mut copy = Command::new("cp");
        copy.arg("-r")
            .arg(crate::base::keepalived_packages())
            .arg(self.root().join("var/keepalived"));
        run(&mut copy, COMMAND_TIMEOUT).expect_success();
        self.run("dpkg -i --force-unsafe-io /var/keepalived/*.deb").expect_success();
    }

    /// Starts wireguard-go for the overlay network, at once or at the next boot. The host also gets `wg`, `nft` and `iperf3`.
    pub fn install_wireguard(&self) {
        let mut copy = Command::new("rsync");
        copy.args(["-rlE", "--ignore-existing"])
            .arg(crate::base::output_path("tests/rig/wireguard", &[]).join(""))
            .arg(self.root());
        run(&mut copy, COMMAND_TIMEOUT).expect_success();
        if self.has_power() {
            self.run("systemctl enable --now wireguard-go").expect_success();
        } else {
            self.run_in_root(&["systemctl", "--root=/", "enable", "wireguard-go"]).expect_success();
        }
    }

    /// Cuts the power, and boots with a new disk. Only for hosts without a container engine.
    pub fn reinstall(&self) {
        self.destroy();
        self.boot();
    }

    /// The same without the boot, so that the story can prepare the new disk.
    pub fn destroy(&self) {
        self.kill();
        self.replace_disk();
    }

    /// Copies Debian's PostgreSQL to `/opt/postgres`, which has the folders `bin` and `libraries`.
    pub fn install_postgres(&self) {
        self.install_database("postgres");
    }

    /// Copies Debian's `postgres` or `mariadb` to `/opt`.
    pub fn install_database(&self, name: &str) {
        let mut copy = Command::new("cp");
        copy.arg("-a").arg(crate::base::database(name)).arg(self.root().join("opt").join(name));
        run(&mut copy, COMMAND_TIMEOUT).expect_success();
    }

    /// Removes the authorized keys and the host keys, which images of cloud providers also lack.
    pub(crate) fn remove_ssh_keys(&self) {
        for home in ["root", "home/admin", "home/guarded"] {
            let _ = std::fs::remove_dir_all(self.root().join(home).join(".ssh"));
        }
        for key in ["ssh_host_ed25519_key", "ssh_host_ed25519_key.pub"] {
            let _ = std::fs::remove_file(self.root().join("etc/ssh").join(key));
        }
    }

    /// Runs a shell command on the host as root. Does not use the network, so it also works on
    /// isolated hosts. The time limit is 120 s.
    #[track_caller]
    pub fn run(&self, command: &str) -> Run {
        let init = self.init().expect("the host has no power").to_string();
        let mut nsenter = Command::new("nsenter");
        nsenter.args(["-t", &init, "-m", "-u", "-i", "-n", "-p", "-C", "--root", "--wd=/", "--"]);
        nsenter.args(["env", "-i", "HOME=/root", "TERM=dumb", "LC_ALL=C.UTF-8"]);
        nsenter.arg("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        run(nsenter.args(["sh", "-c", command]), COMMAND_TIMEOUT)
    }

    /// Lets `program` (docker or podman) on the operator's machine be that of this host.
    pub fn lend_engine(&self, home: &Path, program: &str) {
        let (init, file) =
            (self.init().expect("the host has no power"), home.join("bin").join(program));
        let script = format!(
            "#!/bin/sh\nexec nsenter -t {init} -m -u -i -n -p -C --root --wd=/ env -i -C / HOME=/root PATH=/usr/sbin:/usr/bin {program} \"$@\"\n"
        );
        std::fs::create_dir_all(home.join("bin")).unwrap();
        std::fs::write(&file, script).unwrap();
        std::fs::set_permissions(file, std::os::unix::fs::PermissionsExt::from_mode(0o755))
            .unwrap();
    }

    /// A path as the host's processes see it, also below its mounts, such as `run`.
    pub fn path_inside(&self, path: &str) -> PathBuf {
        format!("/proc/{}/root/{path}", self.init().expect("the host has no power")).into()
    }

    /// The ids of the tasks that run a web server on the host, whether or not the cluster knows them.
    #[track_caller]
    pub fn web_server_tasks(&self) -> Vec<String> {
        self.run(LIST_WEB_SERVER_TASKS).text().lines().map(str::to_owned).collect()
    }

    /// Runs a command with OpenSSH as this user, with strict host key checking.
    #[track_caller]
    pub fn ssh(&self, user: &str, command: &str) -> Run {
        let known = format!("UserKnownHostsFile={}", self.inner.known_hosts.display());
        let mut ssh = self.inner.network.command("ssh");
        ssh.args(["-F", "none", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", &known]);
        ssh.args(["-o", "GlobalKnownHostsFile=none", "-o", "StrictHostKeyChecking=yes", "-i"]);
        ssh.arg(&self.inner.key).args(["-l", user, &self.inner.address.to_string(), command]);
        run(&mut ssh, COMMAND_TIMEOUT)
    }

    /// Simulates a power failure: kills all processes at the same time, without network messages.
    /// The disk remains.
    pub fn kill(&self) {
        let Some(mut processes) = self.running().take() else { return };
        // Otherwise the kernel would close the connections of the killed processes.
        link::disconnect(&self.inner.network, &self.inner.machine);
        cgroup::kill(&self.inner.machine);
        let _ = processes.nspawn.wait();
        self.wait_for_interface_removal();
    }

    /// Lets systemd stop all services and switch the host off, as at the start of a reboot.
    pub fn shut_down(&self) {
        self.run("systemctl reboot --no-block");
        eventually("the host has shut down", boot::BOOT_TIMEOUT, || !self.has_power());
        self.wait_for_interface_removal();
        self.kill();
    }

    /// The kernel kills processes of the host if they need more together. `None` removes the limit.
    pub fn limit_memory(&self, mib: Option<u32>) {
        assert!(cgroup::limit_memory(&self.inner.machine, mib), "the memory cannot be limited");
    }

    /// Like [`Self::kill`], for cleanup: ignores errors, and does not wait for the network interface to disappear.
    pub(crate) fn kill_quietly(&self) {
        cgroup::kill(&self.inner.machine);
        if let Some(mut processes) = self.running().take() {
            let _ = processes.nspawn.kill();
            let _ = processes.nspawn.wait();
        }
    }

    /// Freezes the host, like a paused virtual machine: connections remain open without answers.
    pub fn pause(&self) {
        assert!(cgroup::freeze(&self.inner.machine), "this machine has no cgroup freezer");
    }

    /// Resumes a paused host.
    pub fn resume(&self) {
        assert!(cgroup::thaw(&self.inner.machine), "this machine has no cgroup freezer");
    }

    pub fn has_power(&self) -> bool {
        self.running()
            .as_mut()
            .is_some_and(|processes| matches!(processes.nspawn.try_wait(), Ok(None)))
    }

    /// The last lines of the console output, to diagnose a host that does not boot.
    pub fn console(&self) -> String {
        let text = std::fs::read(self.inner.dir.join("console")).unwrap_or_default();
        let text = String::from_utf8_lossy(&text).into_owned();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(40)..].join("\n")
    }

    /// Prints the host's console and service logs, after a test has failed.
    pub(crate) fn print_diagnostics(&self) {
        eprintln!("--- {} (console)\n{}", self.name(), self.console());
        if self.init().is_some() {
            self.resume_quietly();
            let units = "systemctl --no-pager --plain --no-legend list-units -a 'mesoform-*'; \
                for unit in quorum master scheduler agent dns; do \
                journalctl --no-pager -o short-precise -n 25 -u mesoform-$unit; done";
            eprintln!("{}", self.run(units).stdout);
        }
    }

    fn resume_quietly(&self) {
        cgroup::thaw(&self.inner.machine);
    }

    pub(crate) fn init(&self) -> Option<i32> {
        let mut running = self.running();
        let processes = running.as_mut()?;
        if processes.init.is_none() {
            let inside = cgroup::processes(&self.inner.machine);
            processes.init = inside.into_iter().find(|pid| process::is_init(*pid));
        }
        processes.init
    }

    fn running(&self) -> MutexGuard<'_, Option<Processes>> {
        self.inner.running.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The kernel removes the network interface of a killed host with a delay.
    fn wait_for_interface_removal(&self) {
        let network = &self.inner.network;
        eventually("the network interface of the killed host is removed", COMMAND_TIMEOUT, || {
            link::interface(network, &self.inner.machine).is_none()
        });
    }

    fn dir(&self) -> &Path {
        &self.inner.dir
    }
}
