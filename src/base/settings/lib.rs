//! The services' configuration files: written by `mesoform up`, read by the services.
//!
//! Each service has one YAML file, `/etc/mesoform/<service>.yml`. Unknown keys are errors, so that typos
//! are detected. Durations are whole milliseconds (`…_ms`); addresses are `host:port`.

mod accepted_quorum;
mod agent;
mod balancer;
mod certificates;
mod common;
mod discovery;
mod dns;
mod error;
mod feed;
mod frameworks;
mod master;
mod overlay;
mod quorum;
mod scheduler;

pub use accepted_quorum::AcceptedQuorum;
pub use agent::{
    AgentSettings, Attribute, ContainerPermission, ContainerSettings, Launcher, PrivacySettings,
    ResourceSettings,
};
pub use balancer::{AcmeSettings, BalancerSettings, ExternalAccount, RouteSettings};
pub use certificates::{CertificatesSettings, RenewalSettings};
pub use common::{
    EtcdClient, EtcdSettings, EtcdTls, FORMAT, HttpSettings, PkiPaths, QuorumClientSettings, Scheme,
};
pub use discovery::{DiscoverySettings, Expose};
pub use dns::{ContainerDns, DnsSettings, NameSettings};
pub use error::SettingsError;
pub use feed::FeedSettings;
pub use frameworks::{FrameworkSettings, LibmesosSettings, ZooKeeperSettings};
pub use master::MasterSettings;
pub use overlay::{OverlaySettings, WireGuardSettings};
pub use quorum::{QuorumSettings, Voter};
pub use scheduler::{SchedulerSettings, StoreSettings};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::path::Path;

/// The content of a settings file. Each has the field `format`.
pub trait Settings: DeserializeOwned + Serialize {}

/// The field that all settings files have, also in later formats.
#[derive(Deserialize)]
struct FormatNumber {
    format: u32,
}

/// Reads the settings in `path`.
///
/// # Errors
/// The file cannot be read, has an error (with line and column), or has a newer format than this version knows.
pub fn load<S: Settings>(path: &Path) -> Result<S, SettingsError> {
    let text = std::fs::read_to_string(path)
        .map_err(|source| SettingsError::Read { path: path.to_owned(), source })?;
    parse(&text, path)
}

/// Reads settings from `text`; `path` is only used in error messages.
///
/// # Errors
/// See [`load`].
pub fn parse<S: Settings>(text: &str, path: &Path) -> Result<S, SettingsError> {
    // Check the format first, since a newer format may have keys that this version does not know.
    if let Ok(FormatNumber { format: found }) = serde_saphyr::from_str(text)
        && found > FORMAT
    {
        return Err(SettingsError::Format { path: path.to_owned(), found, supported: FORMAT });
    }
    serde_saphyr::from_str(text)
        .map_err(|e| SettingsError::Parse { path: path.to_owned(), cause: e.to_string() })
}

/// Adds the keys of `wanted` that `text` lacks, and checks the result. Keeps the text if that would change no setting.
///
/// # Errors
/// See [`load`].
pub fn complete<S: Settings>(
    text: String,
    wanted: &S,
    path: &Path,
) -> Result<String, SettingsError> {
    let as_value = |settings: &S| serde_json::to_value(settings).unwrap_or_default();
    let (own, wanted) = (parse::<S>(&text, path).map(|it| as_value(&it)), as_value(wanted));
    if own.as_ref().ok() == Some(&wanted) {
        return Ok(text);
    }
    let merged = serde_saphyr::from_str(&text).ok().and_then(|mut keys| {
        add_missing(&mut keys, own.as_ref().unwrap_or(&Value::Null), &wanted);
        serde_json::from_value::<S>(keys).ok()
    });
    match merged.filter(|it| own.as_ref().ok() != Some(&as_value(it))) {
        Some(merged) => to_yaml(&merged).and_then(|text| parse::<S>(&text, path).map(|_| text)),
        // The error has the line in the template.
        None => own.map(|_| text),
    }
}

/// `typed` has the values as the service reads them: YAML alone takes the text `22.10` for a number.
fn add_missing(keys: &mut Value, typed: &Value, wanted: &Value) {
    match (keys, wanted) {
        (Value::Object(keys), Value::Object(wanted)) => {
            for (name, value) in keys.iter_mut() {
                add_missing(value, &typed[name], wanted.get(name).unwrap_or(&Value::Null));
            }
            for (name, value) in wanted {
                keys.entry(name).or_insert_with(|| value.clone());
            }
        }
        (value, _) if !typed.is_null() => *value = typed.clone(),
        _ => {}
    }
}

/// Converts settings to the YAML text of their file.
///
/// # Errors
/// The settings cannot be expressed as YAML.
pub fn to_yaml<S: Settings>(settings: &S) -> Result<String, SettingsError> {
    serde_saphyr::to_string(settings).map_err(|e| SettingsError::Write { cause: e.to_string() })
}

#[cfg(test)]
mod tests;
