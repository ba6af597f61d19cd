//! The routes that one app asks for. The labels `HAPROXY_*` are those of marathon-lb.

use super::labels::{Labels, is_host_name, items, parse_network};
use super::{AppRoutes, Balance, HttpRoute, PortRoutes, RouteOptions, ServicePort};
use crate::names::app_label;
use crate::{App, Port, Privacy, traffic};
use mesoform_api::labels::{
    EXPOSE, Flag, Kind as _, Label, MAX_BODY_MB, Parse as _, Positive, TIMEOUT_SECONDS,
};
use mesoform_settings::RouteSettings;
use std::time::Duration;

const FLAG: &str = "true or false";
/// Limit for the items in a label. A port has a route for each pair of host and path.
const MAX_ITEMS: usize = 100;

pub(super) fn routes(settings: &RouteSettings, app: &App) -> AppRoutes {
    let mut labels = Labels::new(&app.labels);
    if labels.parse_restriction(EXPOSE.name, FLAG, |it| Flag.parse(it)) == Some(false) {
        return AppRoutes::default();
    }
    let group = labels.get("HAPROXY_GROUP");
    let limits = RouteOptions { hold: traffic::hold_time(&app.labels), ..limits(&mut labels) };
    let first_tcp_port = app.ports.iter().position(|port| port.protocol.has_tcp());
    let default_host =
        settings.domain.as_ref().map(|domain| format!("{}.{domain}", app_label(&app.id)));
    let mut ports = Vec::new();
    for (index, port) in app.ports.iter().enumerate() {
        let default_host = default_host.as_deref().filter(|_| first_tcp_port == Some(index));
        let mut reader = PortReader { settings, labels: &mut labels, index };
        ports.extend(reader.read(port, group, default_host, limits.clone()));
    }
    labels.report_unread(app.ports.len());
    if labels.must_hide_app || app.privacy == Privacy::Private {
        ports.clear();
    }
    labels.warnings.dedup();
    AppRoutes { ports, warnings: labels.warnings, is_hidden: labels.must_hide_app }
}

/// The options that apply to all ports of an app.
fn limits(labels: &mut Labels) -> RouteOptions {
    let mut number = |label: Label<Positive>| {
        labels.parse(label.name, &label.kind.expected(), |it| label.kind.parse(it))
    };
    RouteOptions {
        max_body: number(MAX_BODY_MB).map(|mib| mib << 20),
        timeout: number(TIMEOUT_SECONDS).map(Duration::from_secs),
        ..RouteOptions::default()
    }
}

struct PortReader<'r, 'a> {
    settings: &'r RouteSettings,
    labels: &'r mut Labels<'a>,
    index: usize,
}

impl PortReader<'_, '_> {
    fn read(
        &mut self,
        port: &Port,
        app_group: Option<&str>,
        default_host: Option<&str>,
        limits: RouteOptions,
    ) -> Option<PortRoutes> {
        let group = self.labels.get(&self.name("GROUP")).or(app_group);
        let enabled =
            self.labels.parse_restriction(&self.name("ENABLED"), FLAG, |it| Flag.parse(it));
        if enabled == Some(false) || !self.serves(group) {
            self.labels.skip_port(self.index);
            return None;
        }
        if !port.protocol.has_tcp() {
            if group.is_some() {
                self.warn(format!("port {} is not exposed: it does not use TCP", self.index));
            }
            return None;
        }
        let hosts = self.labels.parse(&self.name("VHOST"), "a list of host names", parse_hosts);
        let mode = self.labels.parse(&self.name("MODE"), "http or tcp", parse_is_http);
        let is_http = mode.unwrap_or(hosts.is_some() || port.has_http_check);
        let default_host = default_host.filter(|_| mode != Some(false));
        let http = self.http_routes(hosts.unwrap_or_default(), default_host);
        let service_port = self.service_port(port, group.is_some(), is_http);
        let options = self.options(limits, !http.is_empty(), is_http);
        let is_exposed = !http.is_empty() || service_port.is_some();
        is_exposed.then_some(PortRoutes { index: self.index, http, service_port, options })
    }

    fn name(&self, suffix: &str) -> String {
        format!("HAPROXY_{}_{suffix}", self.index)
    }

    fn warn(&mut self, warning: String) {
        self.labels.warnings.push(warning);
    }

    fn report_if_set(&mut self, suffix: &str, cause: &str) {
        let name = self.name(suffix);
        if self.labels.get(&name).is_some() {
            self.warn(format!("label {name} has no effect: {cause}"));
        }
    }

    fn serves(&mut self, groups: Option<&str>) -> bool {
        let Some(groups) = groups else { return true };
        let served = &self.settings.groups;
        let is_served =
            served.iter().any(|own| own == "*" || items(groups).any(|name| name == own));
        if !is_served {
            self.warn(format!(
                "the group {groups:?} is not exposed: the load balancer serves {} (mesoform_balancer_groups)",
                served.join(", ")
            ));
        }
        is_served
    }

    fn http_routes(&mut self, hosts: Vec<String>, default_host: Option<&str>) -> Vec<HttpRoute> {
        let mut hosts: Vec<_> = hosts.into_iter().map(|host| (host, false)).collect();
        let default_host = default_host.filter(|new| hosts.iter().all(|(host, _)| host != new));
        hosts.extend(default_host.map(|host| (host.to_owned(), true)));
        if hosts.is_empty() {
            self.report_if_set("PATH", &format!("the port has no {}", self.name("VHOST")));
            return Vec::new();
        }
        let expected = "a list of paths that begin with /";
        let paths = self.labels.parse_restriction(&self.name("PATH"), expected, parse_paths);
        let (ignore_case, paths) = paths.unwrap_or_else(|| (false, vec!["/".into()]));
        let mut routes = Vec::new();
        for (host, is_default) in hosts {
            let route = |path| HttpRoute { host: host.clone(), path, ignore_case, is_default };
            routes.extend(paths.iter().cloned().map(route));
        }
        routes
    }

    fn service_port(&mut self, port: &Port, has_group: bool, is_http: bool) -> Option<ServicePort> {
        if !has_group {
            for suffix in ["PORT", "SSL_CERT"] {
                self.report_if_set(suffix, "service ports need the label HAPROXY_GROUP");
            }
            return None;
        }
        let parse = |text: &str| text.parse::<u16>().ok().filter(|number| *number > 0);
        let number = self.labels.parse(&self.name("PORT"), "a port number", parse);
        let number = number.unwrap_or(port.service_port);
        let certificate = self.name("SSL_CERT");
        let obstacle = if self.labels.get(&certificate).is_some() {
            format!("label {certificate} asks for TLS, which service ports do not support")
        } else if number == self.settings.http_port || Some(number) == self.settings.https_port {
            "the load balancer uses it for all host names".to_owned()
        } else {
            return (number != 0).then_some(ServicePort { number, is_http });
        };
        self.warn(format!("service port {number} is not exposed: {obstacle}"));
        None
    }

    fn options(
        &mut self,
        mut options: RouteOptions,
        has_host: bool,
        is_http: bool,
    ) -> RouteOptions {
        let name = self.name("BACKEND_NETWORK_ALLOWED_ACL");
        let networks = |text: &str| items(text).map(parse_network).collect();
        options.allowed_networks =
            self.labels.parse_restriction(&name, "a list of networks", networks);
        let all_addresses = |text: &str| matches!(text, "*" | "0.0.0.0").then_some(());
        self.labels.parse_restriction(&self.name("BIND_ADDR"), "supported", all_addresses);
        let expected = "roundrobin, leastconn or source";
        let balance = self.labels.parse(&self.name("BALANCE"), expected, parse_balance);
        options.balance = balance.unwrap_or_default();
        let weight =
            self.labels.parse(&self.name("BACKEND_WEIGHT"), "a number", |n| n.parse().ok());
        options.weight = weight.unwrap_or_default();
        options.sticky = self.http_flag("STICKY", has_host || is_http);
        options.redirect_to_https = self.http_flag("REDIRECT_TO_HTTPS", has_host);
        options.hsts = self.http_flag("USE_HSTS", has_host);
        if self.settings.https_port.is_none() {
            let remedy = "set mesoform_balancer_certificates or mesoform_acme";
            if options.redirect_to_https {
                let name = self.name("REDIRECT_TO_HTTPS");
                self.warn(format!("label {name} redirects to HTTPS, which is off; {remedy}"));
            }
            if options.hsts {
                self.report_if_set("USE_HSTS", &format!("HTTPS is off; {remedy}"));
            }
        }
        options
    }

    fn http_flag(&mut self, suffix: &str, applies: bool) -> bool {
        let is_set = self.labels.parse(&self.name(suffix), FLAG, |it| Flag.parse(it)) == Some(true);
        if is_set && !applies {
            self.report_if_set(suffix, &format!("the port has no {}", self.name("VHOST")));
        }
        is_set && applies
    }
}

fn parse_hosts(text: &str) -> Option<Vec<String>> {
    let mut hosts = Vec::new();
    for item in items(text) {
        let host = item.trim_end_matches('.').to_ascii_lowercase();
        if !is_host_name(host.strip_prefix("*.").unwrap_or(&host)) || hosts.len() == MAX_ITEMS {
            return None;
        }
        if !hosts.contains(&host) {
            hosts.push(host);
        }
    }
    (!hosts.is_empty()).then_some(hosts)
}

/// Parses the arguments of HAProxy's `path_beg`. Also returns whether they begin with `-i`.
fn parse_paths(text: &str) -> Option<(bool, Vec<String>)> {
    let mut words = text.split_whitespace().peekable();
    let ignore_case = words.next_if_eq(&"-i").is_some();
    let mut paths: Vec<String> = words.map(str::to_owned).collect();
    paths.sort();
    paths.dedup();
    let is_path = |path: &String| path.starts_with('/') && !path.contains(char::is_control);
    let is_valid = (1..=MAX_ITEMS).contains(&paths.len()) && paths.iter().all(is_path);
    is_valid.then_some((ignore_case, paths))
}

fn parse_is_http(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "http" => Some(true),
        "tcp" => Some(false),
        _ => None,
    }
}

fn parse_balance(text: &str) -> Option<Balance> {
    match text {
        "roundrobin" | "static-rr" => Some(Balance::RoundRobin),
        "leastconn" => Some(Balance::LeastConnections),
        "source" => Some(Balance::Source),
        _ => None,
    }
}
