use crate::{FeedSettings, HttpSettings, Settings};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

/// The settings that decide at which URLs an app answers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouteSettings {
    /// Apps answer at `<app>.<domain>`. `None`: only labels expose an app.
    pub domain: Option<String>,
    /// The values of `HAPROXY_GROUP` that the balancers serve; `*` stands for all.
    pub groups: Vec<String>,
    pub http_port: u16,
    /// `None`: the balancers have no certificates.
    pub https_port: Option<u16>,
    /// The balancers order a certificate for each name.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_acme: bool,
    /// The default of the label `HAPROXY_{n}_REDIRECT_TO_HTTPS`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub redirect_to_https: bool,
    /// The names in the operator's certificates. Only schedulers have them, to show URLs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub certified_names: BTreeSet<String>,
}

/// `balancer.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BalancerSettings {
    pub format: u32,
    pub feed: FeedSettings,
    /// The address of all ports.
    pub bind: IpAddr,
    /// Whether the ports also take IPv6, if `bind` is an IPv4 address. `None`: unless an earlier
    /// version has set the cluster up, or it runs on one machine.
    #[serde(default)]
    pub ipv6: Option<bool>,
    pub routes: RouteSettings,
    /// For metrics, and for the other balancers (5057).
    pub api: HttpSettings,
    /// `host:port` of each balancer's API, including this one.
    pub peers: Vec<String>,
    /// The ports of the cluster's other services on this host, which no app can get.
    #[serde(default)]
    pub reserved_ports: Vec<u16>,
    /// The clients whose headers `X-Forwarded-*` are believed.
    #[serde(default)]
    pub trusted_proxies: Vec<IpNet>,
    /// Whether they may begin a connection with a header of the PROXY protocol.
    #[serde(default)]
    pub proxy_protocol: bool,
    /// The file with the operator's certificates and their keys.
    #[serde(default)]
    pub certificates: Option<PathBuf>,
    #[serde(default)]
    pub acme: Option<AcmeSettings>,
}

/// The server from which a balancer orders certificates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AcmeSettings {
    /// The URL of the server's directory.
    pub directory: String,
    pub email: Option<String>,
    /// The CA of the server's own certificate. `None`: the host's CAs.
    pub ca: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external_account: Option<ExternalAccount>,
}

/// The account at the CA to which a new ACME account is bound (RFC 8555, 7.3.4).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExternalAccount {
    pub key_id: String,
    /// The file with the HMAC key, in base64url.
    pub key_file: PathBuf,
}

impl Settings for BalancerSettings {}
