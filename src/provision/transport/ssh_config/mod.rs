//! Reads the OpenSSH settings of a host from `ssh -G`, which evaluates Host and Match blocks,
//! includes and defaults. Without OpenSSH, `file.rs` evaluates the files instead.

mod file;

use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

use crate::target::AddressFamily;
use crate::{Result, TransportError};

/// Time limit for reading the configuration, which may resolve names (`CanonicalizeHostname`) and run commands (`Match
/// exec`).
const READ_TIMEOUT: Duration = Duration::from_secs(15);

/// The settings that mesoform uses. File names may contain `~`, tokens and environment variables; see
/// [`crate::tokens::Tokens`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SshConfig {
    pub host_name: Option<String>,
    pub user: Option<String>,
    pub port: Option<u16>,
    pub identity_files: Vec<String>,
    pub certificate_files: Vec<String>,
    pub identities_only: bool,
    pub identity_agent: Option<String>,
    pub pkcs11_provider: Option<String>,
    pub no_public_keys: bool,
    pub no_password: bool,
    /// `KbdInteractiveAuthentication no`
    pub no_prompts: bool,
    /// `PreferredAuthentications`. Empty if all methods are allowed.
    pub methods: Vec<String>,
    pub batch_mode: bool,
    /// Empty if the setting is `none`. The same applies to `global_known_hosts`.
    pub user_known_hosts: Vec<String>,
    pub global_known_hosts: Vec<String>,
    pub host_key_alias: Option<String>,
    /// `StrictHostKeyChecking`, spelled as in the output of `ssh -G`.
    pub strict: Option<String>,
    pub hash_known_hosts: bool,
    pub known_hosts_command: Option<String>,
    pub revoked_host_keys: Option<String>,
    /// `NoHostAuthenticationForLocalhost`
    pub trusts_localhost: bool,
    pub proxy_jump: Option<String>,
    pub proxy_command: Option<String>,
    /// `ProxyUseFdpass`
    pub passes_socket: bool,
    pub control_path: Option<String>,
    pub connect_timeout: Option<Duration>,
    /// `ServerAliveInterval` and `ServerAliveCountMax`, unless they have OpenSSH's defaults.
    pub keepalive_interval: Option<Duration>,
    pub keepalive_count: Option<u16>,
    pub address_family: Option<AddressFamily>,
    pub bind_address: Option<String>,
    /// `yes`, or the socket of an agent.
    pub forward_agent: Option<String>,
    /// The patterns of `SendEnv`.
    pub sent_variables: Vec<String>,
    /// `SetEnv`, as `NAME=value`.
    pub set_variables: Vec<String>,
    /// The keywords that are set and would affect commands, but that mesoform does not apply.
    pub ignored: Vec<String>,
}

impl SshConfig {
    /// Evaluates the configuration for a host. `arguments` are options of `ssh`.
    pub async fn find(host: &str, arguments: &[String]) -> Result<Self> {
        if let Some(config) = Self::query(host, arguments).await? {
            return Ok(config);
        }
        let (name, arguments) = (host.to_owned(), arguments.to_vec());
        let read_task = tokio::task::spawn_blocking(move || file::read(&name, &arguments));
        let config = match tokio::time::timeout(READ_TIMEOUT, read_task).await {
            Ok(read) => read.unwrap_or_else(|error| Err(error.to_string())),
            Err(_) => Err(format!("not finished within {} s", READ_TIMEOUT.as_secs())),
        };
        config.map_err(|cause| TransportError::SshConfig {
            host: host.to_owned(),
            context: "by mesoform, since ssh is not installed".to_owned(),
            cause,
        })
    }

    /// Returns `None` if OpenSSH is not installed. `arguments` are options of `ssh`.
    async fn query(host: &str, arguments: &[String]) -> Result<Option<Self>> {
        let mut command = Command::new("ssh");
        command.arg("-G").args(arguments).arg("--").arg(host);
        command.stdin(Stdio::null()).kill_on_drop(true);
        let failed = |cause: String| TransportError::SshConfig {
            host: host.to_owned(),
            context: format!("ssh -G {host}"),
            cause,
        };
        let output = match tokio::time::timeout(READ_TIMEOUT, command.output()).await {
            Err(_) => return Err(failed(format!("no answer within {} s", READ_TIMEOUT.as_secs()))),
            Ok(Err(error)) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Ok(Err(error)) => return Err(failed(error.to_string())),
            Ok(Ok(output)) => output,
        };
        if !output.status.success() {
            return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
        }
        Ok(Some(Self::parse(&String::from_utf8_lossy(&output.stdout))))
    }

    /// Parses lines with `keyword value`.
    pub fn parse(text: &str) -> Self {
        let mut config = Self::default();
        for line in text.lines() {
            if let Some((keyword, value)) = line.trim().split_once(' ') {
                config.set(keyword, value.trim());
            }
        }
        config
    }

    fn set(&mut self, keyword: &str, value: &str) {
        let value_unless_none = (value != "none").then(|| value.to_owned());
        let is_file = |word: &&str| !word.eq_ignore_ascii_case("none");
        let files = || value.split_whitespace().filter(is_file).map(str::to_owned).collect();
        match keyword {
            "hostname" => self.host_name = value_unless_none,
            "user" => self.user = value_unless_none,
            "port" => self.port = value.parse().ok(),
            "identityfile" => self.identity_files.extend(value_unless_none),
            "certificatefile" => self.certificate_files.extend(value_unless_none),
            "identitiesonly" => self.identities_only = is_yes(value),
            "identityagent" => self.identity_agent = Some(value.to_owned()),
            "pkcs11provider" => self.pkcs11_provider = value_unless_none,
            "pubkeyauthentication" => self.no_public_keys = is_no(value),
            "passwordauthentication" => self.no_password = is_no(value),
            "kbdinteractiveauthentication" | "challengeresponseauthentication" => {
                self.no_prompts = is_no(value);
            }
            "preferredauthentications" => {
                self.methods = value.split(',').map(str::to_owned).collect();
            }
            "batchmode" => self.batch_mode = is_yes(value),
            "userknownhostsfile" => self.user_known_hosts = files(),
            "globalknownhostsfile" => self.global_known_hosts = files(),
            "hostkeyalias" => self.host_key_alias = value_unless_none,
            "stricthostkeychecking" => {
                // Normalize to the spelling of `ssh -G`.
                self.strict = Some(match value {
                    "yes" => "true".to_owned(),
                    "no" | "off" => "false".to_owned(),
                    other => other.to_owned(),
                });
            }
            "hashknownhosts" => self.hash_known_hosts = is_yes(value),
            "knownhostscommand" => self.known_hosts_command = value_unless_none,
            "revokedhostkeys" => self.revoked_host_keys = value_unless_none,
            "nohostauthenticationforlocalhost" => self.trusts_localhost = is_yes(value),
            "addressfamily" => {
                self.address_family = match value {
                    "inet" => Some(AddressFamily::V4),
                    "inet6" => Some(AddressFamily::V6),
                    _ => None,
                };
            }
            "bindaddress" => self.bind_address = Some(value.to_owned()),
            "proxyjump" => self.proxy_jump = value_unless_none,
            "proxycommand" => self.proxy_command = value_unless_none,
            "proxyusefdpass" => self.passes_socket = is_yes(value),
            "controlpath" => self.control_path = value_unless_none,
            "forwardagent" if is_yes(value) => self.forward_agent = Some("yes".to_owned()),
            "forwardagent" => self.forward_agent = value_unless_none.filter(|_| !is_no(value)),
            "sendenv" => self.sent_variables.extend(value.split_whitespace().map(str::to_owned)),
            "setenv" => self.set_variables.push(value.to_owned()),
            "bindinterface"
            | "dynamicforward"
            | "forwardx11"
            | "gssapidelegatecredentials"
            | "localforward"
            | "permitlocalcommand"
            | "remotecommand"
            | "remoteforward"
            | "tunnel" => {
                let is_on = value_unless_none.is_some() && !is_no(value);
                self.ignored.extend(is_on.then(|| keyword.to_owned()));
            }
            "serveraliveinterval" => {
                let seconds = value.parse::<u32>().ok().filter(|seconds| *seconds != 0);
                self.keepalive_interval =
                    seconds.map(|seconds| Duration::from_secs(seconds.into()));
            }
            "serveralivecountmax" => {
                let count = value.parse::<u32>().ok().filter(|count| *count != 3);
                self.keepalive_count = count.map(|count| count.try_into().unwrap_or(u16::MAX));
            }
            // In OpenSSH, 0 stands for no limit.
            "connecttimeout" => {
                let seconds = value.parse::<u64>().ok().filter(|seconds| *seconds != 0);
                self.connect_timeout = seconds.map(Duration::from_secs);
            }
            _ => {}
        }
    }
}

fn is_yes(value: &str) -> bool {
    ["yes", "true"].contains(&value)
}

fn is_no(value: &str) -> bool {
    ["no", "false"].contains(&value)
}

#[cfg(test)]
mod tests;
