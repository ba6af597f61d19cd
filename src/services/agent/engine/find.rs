//! Finds the host's container engine, and detects when it appears or disappears.

use super::{Engine, EngineError, EngineInfo, REQUEST_TIMEOUT};
use bollard::models::{SystemInfo, SystemVersion};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Interval between two searches for an engine.
const SEARCH_INTERVAL: Duration = Duration::from_secs(10);
/// Number of consecutive failed searches after which the engine counts as gone. After fewer
/// failures, the engine may just be restarting.
const MAX_FAILURES: u32 = 3;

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

/// The first engine that responds.
pub async fn find(sockets: &[PathBuf]) -> Option<EngineInfo> {
    for socket in sockets {
        match query_engine(socket).await {
            Ok(info) => return Some(info),
            Err(error) => tracing::debug!(%error, "no container engine at this socket"),
        }
    }
    None
}

/// Searches for the engine at regular intervals, and updates `state`, until `shutdown`.
pub async fn search_repeatedly(
    sockets: Vec<PathBuf>,
    state: watch::Sender<Option<EngineInfo>>,
    shutdown: CancellationToken,
) {
    let mut failures = 0;
    loop {
        tokio::select! {
            () = tokio::time::sleep(SEARCH_INTERVAL) => {}
            () = shutdown.cancelled() => return,
        }
        let found = find(&sockets).await;
        failures = if found.is_some() { 0 } else { failures + 1 };
        state.send_if_modified(|current| update(current, found, failures));
    }
}

/// Replaces the `current` engine with the one that was found, unless the engine may only be restarting. `failures`: the
/// number of consecutive failed searches. Returns whether the engine has changed.
fn update(current: &mut Option<EngineInfo>, found: Option<EngineInfo>, failures: u32) -> bool {
    if *current == found || (found.is_none() && failures < MAX_FAILURES) {
        return false;
    }
    match &found {
        Some(info) => {
            tracing::info!(
                engine = %info, socket = %info.socket.display(),
                "found a container engine"
            )
        }
        None => {
            tracing::warn!(
                "the container engine does not respond, so this host runs no tasks with images"
            )
        }
    }
    *current = found;
    true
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
    let options = system.security_options.unwrap_or_default();
    EngineInfo {
        socket: socket.to_owned(),
        kind: if is_podman { "podman" } else { "docker" }.to_owned(),
        version: version.version.unwrap_or_default(),
        data_dir: system.docker_root_dir.filter(|dir| dir.starts_with('/')).map(PathBuf::from),
        selinux: options.iter().any(|option| option.contains("selinux")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn engine(version: &str) -> Option<EngineInfo> {
        let version = SystemVersion { version: Some(version.into()), ..Default::default() };
        Some(describe(Path::new("/s"), version, SystemInfo::default()))
    }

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
    fn a_restarting_engine_does_not_count_as_missing() {
        let mut current = None;
        assert!(update(&mut current, engine("1"), 0));
        assert!(!update(&mut current, engine("1"), 0));
        assert!(!update(&mut current, None, 1) && !update(&mut current, None, 2));
        assert!(update(&mut current, engine("2"), 0));
        assert!(update(&mut current, None, MAX_FAILURES));
        assert_eq!(current, None);
    }
}
