use std::fs::{self, File};
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use nix::mount::{MntFlags, MsFlags, mount, umount2};

use super::{Host, Inner, Processes, files};
use crate::cgroup;
use crate::network::{BRIDGE, Network};
use crate::wait::eventually;

/// An idle machine boots a host in 3 to 5 s. Several hosts may boot at the same time.
pub(super) const BOOT_TIMEOUT: Duration = Duration::from_secs(180);

/// The resources that a new host shares with its rig (the hosts and the network of a test).
pub(crate) struct RigResources<'a> {
    /// The lower layers of the host's overlay file system, topmost first.
    pub layers: &'a [&'a Path],
    pub dir: &'a Path,
    pub network: &'a Network,
    pub key: &'a Path,
    pub known_hosts: &'a Path,
}

impl Host {
    /// Creates a host with a new disk. It is switched off.
    pub(crate) fn create(resources: &RigResources<'_>, name: &str, number: u8) -> Self {
        let dir = resources.dir.join("hosts").join(name);
        let layers = resources.layers.iter().map(|layer| layer.display().to_string());
        let host = Self {
            inner: Arc::new(Inner {
                name: name.to_owned(),
                address: [10, 77, 0, 10 + number].into(),
                machine: format!("{}-{name}", resources.network.name),
                dir,
                layers: layers.collect::<Vec<_>>().join(":"),
                key: resources.key.to_path_buf(),
                known_hosts: resources.known_hosts.to_path_buf(),
                network: resources.network.clone(),
                containers: OnceLock::new(),
                running: Mutex::new(None),
            }),
        };
        host.add_disk();
        host
    }

    /// Replaces the disk of a host without power by a new one.
    pub(crate) fn replace_disk(&self) {
        eventually("the old disk is not in use", BOOT_TIMEOUT, || {
            umount2(&self.root(), MntFlags::UMOUNT_NOFOLLOW).is_ok()
        });
        for part in ["upper", "work"] {
            fs::remove_dir_all(self.dir().join(part)).unwrap();
        }
        self.add_disk();
    }

    fn add_disk(&self) {
        for part in ["upper", "work", "root"] {
            fs::create_dir_all(self.dir().join(part)).unwrap();
        }
        let part = |name: &str| self.dir().join(name).display().to_string();
        let (layers, upper, work) = (&self.inner.layers, part("upper"), part("work"));
        let options = format!("lowerdir={layers},upperdir={upper},workdir={work}");
        let (root, kind) = (self.root(), Some("overlay"));
        mount(kind, &root, kind, MsFlags::empty(), Some(options.as_str())).unwrap();
        files::write(self);
    }

    /// Boots the host, and waits until its sshd answers. Returns the time spent waiting for sshd.
    #[track_caller]
    pub fn boot(&self) -> Duration {
        self.power_on();
        self.configure_address();
        eventually(&format!("{} answers", self.name()), BOOT_TIMEOUT, || {
            assert!(self.has_power(), "{} ended at boot:\n{}", self.name(), self.console());
            self.inner.network.has_sshd(self.address())
        })
    }

    /// Boots the host without waiting.
    pub fn power_on(&self) {
        assert!(!self.has_power(), "{} has power already", self.name());
        let groups = cgroup::create(&self.inner.machine);
        let script = format!("{}exec \"$@\"", cgroup::join_commands(&groups));
        let console = File::create(self.dir().join("console")).unwrap();
        let mut command = self.inner.network.command("sh");
        command.args(["-c", &script, "sh"]).args(self.cgroup_wrapper()).args([
            // The lock files of nspawn would remain after a power failure.
            "env",
            "SYSTEMD_NSPAWN_LOCK=0",
            "systemd-nspawn",
            "--register=no",
            "--keep-unit",
            "-q",
            "--resolv-conf=off",
            "--timezone=off",
            "--link-journal=no",
            "--console=pipe",
        ]);
        command.arg(format!("--network-bridge={BRIDGE}")).arg("-D").arg(self.root());
        command.args(["-M", &self.inner.machine, "--hostname", self.name()]);
        command.args(self.init_arguments());
        command.stdin(Stdio::null()).stderr(console.try_clone().unwrap()).stdout(console);
        let nspawn = command.spawn().unwrap();
        *self.running() = Some(Processes { nspawn, init: None });
    }
}
