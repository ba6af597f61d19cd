//! Prepares a host for containers: writable control groups, storage that is not an overlay, and the
//! system calls for keyrings and BPF, which runc needs.

use std::fs;

use super::{Host, files};
use crate::network::{OPERATOR, REGISTRY_PORT};

pub(crate) const DOCKER_STORAGE: &str = "/var/lib/docker";
pub(crate) const PODMAN_STORAGE: &str = "/var/lib/containers";

/// The path of `SCRIPT`, which runs as process 1 before systemd. The script makes the control
/// groups writable, since nspawn mounts them read-only.
const INIT: &str = "usr/local/sbin/rig-init";
const SCRIPT: &str = r#"#!/bin/sh
while read -r _ mount_point kind _; do
    [ "$kind" = cgroup ] && mount -o remount,rw,bind "$mount_point"
done </proc/self/mounts
exec /sbin/init "$@"
"#;

impl Host {
    /// Enables containers on the host. `storage_path`: the path where its engine stores images and
    /// containers.
    pub(crate) fn with_containers(self, storage_path: &'static str) -> Self {
        files::put(&self.root(), INIT, SCRIPT, 0o755);
        self.use_only_registries_of_rig();
        let storage = self.dir().join("storage");
        fs::create_dir_all(&storage).unwrap();
        self.inner.containers.set((storage, storage_path)).unwrap();
        self
    }

    /// Makes docker.io resolve to the operator's address, since Docker falls back to docker.io if
    /// the mirror does not answer.
    fn use_only_registries_of_rig(&self) {
        let file = self.root().join("etc/hosts");
        let hosts = fs::read_to_string(&file).unwrap();
        let names = "registry-1.docker.io index.docker.io auth.docker.io";
        fs::write(file, format!("{hosts}{OPERATOR}\t{names}\n")).unwrap();
    }

    /// Writes Docker's `daemon.json`, as if an administrator had already configured Docker.
    pub(crate) fn with_docker_settings(self) -> Self {
        files::put(&self.root(), "etc/docker/daemon.json", &docker_settings(), 0o644);
        self
    }

    /// Configures apt to use only an unsigned archive on this port of the operator's machine.
    pub(crate) fn install_from(&self, port: u16) {
        let source = format!("deb [trusted=yes] http://{OPERATOR}:{port} ./\n");
        files::put(&self.root(), "etc/apt/sources.list", &source, 0o644);
    }

    /// Makes a current Docker use containerd's image store. Call it before the first boot.
    #[must_use]
    pub fn with_containerd_store(self) -> Self {
        let file = self.root().join("etc/docker/daemon.json");
        let settings = fs::read_to_string(&file).unwrap();
        fs::write(
            file,
            settings.replacen('{', r#"{"features": {"containerd-snapshotter": true}, "#, 1),
        )
        .unwrap();
        // overlayfs cannot store layers on the host's root, which is an overlay itself.
        fs::create_dir_all(self.root().join("etc/containerd")).unwrap();
        let settings = format!("version = 2\nroot = \"{DOCKER_STORAGE}/image-store\"\n");
        fs::write(self.root().join("etc/containerd/config.toml"), settings).unwrap();
        self
    }

    /// Arguments of systemd-nspawn that determine how the host boots.
    pub(super) fn init_arguments(&self) -> Vec<String> {
        let Some((storage, storage_path)) = self.inner.containers.get() else {
            return vec!["-b".to_owned()];
        };
        vec![
            format!("--bind={}:{storage_path}", storage.display()),
            "--system-call-filter=@keyring bpf".to_owned(),
            // nspawn uses this signal by default only with `-b`, which would start systemd directly.
            "--kill-signal=SIGRTMIN+3".to_owned(),
            format!("/{INIT}"),
        ]
    }
}

/// The content of `daemon.json`. The mirror serves all images of docker.io. The test's registries
/// have no TLS. Docker tries each download once, since the default retries take over a minute.
fn docker_settings() -> String {
    let mirror = format!("http://{OPERATOR}:{REGISTRY_PORT}");
    serde_json::json!({
        "max-download-attempts": 1,
        "registry-mirrors": [mirror],
        "insecure-registries": [format!("{OPERATOR}/24")],
    })
    .to_string()
}
