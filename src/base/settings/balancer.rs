use crate::{FeedSettings, HttpSettings, Settings};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The settings that decide at which URLs an app answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RouteSettings {
    /// Apps answer at `<app>.<domain>`. `None`: only labels expose an app.
    pub domain: Option<String>,
    /// The values of `HAPROXY_GROUP` that the balancers serve; `*` stands for all.
    pub groups: Vec<String>,
    pub http_port: u16,
    /// `None`: the balancers have no certificates.
    pub https_port: Option<u16>,
}

/// `balancer.yml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BalancerSettings {
    pub format: u32,
    pub feed: FeedSettings,
    /// The address of all ports.
    pub bind: IpAddr,
    pub routes: RouteSettings,
    /// For metrics, and for the other balancers (5057).
    pub api: HttpSettings,
    /// `host:port` of each balancer's API, including this one.
    pub peers: Vec<String>,
}

impl Settings for BalancerSettings {}
