//! Combines the inventory's variables with the OpenSSH configuration.

mod jump;

use std::net::IpAddr;
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::future::BoxFuture;

use crate::ssh_config::SshConfig;
use crate::sudo::SudoOptions;
use crate::target::{ConnectionKind, HostKeyChecking, SessionOptions, Target};
use crate::target_options::TargetOptions;
use crate::tokens::{Tokens, local_user, tilde, uid};
use crate::{Result, TransportError};

/// The default of [`Target::timeout`], as in Ansible.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

impl TargetOptions {
    /// Fills in missing options from the OpenSSH configuration.
    ///
    /// # Errors
    /// The OpenSSH configuration cannot be read, or the jump hosts form a loop.
    pub async fn resolve(self) -> Result<Target> {
        resolve(self, 0).await
    }

    /// The path of the private key that the inventory names, with `~` expanded.
    pub fn key_file(&self) -> Option<PathBuf> {
        self.key.as_deref().map(expand_home)
    }

    /// Checks the key file that the inventory names, without contacting the host.
    pub fn key_error(&self) -> Option<TransportError> {
        crate::auth::key_error(&self.name, &self.key_file()?)
    }
}

/// `depth` is the number of jump hosts whose configuration has led to this host.
fn resolve(host_options: TargetOptions, depth: usize) -> BoxFuture<'static, Result<Target>> {
    Box::pin(async move {
        if host_options.kind == Some(ConnectionKind::Local) {
            return Ok(local_target(&host_options));
        }
        let alias = host_options.address.clone().unwrap_or_else(|| host_options.name.clone());
        let config = SshConfig::find(&alias, &arguments(&host_options)).await?;
        check_supported(&host_options.name, &alias, &config)?;
        let mut target = merge(&host_options, &alias, &config);
        if let Some(jump) = &config.proxy_jump {
            target.jump_hosts = jump::resolve_all(&host_options, jump, depth).await?;
            return Ok(target);
        }
        let jump_host = config.proxy_command.as_ref().and_then(|command| {
            jump::parse_proxy_command(&host_options, command, &tokens(&target, &alias, &config))
        });
        if let Some(jump_host) = jump_host {
            target.jump_hosts = jump::resolve_one(jump_host, depth).await?;
            target.proxy_command = None;
        }
        Ok(target)
    })
}

/// Refuses settings that mesoform does not support.
fn check_supported(host: &str, alias: &str, config: &SshConfig) -> Result<()> {
    if config.passes_socket && config.proxy_command.is_some() {
        return Err(TransportError::SshConfig {
            host: host.to_owned(),
            context: format!("ssh -G {alias}"),
            cause: "ProxyUseFdpass is not supported; use a ProxyCommand that copies the data, such as `nc %h %p`"
                .to_owned(),
        });
    }
    Ok(())
}

/// The arguments for `ssh -G`. They include the options that the inventory sets, since `Match`
/// blocks depend on these options. For each option, `ssh` uses the first value.
fn arguments(host_options: &TargetOptions) -> Vec<String> {
    let mut options = Vec::new();
    options.extend(host_options.user.as_ref().map(|user| format!("User={user}")));
    options.extend(host_options.port.map(|port| format!("Port={port}")));
    // Without an `IdentityFile`, `ssh` adds its default keys.
    let key = host_options.key.as_ref().map(|key| format!("IdentityFile=\"{}\"", key.display()));
    options.extend(key);
    let options = options.into_iter().flat_map(|option| ["-o".to_owned(), option]);
    options.chain(host_options.ssh_arguments.iter().cloned()).collect()
}

fn local_target(host_options: &TargetOptions) -> Target {
    let mut target = Target::local(&host_options.name);
    target.user = std::env::var("USER").unwrap_or_default();
    target.sudo = sudo_options(host_options, uid() == 0);
    target
}

fn merge(host_options: &TargetOptions, alias: &str, config: &SshConfig) -> Target {
    let user = host_options.user.clone().or_else(|| config.user.clone()).unwrap_or_else(local_user);
    let address = config.host_name.clone().unwrap_or_else(|| alias.to_owned());
    let port = host_options.port.or(config.port).unwrap_or(22);
    let prefers = |method: &str| {
        config.methods.is_empty() || config.methods.iter().any(|preferred| preferred == method)
    };
    let target = Target {
        password: host_options.password.clone(),
        batch_mode: config.batch_mode,
        allows_password_auth: !config.no_password && prefers("password"),
        allows_keyboard_interactive: !config.no_prompts && prefers("keyboard-interactive"),
        identities_only: config.identities_only,
        host_key_checking: host_key_checking(host_options, config),
        host_keys: host_options.host_keys.clone(),
        host_key_alias: config.host_key_alias.clone(),
        hash_known_hosts: config.hash_known_hosts,
        address_family: config.address_family,
        bind_address: config.bind_address.clone(),
        timeout: host_options.timeout.or(config.connect_timeout).unwrap_or(DEFAULT_TIMEOUT),
        retries: host_options.retries.unwrap_or_default(),
        sudo: sudo_options(host_options, user == "root"),
        ..Target::ssh(&host_options.name, &address, port, &user)
    };
    let tokens = tokens(&target, alias, config);
    let paths = |files: &[String]| files.iter().map(|file| tokens.path(file)).collect::<Vec<_>>();
    let target = Target {
        known_hosts: paths(&config.user_known_hosts),
        global_known_hosts: paths(&config.global_known_hosts),
        known_hosts_command: known_hosts_command(config, &tokens),
        revoked_host_keys: config.revoked_host_keys.as_ref().map(|file| tokens.path(file)),
        proxy_command: config.proxy_command.as_ref().map(|command| tokens.expand(command)),
        control_path: control_path(config, &tokens),
        session: match host_options.has_session_options {
            true => SessionOptions::new(host_options, config, &tokens),
            false => SessionOptions::default(),
        },
        ..target
    };
    if config.no_public_keys || !prefers("publickey") {
        return Target { identity_agent: Some("none".to_owned()), ..target };
    }
    Target {
        keys: host_options.key.iter().map(|key| expand_home(key)).collect(),
        default_keys: paths(&config.identity_files),
        certificates: paths(&config.certificate_files),
        pkcs11_provider: config.pkcs11_provider.clone(),
        identity_agent: config.identity_agent.as_deref().map(|agent| match agent {
            "none" | "SSH_AUTH_SOCK" => agent.to_owned(),
            variable if variable.starts_with('$') && !variable.starts_with("${") => {
                variable.to_owned()
            }
            path => tokens.path(path).display().to_string(),
        }),
        ..target
    }
}

/// The socket of `ControlPath`, if it exists.
fn control_path(config: &SshConfig, tokens: &Tokens) -> Option<PathBuf> {
    let path = tokens.path(config.control_path.as_deref()?);
    let is_socket = std::fs::metadata(&path).is_ok_and(|metadata| metadata.file_type().is_socket());
    is_socket.then_some(path)
}

/// Splits and expands `KnownHostsCommand`. Leaves the `%` tokens for the host key unexpanded, since
/// the key is not known yet.
fn known_hosts_command(config: &SshConfig, tokens: &Tokens) -> Vec<String> {
    let words = config.known_hosts_command.as_deref().and_then(shlex::split).unwrap_or_default();
    words.iter().map(|word| tokens.argument(word)).collect()
}

fn tokens(target: &Target, alias: &str, config: &SshConfig) -> Tokens {
    Tokens {
        original: alias.to_owned(),
        address: target.address.clone(),
        port: target.port,
        user: target.user.clone(),
        host_key_alias: config.host_key_alias.clone(),
        jump: config.proxy_jump.clone().unwrap_or_default(),
    }
}

/// Expands `~` in the path of a key. Like Ansible, and unlike OpenSSH, uses `$HOME`.
fn expand_home(key: &Path) -> PathBuf {
    match (key.strip_prefix("~"), std::env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => PathBuf::from(tilde(&key.to_string_lossy())),
    }
}

/// Decides how host keys are checked. The inventory takes precedence over ssh_config, where
/// `StrictHostKeyChecking no` counts as `accept-new`. Only the inventory and Ansible's
/// configuration (including their ssh options) can turn the check off. The exception is
/// `NoHostAuthenticationForLocalhost`, which turns it off for connections to this machine.
fn host_key_checking(host_options: &TargetOptions, config: &SshConfig) -> HostKeyChecking {
    let environment = || std::env::var("ANSIBLE_HOST_KEY_CHECKING").ok().map(|v| from_ansible(&v));
    if let Some(checking) = host_options.host_key_checking.or_else(environment) {
        return checking;
    }
    let address = config.host_name.as_deref().unwrap_or_default();
    let is_local =
        address == "localhost" || address.parse().is_ok_and(|ip: IpAddr| ip.is_loopback());
    let is_direct = config.proxy_jump.is_none() && config.proxy_command.is_none();
    if config.trusts_localhost && is_local && is_direct && config.host_key_alias.is_none() {
        return HostKeyChecking::Off;
    }
    let sets_checking = |word: &String| word.to_lowercase().contains("stricthostkeychecking");
    match config.strict.as_deref() {
        Some("false" | "no" | "off") if host_options.ssh_arguments.iter().any(sets_checking) => {
            HostKeyChecking::Off
        }
        Some("accept-new" | "false" | "no" | "off") => HostKeyChecking::AcceptNew,
        _ => HostKeyChecking::Strict,
    }
}

/// Parses Ansible's environment variable, with all values that Ansible accepts for false.
fn from_ansible(value: &str) -> HostKeyChecking {
    match value.trim().to_lowercase().as_str() {
        "no" | "false" | "off" | "0" | "n" | "f" => HostKeyChecking::Off,
        _ => HostKeyChecking::Strict,
    }
}

fn sudo_options(host_options: &TargetOptions, is_root: bool) -> Option<SudoOptions> {
    let uses_sudo = host_options.sudo.unwrap_or(true) && !is_root;
    uses_sudo.then(|| SudoOptions {
        password: host_options.sudo_password.clone(),
        method: host_options.sudo_method,
        exe: host_options.sudo_exe.clone(),
        flags: host_options.sudo_flags.clone(),
        password_from: host_options.sudo_password_from.clone(),
    })
}

#[cfg(test)]
mod tests;
