use std::path::PathBuf;
use std::time::Duration;

use crate::sudo::SudoOptions;
use mesoform_secret::Secret;

/// Everything that is needed to connect to a host. Created by [`crate::TargetOptions::resolve`].
#[derive(Debug, Clone)]
pub struct Target {
    /// Name in the inventory, for messages.
    pub name: String,
    pub kind: ConnectionKind,
    /// A host name or an IP address.
    pub address: String,
    pub port: u16,
    pub user: String,
    pub password: Option<Secret>,
    /// If the host wants a password, ask the operator for it. Set for jump hosts, since inventories
    /// have no password for them.
    pub may_ask_for_password: bool,
    /// Never ask the operator anything (`BatchMode`).
    pub batch_mode: bool,
    /// Send passwords (`PasswordAuthentication`).
    pub allows_password_auth: bool,
    /// Answer prompts of the host (`KbdInteractiveAuthentication`).
    pub allows_keyboard_interactive: bool,
    /// Private keys from the inventory; each must be readable.
    pub keys: Vec<PathBuf>,
    /// Private keys of the OpenSSH configuration, or in default locations, used if they exist.
    pub default_keys: Vec<PathBuf>,
    /// Certificates whose private keys are in files or in the agent (`CertificateFile`).
    pub certificates: Vec<PathBuf>,
    /// Use only `keys` and `default_keys`, and no other keys of an agent.
    pub identities_only: bool,
    /// Socket of the agent instead of `SSH_AUTH_SOCK`; `none` disables the agent (`IdentityAgent`).
    pub identity_agent: Option<String>,
    /// A library for the keys of a smart card (`PKCS11Provider`). mesoform uses these keys only if
    /// the agent has them.
    pub pkcs11_provider: Option<String>,
    pub host_key_checking: HostKeyChecking,
    /// New host keys are appended to the first file (`UserKnownHostsFile`).
    pub known_hosts: Vec<PathBuf>,
    /// Files that are only read (`GlobalKnownHostsFile`).
    pub global_known_hosts: Vec<PathBuf>,
    /// The accepted host keys. If there are any, known_hosts is ignored.
    pub host_keys: Vec<String>,
    /// Accept new host keys without recording them, for dry runs.
    pub skip_recording_host_keys: bool,
    /// A command that prints further lines for known_hosts, and its arguments (`KnownHostsCommand`).
    pub known_hosts_command: Vec<String>,
    /// A file with host keys that must not be accepted (`RevokedHostKeys`).
    pub revoked_host_keys: Option<PathBuf>,
    /// The name to look up in known_hosts instead of the address (`HostKeyAlias`).
    pub host_key_alias: Option<String>,
    /// Hash the names of new entries (`HashKnownHosts`).
    pub hash_known_hosts: bool,
    /// The jump hosts, in the order in which the connection passes through them.
    pub jump_hosts: Vec<Target>,
    /// Socket of a connection that the installed `ssh` holds open (`ControlPath`).
    pub control_path: Option<PathBuf>,
    /// A command whose standard input and output replace the TCP connection (`ProxyCommand`).
    pub proxy_command: Option<String>,
    /// Use only IPv4 or only IPv6 addresses of the host (`AddressFamily`).
    pub address_family: Option<AddressFamily>,
    /// Address of this machine to connect from, or a name for it (`BindAddress`).
    pub bind_address: Option<String>,
    /// Time limit for the TCP connection, and for opening a channel.
    pub timeout: Duration,
    /// Number of retries if the host cannot be reached.
    pub retries: u32,
    /// How to become root, unless the login user is root.
    pub sudo: Option<SudoOptions>,
    pub session: SessionOptions,
}

/// The options of SSH that apply to the tasks of playbooks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SessionOptions {
    /// `ForwardAgent`: `yes` for the agent of the login, or else a socket or `$VARIABLE`.
    pub forward_agent: Option<String>,
    /// `SendEnv` and `SetEnv`. As with `ssh`, the host takes only those of its `AcceptEnv`.
    pub environment: Vec<(String, String)>,
    /// `ServerAliveInterval`
    pub keepalive_interval: Option<Duration>,
    /// `ServerAliveCountMax`
    pub keepalive_count: Option<u16>,
    /// A warning for each option that has no effect.
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressFamily {
    V4,
    V6,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectionKind {
    Ssh,
    /// Run commands on this machine (`ansible_connection=local`).
    Local,
}

/// How to treat host keys that are not in known_hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostKeyChecking {
    /// Refuse unknown keys.
    Strict,
    /// Record unknown keys, and refuse changed ones.
    AcceptNew,
    /// Accept any host key, but send no password if known_hosts has a different key for the host.
    /// Only the inventory or Ansible's configuration can select this mode.
    Off,
}

impl Target {
    /// A target with OpenSSH's defaults, for callers without an inventory.
    pub fn ssh(name: &str, address: &str, port: u16, user: &str) -> Self {
        Self {
            name: name.to_owned(),
            kind: ConnectionKind::Ssh,
            address: address.to_owned(),
            port,
            user: user.to_owned(),
            password: None,
            may_ask_for_password: false,
            batch_mode: false,
            allows_password_auth: true,
            allows_keyboard_interactive: true,
            keys: Vec::new(),
            default_keys: Vec::new(),
            certificates: Vec::new(),
            identities_only: false,
            identity_agent: None,
            pkcs11_provider: None,
            host_key_checking: HostKeyChecking::Strict,
            known_hosts: Vec::new(),
            global_known_hosts: Vec::new(),
            host_keys: Vec::new(),
            skip_recording_host_keys: false,
            known_hosts_command: Vec::new(),
            revoked_host_keys: None,
            host_key_alias: None,
            hash_known_hosts: false,
            jump_hosts: Vec::new(),
            control_path: None,
            proxy_command: None,
            address_family: None,
            bind_address: None,
            timeout: Duration::from_secs(10),
            retries: 0,
            sudo: None,
            session: SessionOptions::default(),
        }
    }

    pub fn local(name: &str) -> Self {
        Self { kind: ConnectionKind::Local, ..Self::ssh(name, "127.0.0.1", 22, "") }
    }

    /// Sets whether new host keys are recorded, also for jump hosts.
    pub fn record_keys(&mut self, record: bool) {
        self.skip_recording_host_keys = !record;
        self.jump_hosts.iter_mut().for_each(|jump_host| jump_host.record_keys(record));
    }

    /// All known_hosts files, in the order of the look-up.
    pub(crate) fn known_hosts_files(&self) -> Vec<PathBuf> {
        [&self.known_hosts[..], &self.global_known_hosts[..]].concat()
    }

    /// Name of this host in known_hosts: the alias, or the address, with the port if it is not 22
    /// (`put_host_port` in OpenSSH's misc.c).
    pub fn lookup_name(&self) -> String {
        match (&self.host_key_alias, self.port) {
            (Some(alias), _) => alias.to_lowercase(),
            (None, 22) => self.address.to_lowercase(),
            (None, port) => format!("[{}]:{port}", self.address.to_lowercase()),
        }
    }
}
