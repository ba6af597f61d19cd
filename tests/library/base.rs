//! Base images of the hosts, and the folder for rigs (a rig is the hosts and network of a test).

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::run::run;

/// The first setup downloads and unpacks Debian.
const SETUP_TIMEOUT: Duration = Duration::from_secs(900);

pub(crate) fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

/// The folder `target/rig`, with the base images and a folder for each running rig.
pub(crate) fn store() -> PathBuf {
    let target = std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    target.unwrap_or_else(|| repository().join("target")).join("rig")
}

/// The base image, or the root folder in `MESOFORM_IMAGE`. `tests/rig/setup` creates the base image if it is missing.
pub(crate) fn image() -> PathBuf {
    let base = output_path("tests/rig/setup", &[]);
    std::env::var_os("MESOFORM_IMAGE").map_or(base, PathBuf::from)
}

/// The image of another Debian release, if this machine's package archive has it.
pub(crate) fn debian_image(codename: &str) -> Option<PathBuf> {
    const NOT_AVAILABLE: i32 = 3;
    let output =
        run(Command::new(repository().join("tests/rig/debian")).arg(codename), SETUP_TIMEOUT);
    if output.code == NOT_AVAILABLE {
        mesoform_skip::skip(format!("the packages of Debian {codename} cannot be downloaded"));
        return None;
    }
    Some(output.expect_success().text().into())
}

/// The base image of aarch64 hosts, which run by user-mode emulation.
pub(crate) fn aarch64_image() -> PathBuf {
    output_path("tests/rig/setup", &["--aarch64"])
}

/// The base image with cloud-init, as the two folders of an overlay (`layer:base`).
pub(crate) fn cloud_image() -> PathBuf {
    output_path("tests/rig/cloud-init", &[])
}

/// The base image with Podman, as the two folders of an overlay (`layer:base`).
pub(crate) fn podman_image() -> PathBuf {
    output_path("tests/rig/podman", &[])
}

/// The folder with the packages of systemd-resolved and HAProxy.
pub(crate) fn dns_packages() -> PathBuf {
    output_path("tests/rig/dns", &[])
}

/// The folder with the packages of keepalived.
pub(crate) fn keepalived_packages() -> PathBuf {
    output_path("tests/rig/keepalived", &[])
}

/// The folder with Debian's `postgres` or `mariadb`.
pub(crate) fn database(name: &str) -> PathBuf {
    output_path(&format!("tests/rig/{name}"), &[])
}

/// The binary of a released commit. `tests/oracles/release.sh` builds it if it is missing.
pub fn released_binary(commit: &str) -> String {
    output_path("tests/oracles/release.sh", &[commit]).display().to_string()
}

/// Fills a folder with a signed apt repository and with keys; `tests/rig/repository` lists the files.
pub fn create_repository(folder: &Path, address: &str) {
    output_lines("tests/rig/repository", &[folder.to_str().unwrap(), address]);
}

/// One folder with the base image and Docker.
pub(crate) fn machine_image() -> PathBuf {
    output_path("tests/rig/machine-image", &[])
}

/// Files from `tests/rig/containers`, for hosts that run containers.
pub(crate) struct Containers {
    folder: PathBuf,
    /// The base image with Docker, as the two folders of an overlay (`layer:base`).
    pub docker_image: PathBuf,
}

pub(crate) fn containers() -> Containers {
    let lines = output_lines("tests/rig/containers", &[]);
    let [.., folder, docker_image] = &lines[..] else {
        panic!("expected two lines from tests/rig/containers, got {lines:?}")
    };
    Containers { folder: folder.into(), docker_image: docker_image.into() }
}

impl Containers {
    /// An apt archive with Docker and its dependencies.
    pub fn packages(&self) -> PathBuf {
        self.folder.join("packages")
    }

    /// Storage of a container registry.
    pub fn images(&self) -> PathBuf {
        self.folder.join("registry")
    }

    /// `docker-registry` or `busybox` for this machine.
    pub fn program(&self, name: &str) -> PathBuf {
        self.folder.join("bin").join(name)
    }
}

pub(crate) fn output_path(script: &str, args: &[&str]) -> PathBuf {
    PathBuf::from(output_lines(script, args).pop().unwrap())
}

fn output_lines(script: &str, args: &[&str]) -> Vec<String> {
    let mut script = Command::new(repository().join(script));
    let output = run(script.args(args), SETUP_TIMEOUT).expect_success();
    output.text().lines().map(str::to_owned).collect()
}
