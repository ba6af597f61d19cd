use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::base;
use crate::binary;
use crate::cleanup;
use crate::host::Host;
use crate::host::boot::RigResources;
use crate::host::containers::{DOCKER_STORAGE, PODMAN_STORAGE};
use crate::http::{Answer, Request};
use crate::network::{Network, OPERATOR, PACKAGES_PORT};
use crate::process::Process;
use crate::run::{Run, Running, run};

/// Default timeout of mesoform commands; long, since the machine may be slow.
const MESOFORM_TIMEOUT: Duration = Duration::from_secs(300);

/// The environment of an end-to-end test (a story): a network with hosts and the operator's
/// machine. Dropping it removes the hosts, the network and all files.
pub struct Rig {
    dir: PathBuf,
    base: PathBuf,
    /// A layer for the hosts' disks with the tested binary.
    binary: Option<PathBuf>,
    network: Network,
    /// The number of created hosts.
    host_count: AtomicU8,
    hosts: Mutex<Vec<Host>>,
    begin: Instant,
}

impl Rig {
    /// Returns `None` and prints the reason if the rig is not available. With CI=true this is a
    /// failure.
    pub fn new(story: &str) -> Option<Self> {
        if !nix::unistd::geteuid().is_root() {
            mesoform_skip::skip_outside_ci("the rig needs root");
            return None;
        }
        cleanup::remove_abandoned_rigs();
        let base = base::image();
        let process = Process::current();
        let name = format!("meso-{}-{:04x}", process.pid, rand::random::<u16>());
        let dir = base::store().join("run").join(&name);
        fs::create_dir_all(&dir).unwrap();
        process.write(&dir.join("owner"));
        fs::write(dir.join("story"), story).unwrap();
        let network = Network::create(&name);
        let (host_count, hosts) = (AtomicU8::new(0), Mutex::new(Vec::new()));
        let rig =
            Self { dir, base, binary: None, network, host_count, hosts, begin: Instant::now() };
        rig.make_key();
        Some(rig)
    }

    /// Like [`Rig::new`], but the hosts have the tested binary from the start, which saves the
    /// upload. Do not use it to test the setup of new hosts, or to compare file timestamps: rigs
    /// share the binary by hard links, and each new link changes its ctime.
    pub fn with_binary(story: &str) -> Option<Self> {
        let mut rig = Self::new(story)?;
        rig.binary = Some(binary::write_layer(&rig.dir.join("binary-layer")));
        Some(rig)
    }

    /// Like [`Rig::new`], with hosts of another Debian release. Records a skip if its packages are not available.
    pub fn with_debian(story: &str, codename: &str) -> Option<Self> {
        let mut rig = Self::new(story)?;
        rig.base = base::debian_image(codename)?;
        Some(rig)
    }

    /// Prints the progress of the story with the elapsed seconds.
    pub fn log(&self, text: &str) {
        println!("{:6.1} s  {text}", self.begin.elapsed().as_secs_f32());
    }

    /// The operator's folder, which contains the inventories and is the working directory of
    /// mesoform.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// The operator's private key, which all hosts accept.
    pub fn key(&self) -> PathBuf {
        self.dir.join(".ssh/id_ed25519")
    }

    /// The operator's known_hosts file with the keys of all hosts.
    pub fn known_hosts(&self) -> PathBuf {
        self.dir.join(".ssh/known_hosts")
    }

    pub fn operator_address(&self) -> std::net::Ipv4Addr {
        OPERATOR
    }

    /// A root file system with Docker, for `mesoform vagrant --backend nspawn --image`.
    pub fn machine_image(&self) -> PathBuf {
        base::machine_image()
    }

    /// Limits the sending rate of the operator's machine, for example to `20mbit`.
    #[track_caller]
    pub fn slow_uplink(&self, rate: &str) {
        self.network.slow_down(rate);
    }

    /// Bytes that the operator's machine has sent to all hosts.
    pub fn bytes_sent(&self) -> u64 {
        self.network.sent()
    }

    /// Creates and boots a host.
    #[track_caller]
    pub fn host(&self, name: &str) -> Host {
        let host = self.unbooted_host(name);
        host.boot();
        host
    }

    /// Creates several hosts and boots them in parallel.
    #[track_caller]
    pub fn hosts<const N: usize>(&self, names: [&str; N]) -> [Host; N] {
        self.boot_all(names.map(|name| self.unbooted_host(name)))
    }

    #[track_caller]
    fn boot_all<const N: usize>(&self, hosts: [Host; N]) -> [Host; N] {
        std::thread::scope(|scope| {
            for host in &hosts {
                scope.spawn(|| host.boot());
            }
        });
        hosts
    }

    /// Creates a host without booting it, so that the story can prepare its disk.
    pub fn unbooted_host(&self, name: &str) -> Host {
        self.host_on(&self.base, name)
    }

    /// Creates a host with cloud-init without booting it. Its first boot applies the document of
    /// [`Host::write_user_data`].
    pub fn cloud_host(&self, name: &str) -> Host {
        self.host_on(&base::cloud_image(), name)
    }

    /// Same as [`Self::cloud_host`], with the cloud-init of Debian 13.
    pub fn current_cloud_host(&self, name: &str) -> Host {
        self.host_on(&base::output_path("tests/oracles/cloud_init.sh", &[]), name)
    }

    /// Boots a host with Python, its library for apt, and ufw, firewalld and iptables, which are switched off.
    pub fn server_host(&self, name: &str) -> Host {
        let host = self.host_on(&base::output_path("tests/rig/server", &[]), name);
        host.boot();
        host
    }

    /// Creates an aarch64 host without booting it. It is slow, since it runs by user-mode
    /// emulation.
    pub fn aarch64_host(&self, name: &str) -> Host {
        self.host_on(&base::aarch64_image(), name)
    }

    /// Creates a host with Docker without booting it.
    pub fn docker_host(&self, name: &str) -> Host {
        let host = self.host_on(&base::containers().docker_image, name);
        host.with_containers(DOCKER_STORAGE).with_docker_settings()
    }

    /// Creates a host with Podman without booting it.
    pub fn podman_host(&self, name: &str) -> Host {
        self.host_on(&base::podman_image(), name).with_containers(PODMAN_STORAGE)
    }

    /// Creates a host with a current Debian and Docker, without booting it. It also has the address `fd77::N`, where N
    /// is the end of its first one. `units` are enabled, such as `firewalld`; ufw needs `ufw --force enable`.
    pub fn current_docker_host(&self, name: &str, units: &[&str]) -> Host {
        self.host_on(&base::output_path("tests/rig/current", &[]), name).with_current_docker(units)
    }

    /// The same with Debian testing, set up like Ubuntu 26.04 (`tests/rig/testing`).
    pub fn testing_docker_host(&self, name: &str) -> Host {
        self.host_on(&base::output_path("tests/rig/testing", &[]), name)
            .with_current_docker(&[])
            .with_containerd_store()
    }

    /// The same with Podman.
    pub fn current_podman_host(&self, name: &str, units: &[&str]) -> Host {
        self.host_on(&base::output_path("tests/rig/current", &[]), name).with_current_podman(units)
    }

    /// Boots a host with Docker under User-Mode Linux. It has swap, but no NAT, so containers need the host's network.
    /// Use [`Host::ssh`] instead of [`Host::run`].
    pub fn uml_host(&self, name: &str) -> Host {
        self.host_on(&base::output_path("tests/rig/uml", &[]), name).boot_with_own_kernel()
    }

    /// Boots a host with Debian's kernel under QEMU. Use [`Host::ssh`] instead of [`Host::run`].
    pub fn emulated_host(&self, name: &str) -> Host {
        let script = "tests/rig/emulated";
        self.host_on(&base::output_path(script, &[]), name).boot_by(script)
    }

    /// Creates several hosts with Docker and boots them in parallel.
    #[track_caller]
    pub fn docker_hosts<const N: usize>(&self, names: [&str; N]) -> [Host; N] {
        self.boot_all(names.map(|name| self.docker_host(name)))
    }

    /// Creates a host that can run containers but has no engine, without booting it. It installs
    /// packages from [`Rig::serve_packages`].
    pub fn container_host(&self, name: &str) -> Host {
        let host = self.unbooted_host(name).with_containers(DOCKER_STORAGE);
        host.install_from(PACKAGES_PORT);
        host
    }

    /// Same as [`Self::container_host`], with cloud-init.
    pub fn cloud_container_host(&self, name: &str) -> Host {
        let host = self.cloud_host(name).with_containers(DOCKER_STORAGE);
        host.install_from(PACKAGES_PORT);
        host
    }

    pub(crate) fn host_on(&self, base: &Path, name: &str) -> Host {
        let number = self.host_count.fetch_add(1, Ordering::Relaxed) + 1;
        let (key, known_hosts) = (self.key(), self.known_hosts());
        let layers: Vec<&Path> = self.binary.iter().map(PathBuf::as_path).chain([base]).collect();
        let resources = RigResources {
            layers: &layers,
            dir: &self.dir,
            network: &self.network,
            key: &key,
            known_hosts: &known_hosts,
        };
        let host = Host::create(&resources, name, number);
        self.all().push(host.clone());
        host
    }

    /// Drops all packets between the two hosts.
    pub fn disconnect(&self, one: &Host, other: &Host) {
        one.drop_packets(other.address());
        other.drop_packets(one.address());
    }

    /// Undoes [`Rig::disconnect`].
    pub fn connect(&self, one: &Host, other: &Host) {
        for (host, other) in [(one, other), (other, one)] {
            if host.has_power() {
                host.pass_packets(other.address());
            }
        }
    }

    /// Drops all packets from and to the host, including those of the operator's machine.
    pub fn isolate(&self, host: &Host) {
        host.drop_packets(OPERATOR);
        self.others(host).iter().for_each(|other| host.drop_packets(other.address()));
    }

    /// Undoes [`Rig::isolate`].
    pub fn reconnect(&self, host: &Host) {
        host.pass_packets(OPERATOR);
        self.others(host).iter().for_each(|other| host.pass_packets(other.address()));
    }

    /// Writes the inventory `cluster.ini` with this INI text. Adds the addresses of the rig's hosts, and
    /// connection variables that the text does not set.
    pub fn write_inventory(&self, text: &str) {
        self.write_inventory_with_addresses("cluster.ini", text);
    }

    pub(crate) fn write_inventory_with_addresses(&self, file: &str, text: &str) -> PathBuf {
        let hosts = self.all();
        let line = |host: &Host| format!("{} ansible_host={}\n", host.name(), host.address());
        let addresses: String = hosts.iter().map(line).collect();
        self.write_inventory_file(file, &format!("{addresses}\n{}", text.trim()))
    }

    pub(crate) fn write_inventory_file(&self, file: &str, text: &str) -> PathBuf {
        let mut inventory = format!("{text}\n\n[all:vars]\n");
        let ssh = format!(
            "'-F none -o UserKnownHostsFile={} -o GlobalKnownHostsFile=none'",
            self.known_hosts().display()
        );
        for (name, value) in [
            ("ansible_user", "root".to_owned()),
            ("ansible_ssh_private_key_file", self.key().display().to_string()),
            ("ansible_ssh_common_args", ssh),
        ] {
            if !text.contains(&format!("{name}=")) {
                inventory += &format!("{name}={value}\n");
            }
        }
        let path = self.dir.join(file);
        fs::write(&path, inventory).unwrap();
        path
    }

    /// Runs mesoform as the operator and waits for it to exit.
    #[track_caller]
    pub fn mesoform(&self, arguments: &[&str]) -> Run {
        self.mesoform_with_timeout(MESOFORM_TIMEOUT, arguments)
    }

    #[track_caller]
    pub fn mesoform_with_timeout(&self, limit: Duration, arguments: &[&str]) -> Run {
        run(&mut self.mesoform_command(arguments), limit)
    }

    /// Starts mesoform in the network of a host, whose [lent engine](Host::lend_engine) then shares its loopback.
    #[track_caller]
    pub fn start_mesoform_beside(&self, host: &Host, arguments: &[&str]) -> Running {
        let init = host.init().expect("the host has no power").to_string();
        let mut command = Command::new("nsenter");
        command.args(["-t", &init, "-n", "--"]).arg(binary::tested()).args(arguments);
        self.use_own_home(&mut command);
        Running::start(&mut command)
    }

    /// Starts mesoform without waiting.
    #[track_caller]
    pub fn start_mesoform(&self, arguments: &[&str]) -> Running {
        Running::start(&mut self.mesoform_command(arguments))
    }

    /// Sends an HTTP request from the operator's machine.
    #[track_caller]
    pub fn http(&self, request: &Request) -> Answer {
        request.send(self.network.command("curl"))
    }

    /// The command that runs a program such as etcdctl, curl or nc on the operator's machine.
    pub fn program(&self, program: &str) -> Command {
        let mut command = self.network.command(program);
        self.use_own_home(&mut command);
        command
    }

    /// Runs a program on the operator's machine and waits for it to exit.
    #[track_caller]
    pub fn run(&self, program: &str, arguments: &[&str]) -> Run {
        run(self.program(program).args(arguments), MESOFORM_TIMEOUT)
    }

    /// Starts a program on the operator's machine without waiting.
    #[track_caller]
    pub fn start(&self, program: &str, arguments: &[&str]) -> Running {
        Running::start(self.program(program).args(arguments))
    }

    /// Starts a program on the operator's machine in the background.
    #[track_caller]
    pub fn start_program(&self, program: &str, arguments: &[&str]) -> Running {
        Running::start(self.program(program).args(arguments))
    }

    /// Runs a closure in the network namespace of the operator's machine.
    pub fn inside<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        self.network.inside(work)
    }

    /// Like [`Rig::inside`], without waiting.
    pub fn spawn_inside<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> std::thread::JoinHandle<T> {
        self.network.spawn_inside(work)
    }

    /// The host with this name, with or without its domain.
    pub fn find(&self, name: &str) -> Option<Host> {
        let named = |host: &&Host| host.name().split('.').next() == name.split('.').next();
        self.all().iter().find(named).cloned()
    }

    /// Writes the services' logs of the last `time` to a folder that outlasts the rig.
    pub fn keep_logs(&self, name: &str, time: Duration) {
        let folder = std::env::temp_dir().join(format!("mesoform-{name}"));
        fs::create_dir_all(&folder).unwrap();
        let seconds = time.as_secs() + 5;
        let logs =
            format!("journalctl --no-pager -o short-precise -u 'mesoform-*' --since=-{seconds}s");
        for host in self.hosts_with_power() {
            fs::write(folder.join(format!("{}.log", host.name())), host.run(&logs).stdout).unwrap();
        }
        self.log(&format!("   logs: {}", folder.display()));
    }

    pub(crate) fn hosts_with_power(&self) -> Vec<Host> {
        self.all().iter().filter(|host| host.has_power()).cloned().collect()
    }

    fn mesoform_command(&self, arguments: &[&str]) -> Command {
        let mut command = self.network.command(binary::tested());
        command.args(arguments);
        self.use_own_home(&mut command);
        command
    }

    /// Uses a separate home folder, so that the configuration of the machine's user has no effect.
    fn use_own_home(&self, command: &mut Command) {
        command.current_dir(&self.dir).env("HOME", &self.dir).env("NO_COLOR", "1");
        // For [`Host::lend_engine`].
        command
            .env("PATH", format!("{}/bin:{}", self.dir.display(), std::env::var("PATH").unwrap()));
        // All stories share the compressed binary.
        command.env("XDG_CACHE_HOME", base::store().join("cache")).env_remove("XDG_STATE_HOME");
        for variable in ["SSH_AUTH_SOCK", "ANSIBLE_HOST_KEY_CHECKING", "CI"] {
            command.env_remove(variable);
        }
    }

    fn make_key(&self) {
        fs::create_dir_all(self.dir.join(".ssh")).unwrap();
        let mut generate = Command::new("ssh-keygen");
        generate.args(["-q", "-t", "ed25519", "-N", "", "-C", "operator", "-f"]).arg(self.key());
        run(&mut generate, Duration::from_secs(60)).expect_success();
    }

    fn others(&self, host: &Host) -> Vec<Host> {
        self.all().iter().filter(|other| other.name() != host.name()).cloned().collect()
    }

    fn all(&self) -> std::sync::MutexGuard<'_, Vec<Host>> {
        self.hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Rig {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for host in self.hosts_with_power() {
                host.print_diagnostics();
            }
        }
        for host in self.all().drain(..) {
            host.kill_quietly();
        }
        cleanup::remove_rig(&self.dir);
    }
}
