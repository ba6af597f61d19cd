use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;

/// How a master serves frameworks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FrameworkSettings {
    /// Time after which an unanswered offer is rescinded; 0: never.
    pub offer_timeout_ms: u64,
    /// `None`: the protocol is off.
    pub libmesos: Option<LibmesosSettings>,
    pub zookeeper: Option<ZooKeeperSettings>,
}

impl Default for FrameworkSettings {
    fn default() -> Self {
        Self { offer_timeout_ms: 30_000, libmesos: None, zookeeper: None }
    }
}

impl FrameworkSettings {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// The protocol of libmesos' scheduler driver.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LibmesosSettings {
    /// `None`: the port of the master's HTTP API, which must have neither TLS nor passwords.
    pub listen: Option<SocketAddr>,
    /// Required unless the port is on a loopback address.
    pub credentials: Option<PathBuf>,
    /// The address at which drivers outside reach this host, if a router may translate it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_address: Option<std::net::IpAddr>,
}

impl LibmesosSettings {
    /// The secret of each principal in a file of credentials.
    ///
    /// # Errors
    /// The cause, which does not quote the file.
    pub fn parse_credentials(text: &str) -> Result<BTreeMap<&str, &str>, String> {
        let mut secrets = BTreeMap::new();
        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            match line.split_whitespace().collect::<Vec<_>>()[..] {
                [] => {}
                [first, ..] if first.starts_with('#') => {}
                [principal, secret] if !principal.starts_with('{') => {
                    if secrets.insert(principal, secret).is_some() {
                        return Err(format!("line {number} repeats a principal"));
                    }
                }
                _ => return Err(format!("line {number} is not a principal and a secret")),
            }
        }
        if secrets.is_empty() { Err("it has no credentials".to_owned()) } else { Ok(secrets) }
    }
}

/// Where the leading master announces itself to frameworks with a `zk://` address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ZooKeeperSettings {
    /// `host:port`, separated by commas.
    pub servers: String,
    pub path: String,
}
