//! The labels that say what the balancer does with the requests for a port.

use super::labels::{FLAG, Labels, is_host_name, items, parse_network};
use super::{Balance, Login, PortRoutes, RouteOptions, headers};
use crate::{App, traffic};
use http::uri::PathAndQuery;
use mesoform_api::labels::{
    Flag, Kind as _, Label, MAX_BODY_MB, Parse as _, Positive, REDIRECT_TO_HOST, REQUEST_HEADERS,
    RESPONSE_HEADERS, TIMEOUT_SECONDS,
};
use mesoform_crypt::Hash;
use mesoform_settings::RouteSettings;
use std::time::Duration;

const PATH: &str = "a path that begins with /";
const LOGIN: &str = "REALM:USER:HASH, with a hash from `openssl passwd -6` or `htpasswd -nB`";

/// How a port is exposed.
#[derive(Clone, Copy)]
pub(super) struct PortUse {
    pub index: usize,
    pub has_host: bool,
    /// Whether its service port is served as HTTP.
    pub is_http: bool,
}

/// The options that apply to all ports of an app.
pub(super) fn of_app(labels: &mut Labels, app: &App) -> RouteOptions {
    let mut number = |label: Label<Positive>| {
        labels.parse(label.name, &label.kind.expected(), |it| label.kind.parse(it))
    };
    let (max_body, timeout) = (number(MAX_BODY_MB), number(TIMEOUT_SECONDS));
    let expected = "lines of the form `Name: value`, without those for length and connection";
    RouteOptions {
        max_body: max_body.map(|mib| mib << 20),
        timeout: timeout.map(Duration::from_secs),
        hold: traffic::hold_time(&app.labels),
        // The app may trust a header that the label sets or removes.
        request_headers: labels
            .parse_restriction(REQUEST_HEADERS.name, expected, headers::parse_lines)
            .unwrap_or_default(),
        response_headers: labels
            .parse(RESPONSE_HEADERS.name, expected, headers::parse_lines)
            .unwrap_or_default(),
        ..RouteOptions::default()
    }
}

/// Adds the labels of a port to the `options` of its app.
pub(super) fn of_port(
    labels: &mut Labels,
    settings: &RouteSettings,
    port: PortUse,
    mut options: RouteOptions,
) -> RouteOptions {
    let name = |suffix| port.label(suffix);
    let networks = |text: &str| items(text).map(parse_network).collect();
    options.allowed_networks = labels.parse_restriction(
        &name("BACKEND_NETWORK_ALLOWED_ACL"),
        "a list of networks",
        networks,
    );
    options.login = labels.parse_restriction(&name("AUTH"), LOGIN, parse_login);
    let all_addresses = |text: &str| matches!(text, "*" | "0.0.0.0").then_some(());
    labels.parse_restriction(&name("BIND_ADDR"), "supported", all_addresses);
    let balance = labels.parse(&name("BALANCE"), "roundrobin, leastconn or source", parse_balance);
    options.balance = balance.unwrap_or_default();
    let weight = labels.parse(&name("BACKEND_WEIGHT"), "a number", |it| it.parse().ok());
    options.weight = weight.unwrap_or_default();

    let has_requests = port.has_host || port.is_http;
    let mut path = |suffix| {
        let path = labels.parse(&name(suffix), PATH, parse_path);
        port.if_applicable(labels, suffix, path, has_requests)
    };
    let prefix = |path: String| path.trim_end_matches('/').to_owned();
    options.request_prefix = path("HTTP_BACKEND_PROXYPASS_PATH").map(prefix);
    options.location_prefix = path("HTTP_BACKEND_REVPROXY_PATH").map(prefix);
    options.redirect_root = path("HTTP_BACKEND_REDIR").filter(|path| path != "/");
    let paths = labels.get(&name("PATH"));
    if options.redirect_root.is_some()
        && paths.is_some_and(|all| items(all).all(|path| path != "/"))
    {
        let (redirect, paths) = (name("HTTP_BACKEND_REDIR"), name("PATH"));
        labels.warnings.push(format!(
            "label {redirect} has no effect: it redirects only /, which {paths} lacks"
        ));
    }
    let rules = labels.parse_if_supported(&name("BACKEND_HTTP_OPTIONS"), headers::parse_options);
    let [of_requests, of_responses] =
        port.if_applicable(labels, "BACKEND_HTTP_OPTIONS", rules, has_requests).unwrap_or_default();
    options.request_headers.extend(of_requests);
    options.response_headers.extend(of_responses);

    let mut flag = |suffix, applies| match labels.parse(&name(suffix), FLAG, |it| Flag.parse(it)) {
        Some(true) => port.if_applicable(labels, suffix, Some(true), applies),
        other => other,
    };
    options.sticky = flag("STICKY", has_requests) == Some(true);
    let redirect = flag("REDIRECT_TO_HTTPS", port.has_host);
    options.redirect_to_https = redirect.unwrap_or(settings.redirect_to_https);
    options.hsts = flag("USE_HSTS", port.has_host) == Some(true);
    if settings.https_port.is_none() {
        let remedy = "set mesoform_balancer_certificates or mesoform_acme";
        if redirect == Some(true) {
            let name = name("REDIRECT_TO_HTTPS");
            labels
                .warnings
                .push(format!("label {name} redirects to HTTPS, which is off; {remedy}"));
        }
        if options.hsts {
            let name = name("USE_HSTS");
            labels.warnings.push(format!("label {name} has no effect: HTTPS is off; {remedy}"));
        }
    }
    options
}

/// Gives the redirect to the ports that have its name, or else to the first port with any name.
pub(super) fn redirect_to_host(labels: &mut Labels, ports: &mut [PortRoutes]) {
    let parse = |text: &str| {
        Some(text.trim_end_matches('.').to_ascii_lowercase()).filter(|it| is_host_name(it))
    };
    let expected = "a domain, without scheme, port and path";
    let Some(host) = labels.parse(REDIRECT_TO_HOST.name, expected, parse) else { return };
    let has_name = |port: &PortRoutes| port.http.iter().any(|route| route.host == host);
    let is_own_name = ports.iter().any(has_name);
    let Some(first) = ports.iter().find(|port| !port.http.is_empty()).map(|port| port.index) else {
        return labels
            .warnings
            .push(format!("label {REDIRECT_TO_HOST} has no effect: the app has no domain"));
    };
    for port in ports
        .iter_mut()
        .filter(|port| if is_own_name { has_name(port) } else { port.index == first })
    {
        port.options.redirect_to_host = Some(host.clone());
    }
}

impl PortUse {
    fn label(self, suffix: &str) -> String {
        format!("HAPROXY_{}_{suffix}", self.index)
    }

    /// Reports a label that needs requests, on a port that gets none.
    fn if_applicable<T>(
        self,
        labels: &mut Labels,
        suffix: &str,
        value: Option<T>,
        applies: bool,
    ) -> Option<T> {
        if value.is_some() && !applies {
            let (name, hosts) = (self.label(suffix), self.label("VHOST"));
            labels.warnings.push(format!("label {name} has no effect: the port has no {hosts}"));
        }
        value.filter(|_| applies)
    }
}

fn parse_path(text: &str) -> Option<String> {
    let is_path = text.starts_with('/') && !text.starts_with("//") && text.is_ascii();
    (is_path && PathAndQuery::try_from(text).is_ok()).then(|| text.to_owned())
}

fn parse_login(text: &str) -> Option<Login> {
    let [realm, user, hash] = text.split(':').collect::<Vec<_>>()[..] else { return None };
    let realm = realm.replace(|c| !matches!(c, ' '..='~') || matches!(c, '"' | '\\'), "");
    let password = Hash::parse(hash.trim()).filter(|_| !user.is_empty())?;
    Some(Login { realm, user: user.to_owned(), password })
}

fn parse_balance(text: &str) -> Option<Balance> {
    match text {
        "roundrobin" | "static-rr" => Some(Balance::RoundRobin),
        "leastconn" => Some(Balance::LeastConnections),
        "source" => Some(Balance::Source),
        _ => None,
    }
}
