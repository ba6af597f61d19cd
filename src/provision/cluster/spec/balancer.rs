//! The variables of the load balancer.

use super::reader::Reader;
use mesoform_settings::RouteSettings;
use serde::Serialize;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BalancerOptions {
    /// Apps answer at `<app>.<domain>` (`mesoform_domain`).
    pub domain: Option<String>,
    pub http_port: u16,
    /// For metrics, and for the other balancers.
    pub api_port: u16,
}

impl Default for BalancerOptions {
    fn default() -> Self {
        Self { domain: None, http_port: 80, api_port: 5057 }
    }
}

impl BalancerOptions {
    pub fn routes(&self) -> RouteSettings {
        RouteSettings {
            domain: self.domain.clone(),
            groups: vec!["external".to_owned()],
            http_port: self.http_port,
            https_port: None,
        }
    }

    /// The ports that must be free on a balancer's host, each with its variable without `mesoform_`.
    pub fn ports(&self) -> Vec<(u16, &'static str)> {
        vec![(self.http_port, "balancer_http_port"), (self.api_port, "balancer_api_port")]
    }
}

pub(super) fn read(reader: &mut Reader) -> BalancerOptions {
    let domain = reader.domain("mesoform_domain");
    let mut options = BalancerOptions { domain, ..BalancerOptions::default() };
    reader.port("mesoform_balancer_http_port", &mut options.http_port);
    reader.port("mesoform_balancer_api_port", &mut options.api_port);
    options
}
