//! Which container engine a host has, and its packages, settings and systemd unit.
//!
//! A host keeps an existing engine. An engine that mesoform installs from the distribution gets
//! default settings; an existing one gets only the requested registries.

use crate::{HostState, PackageManager, PackageNames, PathState};
use serde::{Deserialize, Serialize};
use serde_json::ser::{PrettyFormatter, Serializer};
use serde_json::{Map, Value, json};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// A container engine with an API that agents can use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContainerEngine {
    Docker,
    Podman,
    /// Docker from the Snap Store. The snap manages its settings and its unit.
    Snap,
}

/// Programs that identify an engine. If a host has several, the first match in this list wins.
const PROGRAMS: [(&str, ContainerEngine); 6] = [
    ("/usr/bin/dockerd", ContainerEngine::Docker),
    // Debian's path.
    ("/usr/sbin/dockerd", ContainerEngine::Docker),
    ("/usr/local/bin/dockerd", ContainerEngine::Docker),
    ("/snap/bin/docker", ContainerEngine::Snap),
    ("/usr/bin/podman", ContainerEngine::Podman),
    ("/usr/local/bin/podman", ContainerEngine::Podman),
];

/// Registries that need settings in the engine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Registries {
    /// Registries without TLS, as `host` or `host:port`.
    pub insecure: Vec<String>,
    /// URLs of mirrors of Docker Hub, without a path.
    pub mirrors: Vec<String>,
}

impl Registries {
    pub fn is_empty(&self) -> bool {
        self.insecure.is_empty() && self.mirrors.is_empty()
    }

    /// Returns the content of a `daemon.json` with these registries.
    ///
    /// # Errors
    /// The content is not a JSON object, or its registries are not lists.
    pub fn add_to(&self, daemon_json: &str) -> Result<String, String> {
        let is_new_engine = false;
        let merged = merge_settings(Some(daemon_json), is_new_engine, self)?;
        Ok(merged.unwrap_or_else(|| daemon_json.to_owned()))
    }
}

/// The expected content of an engine's settings file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EngineFile {
    pub path: PathBuf,
    /// `None` if the file should not exist.
    pub content: Option<String>,
}

/// The existing settings file cannot be extended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EngineSettingsError {
    pub path: PathBuf,
    pub cause: String,
}

impl ContainerEngine {
    /// Paths of programs that identify an engine.
    pub fn programs() -> impl Iterator<Item = &'static Path> {
        PROGRAMS.iter().map(|(path, _)| Path::new(*path))
    }

    /// Packages of the distribution that install an engine. RHEL and its derivatives have no Docker
    /// package, so hosts with dnf or yum get Podman, except Amazon Linux ([`PackageNames::of`]).
    pub fn packages() -> PackageNames {
        let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        PackageNames {
            apt: names(&["docker.io", "iptables"]),
            dnf: names(&["podman-docker"]),
            apk: names(&["docker"]),
        }
    }

    /// The engine that is installed on a host.
    pub fn found(observed: &HostState) -> Option<Self> {
        let is_installed =
            |(path, _): &&(&str, Self)| observed.paths.contains_key(Path::new(*path));
        PROGRAMS.iter().find(is_installed).map(|(_, engine)| *engine)
    }

    /// The engine that [`ContainerEngine::packages`] installs.
    pub fn from_packages(manager: Option<PackageManager>) -> Self {
        match manager {
            Some(PackageManager::Dnf | PackageManager::Yum) => Self::Podman,
            _ => Self::Docker,
        }
    }

    /// The engine that is installed, or that the plan will install.
    pub fn expected(observed: &HostState) -> Self {
        Self::found(observed).unwrap_or(Self::from_packages(observed.packages.manager))
    }

    /// The unit that serves the engine's API.
    pub fn unit(self) -> Option<&'static str> {
        match self {
            Self::Docker => Some("docker.service"),
            Self::Podman => Some("podman.socket"),
            Self::Snap => None,
        }
    }

    pub fn units() -> impl Iterator<Item = &'static str> {
        [Self::Docker, Self::Podman].into_iter().filter_map(Self::unit)
    }

    pub fn settings_file(self) -> Option<&'static Path> {
        match self {
            Self::Docker => Some(Path::new("/etc/docker/daemon.json")),
            Self::Podman => Some(Path::new("/etc/containers/registries.conf.d/50-mesoform.conf")),
            Self::Snap => None,
        }
    }

    pub fn settings_files() -> impl Iterator<Item = &'static Path> {
        [Self::Docker, Self::Podman].into_iter().filter_map(Self::settings_file)
    }

    /// The ancestors of a settings file that may have to be created, outermost first.
    pub fn parent_folders(settings_file: &Path) -> Vec<PathBuf> {
        let above = settings_file.ancestors().skip(1);
        let mut folders: Vec<PathBuf> =
            above.take_while(|path| path.components().count() > 2).map(Path::to_owned).collect();
        folders.reverse();
        folders
    }
}

/// Returns the desired state of the settings file of the host's engine for `registries`: its
/// content, or that it must not exist. Returns `None` if the file stays as it is.
///
/// # Errors
/// The existing settings cannot be parsed.
pub fn engine_settings(
    registries: &Registries,
    observed: &HostState,
) -> Result<Option<EngineFile>, EngineSettingsError> {
    let engine = ContainerEngine::expected(observed);
    let Some(path) = engine.settings_file() else { return Ok(None) };
    let current = observed.paths.get(path);
    let file = |content| EngineFile { path: path.to_owned(), content };
    if engine == ContainerEngine::Podman {
        let content = (!registries.is_empty()).then(|| registries_conf(registries));
        return Ok((content.is_some() || current.is_some()).then(|| file(content)));
    }
    let is_new_engine = ContainerEngine::found(observed).is_none();
    if !is_new_engine && registries.is_empty() {
        return Ok(None);
    }
    let error = |cause| EngineSettingsError { path: path.to_owned(), cause };
    let text =
        |state: &PathState| state.text.clone().ok_or("it is not a text file of at most 64 KiB");
    let current = current.map(text).transpose().map_err(|cause| error(cause.to_owned()))?;
    let merged = merge_settings(current.as_deref(), is_new_engine, registries).map_err(error)?;
    Ok(merged.map(|content| file(Some(content))))
}

/// Adds missing settings to `daemon.json`. Returns `None` if nothing is missing. `is_new_engine`
/// means that the plan installs Docker.
fn merge_settings(
    current: Option<&str>,
    is_new_engine: bool,
    registries: &Registries,
) -> Result<Option<String>, String> {
    let old = current.unwrap_or_default();
    // Docker treats an empty file as an empty object.
    let mut settings: Map<String, Value> = match old.trim() {
        "" => Map::new(),
        text => serde_json::from_str(text).map_err(|e| format!("it is not a JSON object: {e}"))?,
    };
    let before = settings.clone();
    for (key, items) in
        [("insecure-registries", &registries.insecure), ("registry-mirrors", &registries.mirrors)]
    {
        if items.is_empty() {
            continue;
        }
        let list = settings.entry(key).or_insert_with(|| json!([]));
        let list = list.as_array_mut().ok_or(format!("{key} is not a list"))?;
        for item in items.iter().map(|item| Value::from(item.as_str())) {
            if !list.contains(&item) {
                list.push(item);
            }
        }
    }
    if is_new_engine && current.is_none() {
        // `live-restore` keeps containers running while the daemon restarts. An existing Docker
        // does not get it, since Docker may run in swarm mode, which does not support it. An
        // existing file does not get it either: if the operator manages that file, the next run
        // would overwrite the file and remove the setting again.
        settings.insert("live-restore".to_owned(), Value::Bool(true));
    }
    if settings == before && current.is_some() {
        return Ok(None);
    }
    to_json_text(&settings, indentation(old)).map(Some).map_err(|e| e.to_string())
}

/// The indentation of the first indented line; two spaces if there is none.
fn indentation(text: &str) -> &str {
    let is_indented = |line: &&str| line.starts_with([' ', '\t']) && !line.trim().is_empty();
    match text.lines().find(is_indented) {
        Some(line) => &line[..line.len() - line.trim_start().len()],
        None => "  ",
    }
}

fn to_json_text(settings: &Map<String, Value>, indentation: &str) -> serde_json::Result<String> {
    let mut bytes = Vec::new();
    let formatter = PrettyFormatter::with_indent(indentation.as_bytes());
    settings.serialize(&mut Serializer::with_formatter(&mut bytes, formatter))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned() + "\n")
}

/// Settings for Podman, in the format of containers-registries.conf(5).
fn registries_conf(registries: &Registries) -> String {
    let mut text = "# Written by mesoform: change the inventory, not this file.\n".to_owned();
    for location in &registries.insecure {
        let _ = write!(text, "\n[[registry]]\nlocation = \"{location}\"\ninsecure = true\n");
    }
    if !registries.mirrors.is_empty() {
        text.push_str("\n[[registry]]\nlocation = \"docker.io\"\n");
    }
    for url in &registries.mirrors {
        let (scheme, location) = url.split_once("://").unwrap_or(("https", url));
        let location = location.trim_end_matches('/');
        let insecure = scheme == "http" || registries.insecure.iter().any(|it| it == location);
        let _ = write!(
            text,
            "\n[[registry.mirror]]\nlocation = \"{location}\"\ninsecure = {insecure}\n"
        );
    }
    text
}

#[cfg(test)]
mod tests;
