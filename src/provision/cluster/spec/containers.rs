//! Container settings of agents: `mesoform_container_socket`, `mesoform_container_allow` and
//! `mesoform_registry_config`.

use super::credential_helpers;
use super::list_items::list_items;
use super::paths::resolve_path;
use super::reader::Reader;
use mesoform_identity::{Secret, read_secret};
use mesoform_inventory::Var;
use mesoform_settings::ContainerPermission;
use serde::Serialize;
use serde_json::Value;
use std::path::{Path, PathBuf};

const SOCKET: &str = "mesoform_container_socket";
const ALLOW: &str = "mesoform_container_allow";
const CONFIG: &str = "mesoform_registry_config";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ContainerOptions {
    /// Sockets to try, in this order; `None` for the default ones.
    pub sockets: Option<Vec<PathBuf>>,
    /// Additional privileges for apps.
    pub allow: Vec<ContainerPermission>,
}

/// A `config.json` on the operator's machine.
#[derive(Debug, Clone)]
pub struct RegistryConfig {
    pub path: PathBuf,
    pub content: Secret,
}

pub(super) fn options(reader: &mut Reader) -> ContainerOptions {
    let sockets = reader.get(SOCKET).and_then(|var| {
        let sockets = list_items(&var.value)
            .and_then(|items| items.iter().map(|item| socket(item)).collect());
        if sockets.is_none() {
            report_invalid(
                reader,
                SOCKET,
                var,
                "the path of a socket, for example /run/docker.sock",
            );
        }
        sockets
    });
    let allow = reader.get(ALLOW).and_then(|var| {
        let permissions = list_items(&var.value)
            .and_then(|items| items.iter().map(|item| container_permission(item)).collect());
        if permissions.is_none() {
            report_invalid(reader, ALLOW, var, "privileged, host-paths, or both with a comma");
        }
        permissions
    });
    ContainerOptions { sockets, allow: allow.unwrap_or_default() }
}

fn container_permission(text: &str) -> Option<ContainerPermission> {
    serde_json::from_value(text.into()).ok()
}

/// Also accepts a `unix://` URL, as in `DOCKER_HOST`.
fn socket(text: &str) -> Option<PathBuf> {
    let path = text.strip_prefix("unix://").unwrap_or(text);
    let is_valid = path.starts_with('/') && path.len() > 1 && !path.contains(char::is_control);
    is_valid.then(|| path.into())
}

/// Reads Docker's `config.json` with the credentials of private registries. Resolves a relative
/// path against `folder`.
pub(super) fn registry_config(reader: &mut Reader, folder: &Path) -> Option<RegistryConfig> {
    let var = reader.get(CONFIG)?;
    let Some(text) = var.as_text().filter(|text| !text.trim().is_empty()) else {
        report_invalid(reader, CONFIG, var, "the path of a config.json written by `docker login`");
        return None;
    };
    // Make the path absolute, since services of a local cluster run in other folders.
    let path = resolve_path(text.trim(), folder);
    let path = std::path::absolute(&path).unwrap_or(path);
    let read = read_secret(&path).map_err(|error| (error.to_string(), ""));
    let read = read.and_then(|content| with_stored_logins(content, &path));
    let read = read.and_then(|content| match check_credentials(content.expose()) {
        Ok(()) => Ok(RegistryConfig { path: path.clone(), content }),
        Err((cause, remedy)) => Err((format!("{}: {cause}", path.display()), remedy)),
    });
    read.map_err(|(cause, remedy)| reader.spec_errors.add(&var.origin, cause, remedy)).ok()
}

/// On a machine with a keychain, `docker login` writes only the names of registries to the file.
fn with_stored_logins(content: Secret, path: &Path) -> Result<Secret, (String, &'static str)> {
    if check_credentials(content.expose()).is_ok() {
        return Ok(content);
    }
    let config = serde_json::from_str(content.expose()).unwrap_or_default();
    match credential_helpers::resolve(&config, credential_helpers::run_helper) {
        Ok(resolved) => Ok(resolved.map_or(content, |config| Secret::new(config.to_string()))),
        Err(cause) => Err((
            format!("{}: {cause}", path.display()),
            "unlock the credential store, or run `docker --config FOLDER login REGISTRY` on this machine",
        )),
    }
}

/// Checks that the content of a `config.json` has credentials.
///
/// # Errors
/// The cause and a suggested fix. Neither quotes the file's content.
fn check_credentials(text: &str) -> Result<(), (&'static str, &'static str)> {
    let login = "create it with `docker --config FOLDER login REGISTRY`";
    let Ok(config) = serde_json::from_str::<Value>(text) else {
        return Err(("it is not valid JSON", login));
    };
    let auths = config.get("auths").and_then(Value::as_object);
    let has_secret = |auth: &Value| {
        ["auth", "identitytoken", "password"].iter().any(|key| auth.get(key).is_some())
    };
    match auths {
        Some(auths) if auths.values().any(has_secret) => Ok(()),
        _ => Err(("it contains no credentials (auths)", login)),
    }
}

fn report_invalid(reader: &mut Reader, name: &str, var: &Var, wanted: &str) {
    let cause = format!("{name} is {}", var.value);
    reader.spec_errors.add(&var.origin, cause, format!("set it to {wanted}"));
}
