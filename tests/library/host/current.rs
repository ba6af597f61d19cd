//! Hosts as people have them today: a current Debian, with the layout of cgroup v2.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::containers::{DOCKER_STORAGE, PODMAN_STORAGE};
use super::{COMMAND_TIMEOUT, Host, files};
use crate::network::{OPERATOR, REGISTRY_PORT};
use crate::run::run;

/// Marks the root of such a host.
const MARK: &str = "etc/rig-current";
/// On a machine with both versions of cgroups, the tree of v2. Its controllers are all in v1.
const UNIFIED: &str = "/sys/fs/cgroup/unified";

impl Host {
    /// For a host with the image `tests/rig/current`.
    pub(crate) fn with_current_docker(self, units: &[&str]) -> Self {
        let units = [units, &["docker.service", "docker.socket"]].concat();
        self.with_units(&units).with_containers(DOCKER_STORAGE).with_docker_settings()
    }

    pub(crate) fn with_current_podman(self, units: &[&str]) -> Self {
        let host = self.with_units(&[units, &["podman.socket"]].concat());
        for program in [
            "usr/sbin/dockerd",
            "usr/bin/docker",
            "usr/lib/systemd/system/docker.service",
            "usr/lib/systemd/system/docker.socket",
        ] {
            fs::remove_file(host.root().join(program)).unwrap();
        }
        let mirror = format!(
            "[[registry]]\nprefix = \"docker.io\"\nlocation = \"{OPERATOR}:{REGISTRY_PORT}\"\ninsecure = true\n"
        );
        files::put(&host.root(), "etc/containers/registries.conf.d/rig.conf", &mirror, 0o644);
        if Path::new(UNIFIED).exists() {
            let settings = "[containers]\ncgroups = \"disabled\"\n";
            files::put(&host.root(), "etc/containers/containers.conf", settings, 0o644);
        }
        host.with_containers(PODMAN_STORAGE)
    }

    fn with_units(self, units: &[&str]) -> Self {
        files::put(&self.root(), MARK, "", 0o644);
        let mut enable = Command::new("chroot");
        run(enable.arg(self.root()).args(["systemctl", "enable"]).args(units), COMMAND_TIMEOUT)
            .expect_success();
        self.add_ipv6_address();
        self
    }

    pub fn ipv6_address(&self) -> String {
        format!("fd77::{}", self.address().octets()[3])
    }

    /// Gives the host its [`Self::ipv6_address`] at the next boot.
    pub fn add_ipv6_address(&self) {
        let address = self.ipv6_address();
        let settings = format!("[Address]\nAddress={address}/64\nDuplicateAddressDetection=none\n");
        files::put(
            &self.root(),
            "etc/systemd/network/10-host0.network.d/ipv6.conf",
            &settings,
            0o644,
        );
    }

    /// The words before `systemd-nspawn` that give a current host only cgroup v2.
    pub(super) fn cgroup_wrapper(&self) -> Vec<String> {
        if !self.root().join(MARK).exists() || !Path::new(UNIFIED).exists() {
            return Vec::new();
        }
        let script = format!(
            "mount --bind {UNIFIED} /sys/fs/cgroup && SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 exec \"$@\""
        );
        ["unshare", "--mount", "--propagation=slave", "sh", "-c", &script, "sh"]
            .map(str::to_owned)
            .into()
    }
}
