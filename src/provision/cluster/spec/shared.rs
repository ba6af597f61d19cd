//! The part of an inventory that all operators of a cluster must have alike, without secrets.

use super::HostSpec;
use crate::Service;
use mesoform_inventory::{Host, Inventory, Value, Var};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// These lists omit the prefix `mesoform_`. The first has the variables that may differ between hosts.
const OF_HOSTS: [&str; 11] = [
    "address",
    "attributes",
    "cpus",
    "disk",
    "docker",
    "docker_registries",
    "extra_files",
    "extra_units",
    "mem",
    "ports",
    "unit_needs",
];
/// They only say how machines are created, or have their own place in the record.
const NOT_SHARED: [&str; 14] = [
    "arch",
    "artifact_url",
    "authorized_keys",
    "bootstrap",
    "cluster_name",
    "count",
    "extra_cloud_config",
    "host_key_checking",
    "join_url",
    "network",
    "package_manager",
    "pass_on",
    "provider",
    "safeguards",
];
const OF_PROVIDERS: [&str; 2] = ["metal_", "hetzner_"];
/// Besides those that end in `_file`.
const PATHS: [&str; 5] =
    ["balancer_certificates", "libmesos_credentials", "registry_config", "secrets", "templates"];
/// Each with Ansible's older name, which has priority.
const LOGIN: [(&str, &str); 5] = [
    ("ansible_host", "ansible_ssh_host"),
    ("ansible_port", "ansible_ssh_port"),
    ("ansible_user", "ansible_ssh_user"),
    ("ansible_become", "ansible_sudo"),
    ("ansible_become_method", "ansible_become_method"),
];

/// By name, as in an INI file. `None`: the value may contain a secret.
pub type Variables = BTreeMap<String, Option<String>>;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct SharedInventory {
    /// The name of the operator's file.
    #[serde(skip)]
    pub source: String,
    pub variables: Variables,
    pub hosts: Vec<SharedHost>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SharedHost {
    pub name: String,
    pub groups: Vec<String>,
    pub variables: Variables,
}

impl SharedInventory {
    pub(super) fn of(inventory: &Inventory, hosts: &[HostSpec]) -> Self {
        let listed = || hosts.iter().filter(|host| !host.has_joined);
        let members = || listed().filter_map(|spec| Some((spec, inventory.host(&spec.name)?)));
        let is_apart =
            |service| hosts.iter().any(|it| it.runs(service) != it.runs(Service::Master));
        let groups = [
            ("masters", Service::Master, true),
            ("agents", Service::Agent, true),
            ("quorum", Service::Quorum, is_apart(Service::Quorum)),
            ("schedulers", Service::Scheduler, is_apart(Service::Scheduler)),
            ("balancers", Service::Balancer, members().any(|(_, host)| host.in_group("balancers"))),
        ];
        let has_slots = members().any(|(_, host)| host.var("zoo_id").is_some());
        let share = |(spec, host): (&HostSpec, &Host)| {
            let mut variables = own_variables(host, true);
            variables.extend(LOGIN.iter().filter_map(|(name, older)| {
                Some((
                    (*name).to_owned(),
                    text(host.non_null_var(older).or(host.non_null_var(name))?),
                ))
            }));
            variables.extend(
                spec.slot
                    .filter(|_| has_slots)
                    .map(|slot| ("zoo_id".to_owned(), Some(slot.to_string()))),
            );
            let groups =
                groups.iter().filter(|(_, service, is_needed)| *is_needed && spec.runs(*service));
            SharedHost {
                name: spec.name.clone(),
                groups: groups.map(|(name, ..)| (*name).to_owned()).collect(),
                variables,
            }
        };
        Self {
            source: inventory
                .source()
                .path()
                .and_then(|it| it.file_name())
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned(),
            variables: members()
                .next()
                .map(|(_, host)| own_variables(host, false))
                .unwrap_or_default(),
            hosts: members().map(share).collect(),
        }
    }
}

/// Whether a record may have this variable. Others could make the operator's machine run commands.
pub fn is_shared(name: &str) -> bool {
    match name.strip_prefix("mesoform_") {
        Some(name) => {
            !NOT_SHARED.contains(&name) && !OF_PROVIDERS.iter().any(|it| name.starts_with(it))
        }
        None => name == "zoo_id" || LOGIN.iter().any(|(login, _)| *login == name),
    }
}

/// Whether the variable names a file or a folder on the operator's machine.
pub fn is_path(name: &str) -> bool {
    name.strip_prefix("mesoform_")
        .is_some_and(|name| name.ends_with("_file") || PATHS.contains(&name))
}

fn own_variables(host: &Host, of_hosts: bool) -> Variables {
    let is_wanted = |name: &str| {
        name.strip_prefix("mesoform_").is_some_and(|it| OF_HOSTS.contains(&it) == of_hosts)
            && is_shared(name)
    };
    let wanted = host.vars().filter(|(name, var)| is_wanted(name) && !var.value.is_null());
    wanted
        .map(|(name, var)| {
            (name.to_owned(), text(var).filter(|_| !name.starts_with("mesoform_extra_")))
        })
        .collect()
}

fn text(var: &Var) -> Option<String> {
    let text = match (&var.value, var.as_bool()) {
        (_, Some(is_on))
            if var
                .as_text()
                .is_none_or(|it| it.len() > 1 && it.starts_with(char::is_alphabetic)) =>
        {
            if is_on { "yes" } else { "no" }.to_owned()
        }
        (Value::String(text), _) => text.clone(),
        (value, _) => python_literal(value),
    };
    let may_have_login = text.contains("://") && text.contains(['@', '?']);
    (!may_have_login).then_some(text)
}

fn python_literal(value: &Value) -> String {
    match value {
        Value::Bool(true) => "True".to_owned(),
        Value::Bool(false) => "False".to_owned(),
        Value::Null => "None".to_owned(),
        Value::Array(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(python_literal)).join(", "))
        }
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| {
                format!("{}: {}", Value::from(name.as_str()), python_literal(value))
            });
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        other => other.to_string(),
    }
}
