//! Reads `mesoform_docker`, `mesoform_docker_registries` and `mesoform_package_manager`.

use super::SpecErrors;
use mesoform_inventory::{Host, Value, Var};
use mesoform_plan::{PackageManager, Registries};

const DOCKER: &str = "mesoform_docker";
const REGISTRIES: &str = "mesoform_docker_registries";
const MANAGER: &str = "mesoform_package_manager";

/// Registry settings for the engine on `host`. `None` if the host needs no engine.
pub(super) fn read(host: &Host, spec_errors: &mut SpecErrors) -> Option<Registries> {
    let docker = host.non_null_var(DOCKER);
    let wanted = docker.and_then(Var::as_bool);
    if let (Some(var), None) = (docker, wanted) {
        spec_errors.add(&var.origin, format!("{DOCKER} is {}", var.value), "set it to yes or no");
    }
    let Some(var) = host.non_null_var(REGISTRIES) else {
        return (wanted == Some(true)).then(Registries::default);
    };
    let registries = registries(var).unwrap_or_else(|cause| {
        let remedy = "write host:port of registries without TLS, separated by commas, or a \
            dictionary: {'insecure': ['10.0.0.1:5000'], 'mirrors': \
            ['https://mirror.example.org']}";
        spec_errors.add(&var.origin, format!("{REGISTRIES} {cause}"), remedy);
        Registries::default()
    });
    if docker.is_none() {
        let cause = format!("{REGISTRIES} is set without {DOCKER}");
        let remedy = "set mesoform_docker=yes, so that the registries are added to the settings of the \
             engine";
        spec_errors.add(&var.origin, cause, remedy);
    }
    (wanted == Some(true)).then_some(registries)
}

/// The package manager of `host`, for the user data that `mesoform render` writes. `up` detects the
/// package manager instead.
pub(super) fn package_manager(host: &Host, spec_errors: &mut SpecErrors) -> PackageManager {
    let Some(var) = host.non_null_var(MANAGER) else { return PackageManager::Apt };
    let manager = var.as_text().and_then(|text| text.to_lowercase().parse().ok());
    manager.unwrap_or_else(|| {
        let cause = format!("{MANAGER} is {}", var.value);
        spec_errors.add(&var.origin, cause, "set it to apt, dnf, dnf-amazon, yum or apk");
        PackageManager::Apt
    })
}

/// Parses the value of [`REGISTRIES`].
///
/// # Errors
/// A message that the caller prefixes with the variable's name.
fn registries(var: &Var) -> Result<Registries, String> {
    let Value::Object(map) = &var.value else {
        return Ok(Registries { insecure: insecure(&var.value)?, mirrors: Vec::new() });
    };
    let mut registries = Registries::default();
    for (key, value) in map {
        match key.as_str() {
            "insecure" => registries.insecure = insecure(value)?,
            "mirrors" => registries.mirrors = parse_items(value, mirror)?,
            _ => return Err(format!("has the unknown key {key:?}")),
        }
    }
    Ok(registries)
}

fn insecure(value: &Value) -> Result<Vec<String>, String> {
    parse_items(value, |name| {
        let name = name.strip_prefix("http://").unwrap_or(name);
        let name = name.strip_suffix('/').unwrap_or(name);
        if is_host_and_port(name) { Ok(name.to_owned()) } else { Err("is not a host or host:port") }
    })
}

/// Parses the URL of a mirror. Container engines do not support a path after the host.
fn mirror(url: &str) -> Result<String, &'static str> {
    let url = url.strip_suffix('/').unwrap_or(url);
    let address = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    match address {
        Some(address) if is_host_and_port(address) => Ok(url.to_owned()),
        _ => Err("is not the URL of a mirror (https://host)"),
    }
}

/// `host`, `host:port` or `[address]:port`.
fn is_host_and_port(text: &str) -> bool {
    let bracketed = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let (host, port) = match bracketed {
        Some((address, "")) => (address, None),
        Some((address, port)) => (address, Some(port.strip_prefix(':').unwrap_or_default())),
        None => match text.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (text, None),
        },
    };
    let is_port = |port: &str| port.parse::<u16>().is_ok_and(|port| port > 0);
    let is_host = match bracketed {
        Some(_) => host.parse::<std::net::Ipv6Addr>().is_ok(),
        None => host.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c)),
    };
    !host.is_empty() && is_host && port.is_none_or(is_port)
}

/// Parses each item of a list or a comma-separated string.
fn parse_items(
    value: &Value,
    read: impl Fn(&str) -> Result<String, &'static str>,
) -> Result<Vec<String>, String> {
    let items = super::list_items::list_items(value).ok_or("is neither a list nor a text")?;
    let read =
        |item: &String| read(item).map_err(|cause| format!("contains {item:?}, which {cause}"));
    items.iter().map(read).collect()
}
