//! Reads Ansible's connection variables, with all their alternative names.

mod elevation;
mod login;
mod reader;
#[cfg(test)]
mod tests;
pub(crate) mod typos;

pub use elevation::{Become, BecomeVariables, strip_collection_prefix};
pub use login::login_variables;
pub use reader::Connection;

use crate::{Host, Inventory, InventoryErrors, Vars};
use mesoform_secret::Secret;
use reader::Reader;
use std::path::PathBuf;
use std::time::Duration;

/// Connection settings of a host. Unset variables are `None`.
#[derive(Clone, Debug, PartialEq)]
pub struct ConnectionVars {
    /// `ansible_host`, or the host's name.
    pub address: String,
    pub port: Option<u16>,
    pub user: Option<String>,
    pub private_key_file: Option<PathBuf>,
    pub password: Option<Secret>,
    pub host_key_checking: Option<bool>,
    /// `ansible_ssh_timeout` or `ansible_timeout`, in whole seconds.
    pub timeout: Option<Duration>,
    pub retries: Option<u32>,
    pub connection: Connection,
    pub ssh_args: Option<String>,
    pub ssh_common_args: Option<String>,
    pub ssh_extra_args: Option<String>,
    /// The PKCS#11 library for a smart card. If set, `password` is the card's PIN.
    pub pkcs11_provider: Option<String>,
    /// `ansible_become` and related variables (`become` is a keyword of Rust).
    pub elevation: Become,
}

/// All supported connection variables.
const NAMES: &[&str] = &[
    "ansible_become",
    "ansible_become_exe",
    "ansible_become_flags",
    "ansible_become_method",
    "ansible_become_pass",
    "ansible_become_password",
    "ansible_become_user",
    "ansible_connection",
    "ansible_doas_exe",
    "ansible_doas_flags",
    "ansible_doas_pass",
    "ansible_doas_user",
    "ansible_host",
    "ansible_host_key_checking",
    "ansible_password",
    "ansible_port",
    "ansible_private_key_file",
    "ansible_ssh_args",
    "ansible_ssh_common_args",
    "ansible_ssh_extra_args",
    "ansible_ssh_host",
    "ansible_ssh_host_key_checking",
    "ansible_ssh_pass",
    "ansible_ssh_password",
    "ansible_ssh_pkcs11_provider",
    "ansible_ssh_port",
    "ansible_ssh_private_key_file",
    "ansible_ssh_retries",
    "ansible_ssh_timeout",
    "ansible_ssh_user",
    "ansible_su_exe",
    "ansible_su_flags",
    "ansible_su_pass",
    "ansible_su_user",
    "ansible_sudo",
    "ansible_sudo_exe",
    "ansible_sudo_flags",
    "ansible_sudo_pass",
    "ansible_sudo_user",
    "ansible_timeout",
    "ansible_user",
];

impl Inventory {
    /// Returns the connection settings of a host. If the host does not set a variable, the value
    /// comes from Ansible's configuration.
    ///
    /// # Errors
    /// The host does not exist, variables have wrong types, or their templates were not rendered.
    pub fn connection(&self, host: &str) -> Result<ConnectionVars, InventoryErrors> {
        let found = self.hosts.get(host).ok_or_else(|| self.unknown_host(host))?;
        self.connection_of(found)
    }

    /// As [`Self::connection`], for a host that need not be in the inventory.
    ///
    /// # Errors
    /// Variables have wrong types, or their templates were not rendered.
    pub fn connection_of(&self, host: &Host) -> Result<ConnectionVars, InventoryErrors> {
        read(host, &self.defaults)
    }
}

pub(crate) fn is_connection_variable(name: &str) -> bool {
    name.starts_with("ansible_") && NAMES.contains(&name)
}

/// Reads the connection variables of a host. If several names for the same setting are set, the
/// last one in the list wins, as in Ansible.
fn read(host: &Host, defaults: &Vars) -> Result<ConnectionVars, InventoryErrors> {
    let mut reader = Reader::new(host, defaults);
    let vars = ConnectionVars {
        address: reader
            .text(&["ansible_host", "ansible_ssh_host"])
            .unwrap_or_else(|| host.name().to_owned()),
        port: reader.port(&["ansible_port", "ansible_ssh_port"]),
        user: reader.text(&["ansible_user", "ansible_ssh_user"]),
        private_key_file: reader
            .text(&["ansible_private_key_file", "ansible_ssh_private_key_file"])
            .map(PathBuf::from),
        password: reader.password(&[
            "ansible_password",
            "ansible_ssh_pass",
            "ansible_ssh_password",
        ]),
        host_key_checking: reader
            .boolean(&["ansible_host_key_checking", "ansible_ssh_host_key_checking"]),
        timeout: reader.seconds(&["ansible_timeout", "ansible_ssh_timeout"]),
        retries: reader.count(&["ansible_ssh_retries"]),
        connection: reader.connection(&["ansible_connection"]),
        ssh_args: reader.text(&["ansible_ssh_args"]),
        ssh_common_args: reader.text(&["ansible_ssh_common_args"]),
        ssh_extra_args: reader.text(&["ansible_ssh_extra_args"]),
        pkcs11_provider: reader.text(&["ansible_ssh_pkcs11_provider"]),
        elevation: Become::read(&mut reader),
    };
    reader.into_result()?;
    Ok(vars)
}
