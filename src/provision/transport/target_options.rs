//! Connection variables of an inventory.

use std::path::PathBuf;
use std::time::Duration;

use crate::sudo::BecomeMethod;
use crate::target::{ConnectionKind, HostKeyChecking};
use mesoform_secret::Secret;

/// Options for connecting to a host. Missing ones come from the OpenSSH configuration.
#[derive(Debug, Clone, Default)]
pub struct TargetOptions {
    /// Name in the inventory.
    pub name: String,
    pub kind: Option<ConnectionKind>,
    /// `ansible_host`. Default: the name.
    pub address: Option<String>,
    pub port: Option<u16>,
    pub user: Option<String>,
    pub password: Option<Secret>,
    /// The path of the private key. May start with `~/`.
    pub key: Option<PathBuf>,
    /// Arguments for `ssh` (`ansible_ssh_common_args` and related variables).
    pub ssh_arguments: Vec<String>,
    pub host_key_checking: Option<HostKeyChecking>,
    /// The accepted host keys (`ssh-ed25519 AAAA…`) if a cloud provider reports them. Then known_hosts is ignored, since
    /// providers reuse addresses.
    pub host_keys: Vec<String>,
    pub timeout: Option<Duration>,
    /// `ansible_ssh_retries`
    pub retries: Option<u32>,
    /// `None`: become root unless the login user is root.
    pub sudo: Option<bool>,
    pub sudo_password: Option<Secret>,
    /// The name of the variable that sets `sudo_password` and where it is defined, for messages.
    pub sudo_password_from: Option<String>,
    /// `ansible_become_exe`
    pub sudo_exe: Option<String>,
    /// `ansible_become_flags`
    pub sudo_flags: Option<String>,
    /// `ansible_become_method`
    pub sudo_method: BecomeMethod,
    /// Apply [`crate::SessionOptions`]. Only the tasks of playbooks need them.
    pub has_session_options: bool,
}
