//! Decides at which host names, paths and ports the load balancer exposes an app. No IO: the
//! balancer, the scheduler and `up` apply the same rules.
//!
//! To add a label, read it in `app` or `options` with `Labels::get`. Each label that nothing reads is
//! reported as having no effect.

mod app;
mod conflicts;
mod headers;
mod hidden;
mod labels;
mod options;
mod privacy;
mod traefik;

use crate::App;
use ipnet::IpNet;
use mesoform_crypt::Hash;
use mesoform_settings::RouteSettings;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

pub use conflicts::shown;
pub use headers::{HeaderAction, HeaderRule};
pub use labels::{is_host_name, parse_network};
pub use privacy::{PrivacyRules, Reason};

/// The host in the routes of the default app.
pub const ANY_HOST: &str = "*";

/// What users see of an app's routes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Exposure {
    /// Empty if the app is not exposed.
    pub urls: Vec<String>,
    /// Whether each route serves only certain networks.
    pub is_restricted: bool,
    pub needs_password: bool,
    pub warnings: Vec<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AppRoutes {
    /// Only the exposed ports.
    pub ports: Vec<PortRoutes>,
    /// The routes that the other ports would have. Their requests must not reach another app.
    pub hidden: Vec<HttpRoute>,
    /// Labels without effect, and the reasons why a route is missing.
    pub warnings: Vec<String>,
    /// A label restricts access in a way that the balancer cannot enforce, so there are no routes.
    pub hidden_because: Option<String>,
}

/// The routes to one port of an app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PortRoutes {
    /// The port's position in the app's definition.
    pub index: usize,
    pub http: Vec<HttpRoute>,
    pub service_port: Option<ServicePort>,
    pub options: RouteOptions,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpRoute {
    /// In lower case. `*.example.com` matches one more label, and [`ANY_HOST`] all names.
    pub host: String,
    /// A prefix of the request's path.
    pub path: String,
    pub ignore_case: bool,
    /// The host is `APP.DOMAIN`, and not from a label.
    pub is_default: bool,
}

/// A port of the balancers that leads to one app.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ServicePort {
    pub number: u16,
    /// The balancer forwards requests, and not connections.
    pub is_http: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RouteOptions {
    pub balance: Balance,
    pub sticky: bool,
    pub redirect_to_https: bool,
    pub hsts: bool,
    /// If set, only clients in these networks are served.
    pub allowed_networks: Option<Vec<IpNet>>,
    pub login: Option<Login>,
    /// Requests for other names are redirected to this one.
    pub redirect_to_host: Option<String>,
    /// Where requests for the path `/` are redirected to.
    pub redirect_root: Option<String>,
    /// Is removed from the paths of requests. It has no final slash.
    pub request_prefix: Option<String>,
    /// Is added to the paths in the app's redirects. It has no final slash.
    pub location_prefix: Option<String>,
    pub request_headers: Vec<HeaderRule>,
    pub response_headers: Vec<HeaderRule>,
    /// Of two apps that claim the same route, the one with the larger weight gets it.
    pub weight: i64,
    /// In bytes. Replaces the balancer's limit for request bodies.
    pub max_body: Option<u64>,
    /// Replaces the balancer's time limit for an instance that sends nothing.
    pub timeout: Option<Duration>,
    /// See [`crate::traffic::hold_time`].
    pub hold: Option<Duration>,
}

/// The user who may pass HTTP's basic authentication.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    /// Printable ASCII, without quotation marks and backslashes.
    pub realm: String,
    pub user: String,
    pub password: Hash,
}

/// How the balancer selects an instance.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Balance {
    #[default]
    RoundRobin,
    LeastConnections,
    /// By a hash of the client's address.
    Source,
}

/// The routes of each app, in the same order. Only the apps of a deployment group share routes.
pub fn assign(apps: &[&App], settings: &RouteSettings) -> Vec<AppRoutes> {
    let mut routes: Vec<_> = apps.iter().map(|app| app::routes(settings, app)).collect();
    conflicts::resolve(apps, &mut routes);
    routes
}

/// The routes that `app` asks for, such as `www.example.com/` and `service port 10000`.
pub fn claims(app: &App, settings: &RouteSettings) -> BTreeSet<String> {
    app::routes(settings, app).claims()
}

impl AppRoutes {
    /// These routes in the form of [`claims`].
    pub fn claims(&self) -> BTreeSet<String> {
        self.ports.iter().flat_map(conflicts::claims_of).map(|(claim, _)| claim).collect()
    }
}

/// Describes each app, in the same order. Without `settings`, the cluster has no balancer.
pub fn describe_all(apps: &[&App], settings: Option<&RouteSettings>) -> Vec<Exposure> {
    let Some(settings) = settings else { return apps.iter().map(|app| unexposed(app)).collect() };
    let describe = |routes: AppRoutes| Exposure {
        urls: urls(&routes, settings),
        is_restricted: routes.ports.iter().all(|port| port.options.allowed_networks.is_some()),
        needs_password: routes.ports.iter().all(|port| port.options.login.is_some()),
        warnings: routes.warnings,
    };
    assign(apps, settings).into_iter().map(describe).collect()
}

/// Describes an app as if no other app claimed its routes.
pub fn describe(app: &App, settings: Option<&RouteSettings>) -> Exposure {
    describe_all(&[app], settings).pop().unwrap_or_default()
}

/// ACME's HTTP challenge works only for names with a domain, and not for wildcards.
pub fn can_get_certificate(host: &str) -> bool {
    host.contains('.') && !host.starts_with('*') && host.parse::<IpAddr>().is_err()
}

fn unexposed(app: &App) -> Exposure {
    let has_labels = app.labels.keys().any(|name| name.starts_with("HAPROXY_"));
    let warning = "the labels HAPROXY_* have no effect in mesoform: the cluster has no load \
        balancer; set mesoform_domain, or add hosts to the group balancers";
    Exposure {
        warnings: has_labels.then(|| warning.into()).into_iter().collect(),
        ..Exposure::default()
    }
}

fn urls(routes: &AppRoutes, settings: &RouteSettings) -> Vec<String> {
    let mut urls = Vec::new();
    for port in &routes.ports {
        for HttpRoute { host, path, .. } in &port.http {
            let wildcard = host.split_once('.').map(|(_, parent)| format!("*.{parent}"));
            let has_certificate = settings.has_acme && can_get_certificate(host)
                || wildcard
                    .iter()
                    .chain([host])
                    .any(|name| settings.certified_names.contains(name));
            let (scheme, number, usual) = match settings.https_port {
                Some(number) if port.options.redirect_to_https || has_certificate => {
                    ("https", number, 443)
                }
                _ => ("http", settings.http_port, 80),
            };
            let suffix = if number == usual { String::new() } else { format!(":{number}") };
            let path = if path == "/" { "" } else { path };
            urls.push(format!("{scheme}://{host}{suffix}{path}"));
        }
        if let Some(ServicePort { number, is_http }) = port.service_port {
            let named = port.http.iter().map(|route| &route.host).find(|h| !h.starts_with('*'));
            let host = named.or(settings.domain.as_ref()).map_or("BALANCER", String::as_str);
            urls.push(format!("{}://{host}:{number}", if is_http { "http" } else { "tcp" }));
        }
    }
    urls
}

#[cfg(test)]
mod tests;
