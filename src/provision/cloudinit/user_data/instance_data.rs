//! The variables of templates. They come from the host itself, never from a metadata service.

use crate::document_error::Mistake;
use crate::host::{HostReader, STATE_DIR};
use crate::{Action, CloudInitError, FileAction, Result};
use mesoform_hostfiles::OsRelease;
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub type Variables = Map<String, Value>;

/// cloud-init writes this file at each boot. The copy that all users can read has placeholders for some values.
const FILE: &str = "/run/cloud-init/instance-data-sensitive.json";
/// The variables that cloud-init defines.
const NAMES: &str = "availability_zone base64_encoded_keys cloud_id cloud_name distro distro_release distro_version \
    ds features instance_id kernel_release local_hostname machine merged_cfg merged_system_cfg platform \
    public_ssh_keys python_version region sensitive_keys subplatform sys_info system_info system_platform v1 variant";
/// Distributions whose `variant` is their id.
const VARIANTS: [&str; 9] =
    ["almalinux", "alpine", "arch", "centos", "debian", "fedora", "rhel", "rocky", "ubuntu"];

/// The variables for a template that uses these `paths`.
///
/// # Errors
/// Only cloud-init would know a value. It must not count as undefined, since `default` would give another result.
pub fn variables(host: &dyn HostReader, paths: &BTreeSet<String>) -> Result<Variables, Mistake> {
    let unreadable = |error: CloudInitError| Mistake::new(error.to_string(), "run this as root");
    if let Some(text) = host.text(Path::new(FILE)).map_err(unreadable)? {
        let damaged =
            |_| Mistake::new(format!("{FILE} is not a JSON object"), "correct or remove it");
        return serde_json::from_str(&text).map(with_aliases).map_err(damaged);
    }
    let known = of_system(host).map_err(unreadable)?;
    let is_unknown = |path: &&str| {
        let name = path.strip_prefix("v1.").unwrap_or(path).split('.').next().unwrap_or_default();
        (path.starts_with("v1.") || NAMES.split(' ').any(|defined| defined == name))
            && !known.contains_key(name)
    };
    let unknown: Vec<_> = paths.iter().map(String::as_str).filter(is_unknown).collect();
    if unknown.is_empty() {
        return Ok(with_aliases(Map::from_iter([("v1".to_owned(), known.into())])));
    }
    let known: Vec<_> = known.keys().map(|name| format!("v1.{name}")).collect();
    Err(Mistake::new(
        format!(
            "the template uses {}, which a host without {FILE} does not know",
            unknown.join(", ")
        ),
        format!("write the value itself, or use {}", known.join(", ")),
    ))
}

/// Adds `local_ipv4` for `local-ipv4`, and `distro` for `v1.distro`.
fn with_aliases(mut data: Variables) -> Variables {
    data.sort_keys();
    let mut result = Map::new();
    for (key, mut value) in data {
        if let Value::Object(inner) = &mut value {
            *inner = with_aliases(std::mem::take(inner));
        }
        result.insert(key.clone(), value.clone());
        if key.strip_prefix('v').is_some_and(|number| number.parse::<u32>().is_ok()) {
            result.extend(value.as_object().cloned().unwrap_or_default());
        }
        result.insert(key.replace(|c| "+-*/%~[](){}=<>.:|,;".contains(c), "_"), value);
    }
    result
}

/// The keys of `v1` that do not depend on a cloud.
fn of_system(host: &dyn HostReader) -> Result<Variables> {
    let release = OsRelease::parse(&host.text(Path::new("/etc/os-release"))?.unwrap_or_default());
    let value = |name| release.get(name).unwrap_or_default().to_owned();
    let uname = |flag| host.query("uname", &[flag]).map(|text| text.trim().to_owned());
    let id = value("ID");
    let codename = match id.as_str() {
        "alpine" | "photon" => Some(value("PRETTY_NAME")),
        _ if id.contains("suse") || id.contains("sles") => uname("-m"),
        _ => Some(value("VERSION_CODENAME")).filter(|name| !name.is_empty()).or_else(|| {
            Some(
                value("VERSION")
                    .split_once(' ')?
                    .1
                    .strip_prefix('(')?
                    .split_once(')')?
                    .0
                    .to_owned(),
            )
        }),
    };
    let all = [
        ("distro", Some(if id == "rhel" { "redhat".to_owned() } else { id.clone() })),
        ("distro_release", codename),
        ("distro_version", Some(value("VERSION_ID"))),
        ("kernel_release", uname("-r")),
        ("local_hostname", original_name(host)?.split('.').next().map(str::to_owned)),
        ("machine", uname("-m")),
        ("variant", VARIANTS.contains(&id.as_str()).then_some(id)),
    ];
    Ok(all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?.into()))).collect())
}

/// Has two lines: the name of the host before documents renamed it, and the name that the last one set.
fn renaming_path() -> PathBuf {
    Path::new(STATE_DIR).join("hostnames")
}

fn original_name(host: &dyn HostReader) -> Result<String> {
    let current = host.text(Path::new("/proc/sys/kernel/hostname"))?.unwrap_or_default();
    let stored = host.text(&renaming_path())?.unwrap_or_default();
    let renaming = stored.split_once('\n').filter(|(_, new)| new.trim() == current.trim());
    Ok(renaming.map_or(current.trim(), |(original, _)| original).to_owned())
}

/// Keeps `local_hostname` constant, so that `hostname: web-{{ local_hostname }}` does not grow with each run.
pub fn record_renaming(host: &dyn HostReader, new_name: &str) -> Result<Action> {
    let text = format!("{}\n{new_name}\n", original_name(host)?);
    Ok(Action::StateFile(FileAction::new(renaming_path(), text)))
}
