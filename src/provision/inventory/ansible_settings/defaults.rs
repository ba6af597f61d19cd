//! Defaults of connection variables, and inventory settings whose origin must be kept for messages.

use super::lookup::{Found, Lookup};
use crate::hash_behaviour::HASH_BEHAVIOUR;
use crate::user_path::resolved;
use crate::{OriginSource, Value, Var, Vars};
use std::sync::Arc;

/// The name of a connection variable (or of a setting for inventories), the environment variables that set its default,
/// and the sections and keys of `ansible.cfg` that do so. The first one that is set wins.
type Setting = (&'static str, &'static [&'static str], &'static [(&'static str, &'static str)]);

const SETTINGS: &[Setting] = &[
    ("ansible_user", &["ANSIBLE_REMOTE_USER"], &[("defaults", "remote_user")]),
    ("ansible_port", &["ANSIBLE_REMOTE_PORT"], &[("defaults", "remote_port")]),
    (KEY_FILE, &["ANSIBLE_PRIVATE_KEY_FILE"], &[("defaults", "private_key_file")]),
    ("ansible_connection", &["ANSIBLE_TRANSPORT"], &[("defaults", "transport")]),
    (
        "ansible_timeout",
        &["ANSIBLE_SSH_TIMEOUT", "ANSIBLE_TIMEOUT"],
        &[("ssh_connection", "timeout"), ("defaults", "timeout")],
    ),
    (
        HOST_KEY_CHECKING,
        &["ANSIBLE_SSH_HOST_KEY_CHECKING", "ANSIBLE_HOST_KEY_CHECKING"],
        &[("ssh_connection", "host_key_checking"), ("defaults", "host_key_checking")],
    ),
    ("ansible_ssh_args", &["ANSIBLE_SSH_ARGS"], &[("ssh_connection", "ssh_args")]),
    (
        "ansible_ssh_common_args",
        &["ANSIBLE_SSH_COMMON_ARGS"],
        &[("ssh_connection", "ssh_common_args")],
    ),
    (
        "ansible_ssh_extra_args",
        &["ANSIBLE_SSH_EXTRA_ARGS"],
        &[("ssh_connection", "ssh_extra_args")],
    ),
    (
        "ansible_ssh_retries",
        &["ANSIBLE_SSH_RETRIES"],
        &[("ssh_connection", "retries"), ("connection", "retries")],
    ),
    (BECOME, &["ANSIBLE_BECOME"], &[("privilege_escalation", "become")]),
    (
        "ansible_become_method",
        &["ANSIBLE_BECOME_METHOD"],
        &[("privilege_escalation", "become_method")],
    ),
    ("ansible_become_exe", &["ANSIBLE_BECOME_EXE"], &[("privilege_escalation", "become_exe")]),
    (
        "ansible_become_flags",
        &["ANSIBLE_BECOME_FLAGS"],
        &[("privilege_escalation", "become_flags")],
    ),
    (BECOME_PASSWORD, &["ANSIBLE_BECOME_PASS"], &[]),
    (
        "ansible_ssh_pkcs11_provider",
        &["ANSIBLE_PKCS11_PROVIDER"],
        &[("ssh_connection", "pkcs11_provider")],
    ),
    (HASH_BEHAVIOUR, &["ANSIBLE_HASH_BEHAVIOUR"], &[("defaults", HASH_BEHAVIOUR)]),
    (ENABLE_PLUGINS, &["ANSIBLE_INVENTORY_ENABLED"], &[("inventory", ENABLE_PLUGINS)]),
];

/// Become methods that have their own settings.
const BECOME_METHODS: [&str; 3] = ["sudo", "su", "doas"];

/// Settings that also exist per become method: the generic variable, the suffix of the method-specific variable
/// (`ansible_sudo_…`, and `ANSIBLE_SUDO_…` in the environment), and the key in its section (`sudo_become_plugin`).
const METHOD_SETTINGS: [(&str, &str, &str); 3] = [
    ("ansible_become_exe", "exe", "executable"),
    ("ansible_become_flags", "flags", "flags"),
    (BECOME_PASSWORD, "pass", "password"),
];

/// The setting that lists the enabled inventory plugins.
pub(super) const ENABLE_PLUGINS: &str = "enable_plugins";
const KEY_FILE: &str = "ansible_private_key_file";
pub(super) const HOST_KEY_CHECKING: &str = "ansible_host_key_checking";
const BECOME: &str = "ansible_become";
pub(super) const BECOME_PASSWORD: &str = "ansible_become_password";

/// Returns the settings that are set, by their names in [`SETTINGS`], and the method-specific become settings.
pub(super) fn read(lookup: &Lookup<'_>) -> Vars {
    let mut defaults = Vars::new();
    for (name, variables, keys) in SETTINGS {
        let Some(Found { mut text, origin, folder }) = lookup.find(variables, keys) else {
            continue;
        };
        if *name == KEY_FILE {
            let key = resolved(&text, folder);
            // Like `ssh`, ignore a missing key file and fall back to other keys.
            if !key.exists() {
                continue;
            }
            text = key.display().to_string();
        }
        let var = Var::new(Value::String(text), origin);
        if !equals_ansible_default(name, &var) {
            defaults.insert((*name).into(), Arc::new(var));
        }
    }
    read_methods(lookup, &mut defaults);
    defaults
}

/// Adds the method-specific become settings.
fn read_methods(lookup: &Lookup<'_>, defaults: &mut Vars) {
    for (common, suffix, key) in METHOD_SETTINGS {
        let from_environment = defaults.get(common).is_some_and(|var| !is_in_file(var));
        for method in BECOME_METHODS {
            let name = method_variable(method, suffix);
            let section = format!("{method}_become_plugin");
            let found = lookup.find(&[name.to_uppercase().as_str()], &[(section.as_str(), key)]);
            let Some(Found { text, origin, .. }) = found else { continue };
            let var = Var::new(Value::String(text), origin);
            // As in Ansible, any environment variable has priority over the file.
            if !(from_environment && is_in_file(&var)) {
                defaults.insert(name.into(), Arc::new(var));
            }
        }
    }
}

/// The method-specific become variables that override `variable`.
pub(super) fn variables_of_methods(variable: &str) -> Vec<String> {
    let settings = METHOD_SETTINGS.iter().filter(|(common, ..)| *common == variable);
    let names = settings
        .flat_map(|(_, suffix, _)| BECOME_METHODS.map(|method| method_variable(method, suffix)));
    names.collect()
}

/// The name of a method-specific become variable, such as `ansible_sudo_flags`.
fn method_variable(method: &str, suffix: &str) -> String {
    format!("ansible_{method}_{suffix}")
}

fn is_in_file(var: &Var) -> bool {
    matches!(var.origin.source, OriginSource::File(_))
}

/// Whether a setting equals Ansible's default. Such settings are ignored, so that the SSH
/// configuration controls host key checking, and mesoform becomes root only if necessary.
fn equals_ansible_default(variable: &str, var: &Var) -> bool {
    match variable {
        // Ignored only in `ansible.cfg`. In the environment, the setting makes mesoform reject
        // unknown host keys.
        HOST_KEY_CHECKING => var.as_bool() == Some(true) && is_in_file(var),
        BECOME => var.as_bool() == Some(false),
        _ => false,
    }
}
