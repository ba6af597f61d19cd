//! The variables of the load balancer.

use super::balancer_tls::{ACME, BalancerTls, CERTIFICATES, report_unused};
use super::reader::Reader;
use ipnet::IpNet;
use mesoform_endpoints::routes::parse_network;
use mesoform_settings::RouteSettings;
use serde::Serialize;

const PROXIES: &str = "mesoform_balancer_trusted_proxies";

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BalancerOptions {
    /// Apps answer at `<app>.<domain>` (`mesoform_domain`).
    pub domain: Option<String>,
    pub http_port: u16,
    /// For metrics, and for the other balancers.
    pub api_port: u16,
    /// The values of the label `HAPROXY_GROUP` that the balancers serve.
    pub groups: Vec<String>,
    pub trusted_proxies: Vec<IpNet>,
    pub proxy_protocol: bool,
    pub redirect_to_https: bool,
    /// `None`: only in new clusters.
    pub ipv6: Option<bool>,
    /// `None`: no HTTPS.
    #[serde(skip)]
    pub tls: Option<BalancerTls>,
}

impl Default for BalancerOptions {
    fn default() -> Self {
        Self {
            domain: None,
            http_port: 80,
            api_port: 5057,
            groups: vec!["external".to_owned()],
            trusted_proxies: Vec::new(),
            proxy_protocol: false,
            redirect_to_https: false,
            ipv6: None,
            tls: None,
        }
    }
}

impl BalancerOptions {
    pub fn routes(&self) -> RouteSettings {
        RouteSettings {
            domain: self.domain.clone(),
            groups: self.groups.clone(),
            http_port: self.http_port,
            https_port: self.tls.as_ref().map(|tls| tls.port),
            has_acme: self.tls.as_ref().is_some_and(|tls| tls.acme.is_some()),
            redirect_to_https: self.redirect_to_https,
            certified_names: Default::default(),
        }
    }

    /// The ports that must be free on a balancer's host, each with its variable without `mesoform_`.
    pub fn ports(&self) -> Vec<(u16, &'static str)> {
        let always = [(self.http_port, "balancer_http_port"), (self.api_port, "balancer_api_port")];
        always
            .into_iter()
            .chain(self.tls.as_ref().map(|tls| (tls.port, "balancer_https_port")))
            .collect()
    }

    /// A balancer must not restart for a new certificate, so only schedulers get the names.
    pub fn routes_with_certified_names(&self) -> RouteSettings {
        let bundle = self
            .tls
            .as_ref()
            .and_then(|tls| mesoform_tlscert::parse_bundle(tls.bundle.as_ref()?.expose()).ok());
        RouteSettings {
            certified_names: bundle.into_iter().flatten().flat_map(|it| it.names).collect(),
            ..self.routes()
        }
    }
}

pub(super) fn read(reader: &mut Reader) -> BalancerOptions {
    let domain = reader.domain("mesoform_domain");
    let mut options = BalancerOptions { domain, ..BalancerOptions::default() };
    reader.port("mesoform_balancer_http_port", &mut options.http_port);
    reader.port("mesoform_balancer_api_port", &mut options.api_port);
    let group = |text: &str| Some(text.to_owned());
    if let Some(groups) = list(reader, "mesoform_balancer_groups", "external,internal", group) {
        options.groups = groups;
    }
    let proxies = list(reader, PROXIES, "10.0.0.0/24,10.1.0.7", parse_network);
    options.trusted_proxies = proxies.unwrap_or_default();
    options.ipv6 = reader.switch("mesoform_balancer_ipv6");
    options.proxy_protocol =
        flag_that_needs(reader, "mesoform_balancer_proxy_protocol", &[PROXIES]);
    // A proxy in front may end TLS.
    let sources_of_tls = [CERTIFICATES, ACME, PROXIES];
    options.redirect_to_https =
        flag_that_needs(reader, "mesoform_balancer_redirect_to_https", &sources_of_tls);
    options
}

/// Reads a flag that works only with one of the variables `needed`.
fn flag_that_needs(reader: &mut Reader, name: &str, needed: &[&str]) -> bool {
    let is_on = reader.switch(name) == Some(true);
    let mut others = needed.iter().filter_map(|name| reader.get(name));
    if is_on && !others.any(|var| var.as_bool() != Some(false)) {
        report_unused(reader, name, &needed.join(" or "));
    }
    is_on
}

/// Reads a list, or a text with commas or blanks between its items.
pub(super) fn list<T>(
    reader: &mut Reader,
    name: &str,
    example: &str,
    parse: fn(&str) -> Option<T>,
) -> Option<Vec<T>> {
    let var = reader.get(name)?;
    let text = match var.value.as_array() {
        Some(items) => items
            .iter()
            .map(|item| item.as_str())
            .collect::<Option<Vec<_>>>()
            .map(|items| items.join(",")),
        None => var.as_text(),
    };
    let parse_all =
        |text: String| text.split([',', ' ']).filter(|item| !item.is_empty()).map(parse).collect();
    let items = text.and_then(parse_all).filter(|items: &Vec<T>| !items.is_empty());
    if items.is_none() {
        reader.report_invalid(name, var, &format!("a list, such as {example}"));
    }
    items
}
