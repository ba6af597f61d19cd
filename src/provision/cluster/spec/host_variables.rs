//! Reads mesoform's per-host variables.

use super::{HostSpec, SpecErrors, engine, extras};
use crate::Service;
use mesoform_inventory::{Host, Inventory, Value, Var};
use mesoform_settings::{Attribute, ResourceSettings};
use std::collections::BTreeSet;
use std::net::Ipv6Addr;

pub(super) fn spec(
    inventory: &Inventory,
    host: &Host,
    services: BTreeSet<Service>,
    slot: Option<u8>,
    spec_errors: &mut SpecErrors,
) -> HostSpec {
    let target_options = super::connection::target_options(inventory, host, spec_errors);
    // Only agents run containers.
    let engine = engine::read(host, spec_errors).filter(|_| services.contains(&Service::Agent));
    let folder = super::paths::inventory_folder(inventory);
    let extras = extras::read(host, &services, engine.as_ref(), &folder, spec_errors);
    HostSpec {
        name: host.name().to_owned(),
        // With the domain, since `web.a.org` and `web.b.org` are different hosts.
        hostname: host.name().to_owned(),
        address: address(host, spec_errors),
        slot,
        attributes: super::joining::with_mark(host, attributes(host, spec_errors)),
        resources: resources(host, spec_errors),
        arch: arch(host, spec_errors),
        package_manager: engine::package_manager(host, spec_errors),
        engine,
        extras,
        extra_cloud_config: extra_cloud_config(host, spec_errors),
        services,
        has_joined: super::joining::has_joined(host),
        connection: target_options,
    }
}

fn address(host: &Host, spec_errors: &mut SpecErrors) -> String {
    let names = ["mesoform_address", "ansible_ssh_host", "ansible_host"];
    let set = |name: &&'static str| Some((*name, host.non_null_var(name)?));
    let Some((name, var)) = names.iter().find_map(set) else { return host.name().to_owned() };
    let text = var.as_source_text().unwrap_or_default();
    // The zone of a link-local address is the name of an interface: `fe80::1%eth0`.
    let (address, zone) = match text.split_once('%') {
        Some((ip, zone)) if ip.parse::<Ipv6Addr>().is_ok() => (ip, Some(zone)),
        _ => (text.as_str(), None),
    };
    let is_in_name = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    let has_port = address.contains(':') && address.parse::<Ipv6Addr>().is_err();
    let is_valid = !address.is_empty()
        && address.chars().all(|c| is_in_name(c) || c == ':')
        && zone.is_none_or(|zone| !zone.is_empty() && zone.chars().all(is_in_name));
    if has_port || !is_valid {
        let cause = format!("{name} is {}", var.value);
        let remedy = match has_port {
            true => "set it to an IP address or a DNS name, and the port with ansible_port",
            false => "set it to an IP address or a DNS name",
        };
        spec_errors.add(&var.origin, cause, remedy);
    }
    text
}

/// Reads a dictionary, or the format of Mesos: `rack:a;zone:b`.
fn attributes(host: &Host, spec_errors: &mut SpecErrors) -> Vec<Attribute> {
    let Some(var) = host.var("mesoform_attributes") else { return Vec::new() };
    let pairs: Option<Vec<(String, String)>> = match &var.value {
        Value::Object(map) => {
            map.iter().map(|(name, value)| Some((name.clone(), scalar(value)?))).collect()
        }
        Value::String(text) => text.split(';').filter(|p| !p.trim().is_empty()).map(pair).collect(),
        _ => None,
    };
    let Some(pairs) = pairs else {
        let cause = "mesoform_attributes is not valid";
        spec_errors.add(&var.origin, cause, "use the format of Mesos: 'rack:a;zone:b'");
        return Vec::new();
    };
    pairs.into_iter().map(|(name, value)| Attribute { name, value }).collect()
}

fn pair(text: &str) -> Option<(String, String)> {
    let (name, value) = text.split_once(':')?;
    let (name, value) = (name.trim().to_owned(), value.trim().to_owned());
    (!name.is_empty() && !value.is_empty()).then_some((name, value))
}

fn arch(host: &Host, spec_errors: &mut SpecErrors) -> String {
    /// Accepted names, and the canonical name of each architecture that has released binaries.
    const ARCH_ALIASES: [(&str, &str); 4] =
        [("x86_64", "x86_64"), ("amd64", "x86_64"), ("aarch64", "aarch64"), ("arm64", "aarch64")];
    let Some(var) = host.var("mesoform_arch") else { return ARCH_ALIASES[0].1.to_owned() };
    let text = var.as_text().unwrap_or_default();
    match ARCH_ALIASES.iter().find(|(name, _)| *name == text) {
        Some((_, arch)) => (*arch).to_owned(),
        None => {
            report_invalid("mesoform_arch", var, "x86_64 or aarch64", spec_errors);
            text
        }
    }
}

fn extra_cloud_config(host: &Host, spec_errors: &mut SpecErrors) -> Option<Value> {
    let var = host.non_null_var("mesoform_extra_cloud_config")?;
    if !var.value.is_object() {
        let cause = "mesoform_extra_cloud_config is not a dictionary";
        let remedy = "write modules of cloud-init as its keys, in group_vars or host_vars";
        spec_errors.add(&var.origin, cause, remedy);
    }
    // These keys must be lists, so that the merge appends them to mesoform's own lists.
    for key in ["users", "write_files", "runcmd"] {
        if var.value.get(key).is_some_and(|value| !value.is_array()) {
            let cause = format!("{key} in mesoform_extra_cloud_config is not a list");
            spec_errors.add(&var.origin, cause, "write a list; it is appended to mesoform's");
        }
    }
    Some(var.value.clone())
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(number.to_string()),
        Value::Bool(flag) => Some(flag.to_string()),
        _ => None,
    }
}

fn resources(host: &Host, spec_errors: &mut SpecErrors) -> ResourceSettings {
    ResourceSettings {
        cpus: amount(host, "mesoform_cpus", spec_errors),
        mem: amount(host, "mesoform_mem", spec_errors),
        disk: amount(host, "mesoform_disk", spec_errors),
        ports: ports(host, spec_errors),
    }
}

fn amount(host: &Host, name: &str, spec_errors: &mut SpecErrors) -> Option<f64> {
    let var = host.var(name)?;
    let number = var.as_text().and_then(|text| text.trim().parse::<f64>().ok());
    let number = number.filter(|n| n.is_finite() && *n >= 0.0);
    if number.is_none() {
        report_invalid(name, var, "a number of at least 0 (disk and mem in MiB)", spec_errors);
    }
    number
}

/// Reads port ranges, such as `31000-32000,8000-8100`.
fn ports(host: &Host, spec_errors: &mut SpecErrors) -> Option<Vec<(u16, u16)>> {
    let var = host.var("mesoform_ports")?;
    let range = |part: &str| {
        let (begin, end) = part.trim().split_once('-')?;
        let (begin, end) = (begin.trim().parse().ok()?, end.trim().parse().ok()?);
        (0 < begin && begin <= end).then_some((begin, end))
    };
    let ranges =
        var.as_text().and_then(|text| text.split(',').map(range).collect::<Option<Vec<_>>>());
    if ranges.is_none() {
        report_invalid("mesoform_ports", var, "port ranges, for example 31000-32000", spec_errors);
    }
    ranges
}

/// The message does not contain the host's name, so that an error in a group variable is reported
/// once.
fn report_invalid(name: &str, var: &Var, wanted: &str, spec_errors: &mut SpecErrors) {
    let cause = format!("{name} is {}", var.value);
    spec_errors.add(&var.origin, cause, format!("set it to {wanted}"));
}
