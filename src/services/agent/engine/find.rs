//! Finds the host's container engine.

use super::{Engine, EngineError, EngineInfo, REQUEST_TIMEOUT, SocketState};
use bollard::models::{SystemInfo, SystemVersion};
use bollard::models::{SystemInfoCgroupDriverEnum, SystemInfoCgroupVersionEnum};
use std::path::{Path, PathBuf};

/// The settings of the host's containerd, and its default folder.
const CONTAINERD_CONFIG: &str = "/etc/containerd/config.toml";
const CONTAINERD_ROOT: &str = "/var/lib/containerd";

/// The result of [`find`]. The paths are sockets.
#[derive(Debug)]
pub enum SearchResult {
    Found(EngineInfo),
    NoAnswer(PathBuf),
    Stopped(PathBuf),
    NoSocket,
}

/// The sockets to try, in order. `variable` looks up an environment variable.
pub fn sockets(
    settings: Option<&[PathBuf]>,
    variable: impl Fn(&str) -> Option<String>,
) -> Vec<PathBuf> {
    if let Some(sockets) = settings {
        return sockets.to_vec();
    }
    let host =
        variable("DOCKER_HOST").and_then(|host| Some(PathBuf::from(host.strip_prefix("unix://")?)));
    let mut sockets: Vec<PathBuf> = host.into_iter().collect();
    sockets.extend(["/run/docker.sock", "/var/run/docker.sock"].map(PathBuf::from));
    if let Some(dir) = variable("XDG_RUNTIME_DIR").filter(|dir| dir.starts_with('/')) {
        sockets
            .extend(["docker.sock", "podman/podman.sock"].map(|name| Path::new(&dir).join(name)));
    }
    sockets.push("/run/podman/podman.sock".into());
    sockets
}

/// The first engine that responds. Otherwise, the state of the first socket that exists.
pub async fn find(sockets: &[PathBuf]) -> SearchResult {
    let mut first_failure = None;
    for socket in sockets {
        let failure = match SocketState::of(socket) {
            SocketState::Missing => continue,
            SocketState::Closed => SearchResult::Stopped(socket.clone()),
            SocketState::Open => match query_engine(socket).await {
                Ok(info) => return SearchResult::Found(info),
                Err(error) => {
                    tracing::debug!(%error, "no container engine at this socket");
                    SearchResult::NoAnswer(socket.clone())
                }
            },
        };
        first_failure.get_or_insert(failure);
    }
    first_failure.unwrap_or(SearchResult::NoSocket)
}

async fn query_engine(socket: &Path) -> Result<EngineInfo, EngineError> {
    let engine = Engine::connect(socket).await?;
    let version = engine
        .send_request(REQUEST_TIMEOUT, |docker| async move { docker.version().await })
        .await?;
    // If this request fails, the defaults apply.
    let system =
        engine.send_request(REQUEST_TIMEOUT, |docker| async move { docker.info().await }).await;
    Ok(describe(socket, version, system.unwrap_or_default()))
}

/// Whether an engine's reply to a version request is Podman's.
pub(super) fn is_podman(version: &SystemVersion) -> bool {
    let mut components = version.components.iter().flatten();
    components.any(|component| component.name.starts_with("Podman"))
}

fn describe(socket: &Path, version: SystemVersion, system: SystemInfo) -> EngineInfo {
    let is_podman = is_podman(&version);
    let read_config = || std::fs::read_to_string(CONTAINERD_CONFIG).unwrap_or_default();
    let data_dirs = data_dirs(&system, read_config);
    let options = system.security_options.unwrap_or_default();
    EngineInfo {
        socket: socket.to_owned(),
        kind: if is_podman { "podman" } else { "docker" }.to_owned(),
        version: version.version.unwrap_or_default(),
        data_dirs,
        selinux: options.iter().any(|option| option.contains("selinux")),
        lacks_live_restore: system.live_restore_enabled == Some(false),
        uses_system_slices: system.cgroup_driver == Some(SystemInfoCgroupDriverEnum::SYSTEMD)
            && system.cgroup_version == Some(SystemInfoCgroupVersionEnum::_2)
            && !options.iter().any(|option| option.contains("rootless")),
    }
}

/// See [`EngineInfo::data_dirs`]. With containerd's image store, the default since Docker 29, the
/// images are in the folder of containerd, which Docker's API does not report.
fn data_dirs(system: &SystemInfo, containerd_config: impl FnOnce() -> String) -> Vec<PathBuf> {
    let mut driver_status = system.driver_status.iter().flatten().flatten();
    let uses_image_store = driver_status.any(|text| text.starts_with("io.containerd.snapshotter"));
    // A containerd that Docker has started itself keeps its data in Docker's folder.
    let address = system.containerd.as_ref().and_then(|containerd| containerd.address.as_ref());
    let is_dockers_own = address.is_some_and(|address| address.contains("/docker/containerd/"));
    let images =
        (uses_image_store && !is_dockers_own).then(|| containerd_root(&containerd_config()));
    let dirs = images.into_iter().chain(system.docker_root_dir.as_ref().map(PathBuf::from));
    dirs.filter(|dir| dir.is_absolute()).collect()
}

/// The top-level key `root` of containerd's settings, or its default.
fn containerd_root(config: &str) -> PathBuf {
    let mut top_level = config.lines().map(str::trim).take_while(|line| !line.starts_with('['));
    let root = top_level.find_map(|line| {
        let (_, value) = line.split_once('=').filter(|(key, _)| key.trim() == "root")?;
        value.split(['"', '\'']).nth(1)
    });
    root.unwrap_or(CONTAINERD_ROOT).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_override_the_environment() {
        let variable = |name: &str| match name {
            "DOCKER_HOST" => Some("unix:///a.sock".to_owned()),
            "XDG_RUNTIME_DIR" => Some("/run/user/1".to_owned()),
            _ => None,
        };
        assert_eq!(sockets(Some(&[]), variable), Vec::<PathBuf>::new());
        let found: Vec<String> =
            sockets(None, variable).iter().map(|path| path.display().to_string()).collect();
        assert_eq!(
            found.join(" "),
            "/a.sock /run/docker.sock /var/run/docker.sock /run/user/1/docker.sock \
             /run/user/1/podman/podman.sock /run/podman/podman.sock"
        );
        let remote = |name: &str| (name == "DOCKER_HOST").then(|| "tcp://a:2375".to_owned());
        assert_eq!(sockets(None, remote).len(), 3, "engines on other hosts are ignored");
    }

    #[test]
    fn images_of_the_containerd_image_store_are_in_the_folder_of_containerd() {
        let dirs = |driver_status: [&str; 2], address: &str, config: &str| {
            let system = serde_json::json!({
                "DockerRootDir": "/docker",
                "DriverStatus": [driver_status],
                "Containerd": { "Address": address },
            });
            let dirs = data_dirs(&serde_json::from_value(system).unwrap(), || config.to_owned());
            dirs.iter().map(|dir| dir.to_str().unwrap()).collect::<Vec<_>>().join(" ")
        };
        let store = ["driver-type", "io.containerd.snapshotter.v1"];
        let address = "/run/containerd/containerd.sock";
        assert_eq!(dirs(["Backing Filesystem", "extfs"], address, ""), "/docker");
        let config = "#root = \"/a\"\n[plugins]\nroot = \"/b\"";
        assert_eq!(dirs(store, address, config), "/var/lib/containerd /docker");
        assert_eq!(dirs(store, address, "root = '/images' # moved"), "/images /docker");
        assert_eq!(dirs(store, "/var/run/docker/containerd/containerd.sock", ""), "/docker");
    }
}
