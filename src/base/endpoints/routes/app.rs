//! The routes that one app asks for. The labels `HAPROXY_*` are those of marathon-lb.

use super::labels::{FLAG, Labels, MAX_ITEMS, items, parse_host};
use super::options::{self, PortUse};
use super::{ANY_HOST, AppRoutes, HttpRoute, PortRoutes, RouteOptions, ServicePort, hidden};
use crate::names::app_label;
use crate::{App, Port, Privacy};
use mesoform_api::labels::{DEFAULT_APP, EXPOSE, Flag, Parse as _};
use mesoform_settings::RouteSettings;
use std::collections::BTreeSet;

pub(super) fn routes(settings: &RouteSettings, app: &App) -> AppRoutes {
    let first_tcp_port = app.ports.iter().position(|port| port.protocol.has_tcp());
    let default_host =
        settings.domain.as_ref().map(|domain| format!("{}.{domain}", app_label(&app.id)));
    let default_host = |index| default_host.as_deref().filter(|_| first_tcp_port == Some(index));
    let mut routes = exposed(settings, app, default_host);
    let is_exposed = |index: &usize| routes.ports.iter().any(|port| port.index == *index);
    let others = (0..app.ports.len()).filter(|index| !is_exposed(index));
    routes.hidden =
        others.flat_map(|it| hidden::routes(&app.labels, it, default_host(it))).collect();
    // A mistake in a name or a path must not lead to an app that lacks the restrictions.
    for port in routes
        .ports
        .iter()
        .filter(|it| it.options.login.is_some() || it.options.allowed_networks.is_some())
    {
        let served = BTreeSet::from_iter(port.http.iter().map(|it| (&it.host, &it.path)));
        let meant = hidden::routes(&app.labels, port.index, None).into_iter();
        routes.hidden.extend(meant.filter(|it| !served.contains(&(&it.host, &it.path))));
    }
    routes
}

fn exposed<'a>(
    settings: &RouteSettings,
    app: &App,
    default_host: impl Fn(usize) -> Option<&'a str>,
) -> AppRoutes {
    let mut labels = Labels::new(&app.labels);
    if labels.parse_restriction(EXPOSE.name, FLAG, |it| Flag.parse(it)) == Some(false) {
        return AppRoutes::default();
    }
    let group = labels.get("HAPROXY_GROUP");
    // `conflicts` reads the first one. The others are notes of marathon-lb's script for deployments.
    for suffix in ["GROUP", "COLOUR", "ALT_PORT", "STARTED_AT", "TARGET_INSTANCES", "NEW_INSTANCES"]
    {
        labels.get(&format!("HAPROXY_DEPLOYMENT_{suffix}"));
    }
    let common = options::of_app(&mut labels, app);
    let mut is_default_app =
        labels.parse(DEFAULT_APP.name, FLAG, |it| Flag.parse(it)) == Some(true);
    let mut ports = Vec::new();
    for (index, port) in app.ports.iter().enumerate() {
        let mut reader = PortReader { settings, labels: &mut labels, index, is_default_app };
        let routes = reader.read(port, group, default_host(index), common.clone());
        is_default_app &= routes.as_ref().is_none_or(|routes| routes.http.is_empty());
        ports.extend(routes);
    }
    if is_default_app {
        labels
            .warnings
            .push(format!("label {DEFAULT_APP} has no effect: no port is exposed for HTTP"));
    }
    options::redirect_to_host(&mut labels, &mut ports);
    labels.report_unread(app.ports.len());
    if labels.hidden_because.is_some() || app.privacy == Privacy::Private {
        ports.clear();
    }
    labels.warnings.dedup();
    AppRoutes {
        ports,
        hidden: Vec::new(),
        warnings: labels.warnings,
        hidden_because: labels.hidden_because,
    }
}

struct PortReader<'r, 'a> {
    settings: &'r RouteSettings,
    labels: &'r mut Labels<'a>,
    index: usize,
    is_default_app: bool,
}

impl PortReader<'_, '_> {
    fn read(
        &mut self,
        port: &Port,
        app_group: Option<&str>,
        default_host: Option<&str>,
        common: RouteOptions,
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
        let hosts = self.labels.parse(&self.name("VHOST"), "a list of domains", parse_hosts);
        let mode = self.labels.parse(&self.name("MODE"), "http or tcp", parse_is_http);
        let is_http = mode.unwrap_or(hosts.is_some() || port.has_http_check);
        let default_host = default_host.filter(|_| mode != Some(false));
        let mut hosts = hosts.unwrap_or_default();
        hosts.extend((self.is_default_app && mode != Some(false)).then(|| ANY_HOST.to_owned()));
        let http = self.http_routes(hosts, default_host);
        let mut service_port = self.service_port(port, group.is_some(), is_http);
        let port_use = PortUse { index: self.index, has_host: !http.is_empty(), is_http };
        let options = options::of_port(self.labels, self.settings, port_use, common);
        if let Some(port) = service_port.take_if(|port| !port.is_http && options.login.is_some()) {
            let (login, mode) = (self.name("AUTH"), self.name("MODE"));
            let cause = format!("label {login} needs {mode}=http");
            self.warn(format!("service port {} is not exposed: {cause}", port.number));
        }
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
                "the group {groups:?} is not exposed: the load balancer serves {} (mesoform_balancer_groups), and \
                 to all clients; inside the cluster, use the DNS name of the app",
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
        if paths.iter().any(|path| path.contains(",/") || path.ends_with(',')) {
            self.warn(format!(
                "the comma in {} is a part of a path; put blanks between paths",
                self.name("PATH")
            ));
        }
        if paths.iter().any(|path| path.ends_with('*')) {
            self.warn(format!(
                "the * in {} is no wildcard; remove it, since each path is a prefix",
                self.name("PATH")
            ));
        }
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
            "the load balancer uses it for all domains".to_owned()
        } else {
            return (number != 0).then_some(ServicePort { number, is_http });
        };
        self.warn(format!("service port {number} is not exposed: {obstacle}"));
        None
    }
}

fn parse_hosts(text: &str) -> Option<Vec<String>> {
    let mut hosts = Vec::new();
    for item in items(text) {
        let host = parse_host(item).filter(|_| hosts.len() < MAX_ITEMS)?;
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
