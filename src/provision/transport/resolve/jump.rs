//! Jump hosts (`ProxyJump`).

use super::resolve;
use crate::ssh_arguments::SshArguments;
use crate::target::Target;
use crate::target_options::TargetOptions;
use crate::tokens::Tokens;
use crate::{Result, TransportError};

/// Maximum length of a chain of jump hosts. A longer chain is probably a loop in the configuration.
const MAX_JUMP_HOSTS: usize = 8;

/// Resolves the jump hosts of `ProxyJump` (`[user@]host[:port],…`). Each has its own configuration. Only the
/// `ProxyJump` of the first jump host applies, since the later ones are reached through it.
pub(super) async fn resolve_all(
    host_options: &TargetOptions,
    jump: &str,
    depth: usize,
) -> Result<Vec<Target>> {
    let mut jump_hosts = Vec::new();
    for (index, text) in jump.split(',').enumerate() {
        if depth + index >= MAX_JUMP_HOSTS {
            return Err(TransportError::SshConfig {
                host: host_options.name.clone(),
                context: format!("ssh -G {}", host_options.name),
                cause: format!("there are more than {MAX_JUMP_HOSTS} jump hosts: {jump}"),
            });
        }
        let mut target = resolve(parse_jump_host(host_options, text)?, depth + 1).await?;
        target.may_ask_for_password = true;
        let earlier_jump_hosts = std::mem::take(&mut target.jump_hosts);
        if index == 0 {
            jump_hosts.extend(earlier_jump_hosts);
        }
        jump_hosts.push(target);
    }
    Ok(jump_hosts)
}

/// Resolves one jump host. Returns the jump hosts through which it is reached, followed by itself.
pub(super) async fn resolve_one(host_options: TargetOptions, depth: usize) -> Result<Vec<Target>> {
    if depth >= MAX_JUMP_HOSTS {
        return Err(TransportError::SshConfig {
            host: host_options.name.clone(),
            context: format!("ssh -G {}", host_options.name),
            cause: format!("there are more than {MAX_JUMP_HOSTS} jump hosts"),
        });
    }
    let mut target = resolve(host_options, depth + 1).await?;
    target.may_ask_for_password = true;
    let mut jump_hosts = std::mem::take(&mut target.jump_hosts);
    jump_hosts.push(target);
    Ok(jump_hosts)
}

/// Converts the ProxyCommand `ssh -W %h:%p HOST`, which was usual before `ProxyJump` existed, to a
/// jump host. Hosts behind a jump host share one connection, while the command would open one per
/// host. Returns `None` for other commands.
pub(super) fn parse_proxy_command(
    host_options: &TargetOptions,
    command: &str,
    tokens: &Tokens,
) -> Option<TargetOptions> {
    let mut words = shlex::split(command)?.into_iter().skip_while(|word| word == "exec");
    if words.next()?.rsplit('/').next()? != "ssh" {
        return None;
    }
    let SshArguments { options, words, .. } = SshArguments::parse(words)?;
    // A second word is a command for the jump host, such as `nc`.
    let [host] = words.as_slice() else { return None };
    let forwards = |(option, value): &(char, String)| {
        *option == 'W' && ["%h:%p", "[%h]:%p"].contains(&value.as_str())
    };
    if !options.iter().any(forwards) {
        return None;
    }
    // Keep the options for the connection, such as `-i`, and drop those for port forwarding, such
    // as `-W`.
    let connection_options = options.into_iter().filter(|(option, _)| "bFIiJlop".contains(*option));
    let ssh_arguments = connection_options
        .flat_map(|(option, value)| [format!("-{option}"), tokens.expand(&value)])
        .collect();
    let host = tokens.expand(host);
    let (user, address) = match host.rsplit_once('@') {
        Some((user, address)) => (Some(user.to_owned()), address.to_owned()),
        None => (None, host),
    };
    Some(TargetOptions { ssh_arguments, ..jump_host(host_options, user, address, None) })
}

/// The options for a jump host of the host `host_options`.
fn jump_host(
    host_options: &TargetOptions,
    user: Option<String>,
    address: String,
    port: Option<u16>,
) -> TargetOptions {
    TargetOptions {
        // All hosts behind the jump host share its connection, so the jump host's name must not
        // depend on any of them.
        name: format!("{address} (jump host)"),
        address: Some(address),
        port,
        user,
        key: host_options.key.clone(),
        host_key_checking: host_options.host_key_checking,
        timeout: host_options.timeout,
        retries: host_options.retries,
        sudo: Some(false),
        ..TargetOptions::default()
    }
}

/// Parses `[user@]host[:port]`.
pub(super) fn parse_jump_host(host_options: &TargetOptions, text: &str) -> Result<TargetOptions> {
    let text = text.trim().trim_start_matches("ssh://");
    let (user, host_and_port) = match text.rsplit_once('@') {
        Some((user, host_and_port)) => (Some(user.to_owned()), host_and_port),
        None => (None, text),
    };
    let (address, port) = split_port(host_and_port).ok_or_else(|| TransportError::SshConfig {
        host: host_options.name.clone(),
        context: format!("ssh -G {}", host_options.name),
        cause: format!("the port of the jump host {text:?} is not valid"),
    })?;
    let ssh_arguments = config_file(&host_options.ssh_arguments);
    Ok(TargetOptions { ssh_arguments, ..jump_host(host_options, user, address, port) })
}

/// Returns the option `-F` of a host's arguments. As with `ssh -J`, it is the only option that a
/// jump host inherits.
fn config_file(arguments: &[String]) -> Vec<String> {
    let parsed = SshArguments::parse(arguments.iter().cloned()).unwrap_or_default();
    let file = parsed.options.into_iter().find(|(option, _)| *option == 'F');
    file.map(|(_, file)| vec!["-F".to_owned(), file]).unwrap_or_default()
}

/// Parses `host`, `host:port`, `[v6]` or `[v6]:port`. An IPv6 address without brackets has no port.
fn split_port(host_and_port: &str) -> Option<(String, Option<u16>)> {
    if let Some(rest) = host_and_port.strip_prefix('[') {
        let (address, rest) = rest.split_once(']')?;
        let port = match rest.strip_prefix(':') {
            Some(port) => Some(port.parse().ok()?),
            None => None,
        };
        return Some((address.to_owned(), port));
    }
    match host_and_port.split_once(':') {
        Some((address, port)) if !port.contains(':') => {
            Some((address.to_owned(), Some(port.parse().ok()?)))
        }
        _ => Some((host_and_port.to_owned(), None)),
    }
}
