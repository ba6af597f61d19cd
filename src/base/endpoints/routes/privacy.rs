//! Decides which apps are private: they have no route, and their host ports answer only the cluster.

use super::labels::is_misspelt_expose;
use super::{app, traefik};
use crate::{App, Privacy};
use mesoform_api::labels::{
    DEFAULT_APP, EXPOSE, Flag, OPEN_HOST_PORTS, Parse as _, resembles_expose,
};
use mesoform_settings::{DiscoverySettings, Expose, RouteSettings};
use std::fmt;

#[derive(Debug, Clone, Default)]
pub struct PrivacyRules {
    /// `None`: the cluster is older than these rules, and its operator has not chosen.
    expose: Option<Expose>,
    routes: Option<RouteSettings>,
    guards_host_ports: bool,
}

/// Why an app should be private.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// `MESOFORM_EXPOSE=false`.
    Asked,
    /// The label with this name restricts access, or may be meant to.
    Label(String),
    /// The balancer hides the app, and its warnings name the label.
    Hidden,
    NoRouteAsked,
}

impl PrivacyRules {
    /// `is_new_cluster`: the cluster has had these rules from its start.
    pub fn new(settings: &DiscoverySettings, is_new_cluster: bool) -> Self {
        let expose = settings.expose.or(is_new_cluster.then_some(Expose::All));
        Self {
            expose,
            routes: settings.routes.clone(),
            guards_host_ports: settings.guards_host_ports,
        }
    }

    /// Sets [`App::privacy`].
    pub fn apply(&self, app: App) -> App {
        let privacy = match (self.reason(&app), self.expose) {
            (None, Some(_)) if self.has_password(&app) => Privacy::Guarded,
            (None, _) if self.is_only_for_balancers(&app) => Privacy::Guarded,
            (None, _) => Privacy::Public,
            (Some(_), Some(_)) => Privacy::Private,
            (Some(_), None) => Privacy::Unprotected,
        };
        App { privacy, ..app }
    }

    fn is_only_for_balancers(&self, app: &App) -> bool {
        self.guards_host_ports
            && OPEN_HOST_PORTS.get(&app.labels) != Some(true)
            && self
                .routes
                .as_ref()
                .is_some_and(|settings| !app::routes(settings, app).ports.is_empty())
    }

    pub fn has_password(&self, app: &App) -> bool {
        let ports = || self.routes.iter().flat_map(|settings| app::routes(settings, app).ports);
        app.labels.keys().any(|name| name.ends_with("_AUTH"))
            && ports().any(|port| port.options.login.is_some())
    }

    /// Why the balancers hide the app: what is wrong with a label that may restrict access.
    pub fn hidden_because(&self, app: &App) -> Option<String> {
        app::routes(self.routes.as_ref()?, app).hidden_because
    }

    pub fn reason(&self, app: &App) -> Option<Reason> {
        let labels = &app.labels;
        if EXPOSE.get(labels) == Some(false) {
            return Some(Reason::Asked);
        }
        let is_mistake = |(name, value): &(&String, &String)| match *name == EXPOSE.name {
            true => EXPOSE.is_invalid(labels),
            false => is_meant_as_expose(name) && !value.trim().is_empty(),
        };
        // Privacy is a matter of the whole app.
        let is_misplaced = |(name, value): &(&String, &String)| {
            is_meant_as_expose(name) && Flag.parse(value.trim()) != Some(true)
        };
        let of_ports = || app.ports.iter().flat_map(|port| &port.labels).find(is_misplaced);
        let mistake =
            labels.iter().find(is_mistake).or_else(of_ports).map(|(name, _)| name.as_str());
        if let Some(name) = mistake.or_else(|| traefik::restricting_label(labels)) {
            return Some(Reason::Label(name.to_owned()));
        }
        if self.hidden_because(app).is_some() {
            return Some(Reason::Hidden);
        }
        let is_unasked = self.expose == Some(Expose::Labelled) && !self.asks_for_route(app);
        is_unasked.then_some(Reason::NoRouteAsked)
    }

    /// Whether the labels say that the app is meant for clients outside the cluster.
    pub fn asks_for_route(&self, app: &App) -> bool {
        let is_request = |(name, value): (&String, &String)| {
            let is_enabled = name.ends_with("_ENABLED") && Flag.parse(value.trim()) == Some(true);
            let names_route = name.ends_with("_VHOST")
                || name.ends_with("_GROUP") && !name.contains("DEPLOYMENT");
            let index = name.split('_').nth(1).and_then(|index| index.parse::<usize>().ok());
            let has_effect = index.is_none_or(|index| index < app.ports.len());
            name.starts_with("HAPROXY_")
                && has_effect
                && (is_enabled || names_route && !value.trim().is_empty())
        };
        // A group such as `internal` may be meant for other balancers. Without balancers of the cluster, all are.
        let is_served = |settings| {
            let public = App { privacy: Privacy::Public, ..app.clone() };
            !app::routes(settings, &public).ports.is_empty()
        };
        EXPOSE.get(&app.labels) == Some(true)
            || DEFAULT_APP.get(&app.labels) == Some(true)
            || app.labels.iter().any(is_request) && self.routes.as_ref().is_none_or(is_served)
    }
}

fn is_meant_as_expose(name: &str) -> bool {
    is_misspelt_expose(&name.to_ascii_uppercase()) || resembles_expose(name)
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Asked => write!(f, "{EXPOSE} is false"),
            Self::Label(name) => write!(f, "the label {} may restrict access", name.escape_debug()),
            Self::Hidden => f.write_str("a label for the balancer may restrict access"),
            Self::NoRouteAsked => f.write_str("no label asks for a route"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Port;
    use crate::routes::describe;
    use Privacy::{Guarded, Private, Public, Unprotected};

    fn settings(expose: Option<Expose>) -> DiscoverySettings {
        let (domain, groups) = (Some("example.com".into()), vec!["external".into()]);
        let routes = Some(RouteSettings {
            domain,
            groups,
            http_port: 80,
            https_port: None,
            ..RouteSettings::default()
        });
        DiscoverySettings { routes, expose, ..DiscoverySettings::default() }
    }

    fn app(labels: &str) -> App {
        let pairs = labels.split(' ').filter_map(|pair| pair.split_once('='));
        let labels = pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        App { id: "/db".into(), labels, ports: vec![Port::default()], ..App::default() }
    }

    #[test]
    fn label_of_a_port_makes_the_app_private() {
        let port = Port { labels: app("MESOFORM_EXPOSE=false").labels, ..Port::default() };
        let app = App { ports: vec![port], ..app("") };
        assert_eq!(PrivacyRules::new(&settings(None), true).apply(app).privacy, Private);
    }

    #[test]
    fn host_ports_are_closed_only_where_a_route_replaces_them() {
        let settings =
            DiscoverySettings { guards_host_ports: true, ..settings(Some(Expose::Labelled)) };
        for (labels, expected) in [
            ("MESOFORM_EXPOSE=true", Guarded),
            ("MESOFORM_EXPOSE=true MESOFORM_OPEN_HOST_PORTS=true", Public),
            ("MESOFORM_EXPOSE=true MESOFORM_OPEN_HOST_PORTS=ture", Guarded),
            ("MESOFORM_EXPOSE=true HAPROXY_0_ENABLED=false", Public),
            ("MESOFORM_OPEN_HOST_PORTS=true", Private),
        ] {
            assert_eq!(
                PrivacyRules::new(&settings, true).apply(app(labels)).privacy,
                expected,
                "{labels}"
            );
        }
        let without_balancers =
            PrivacyRules::new(&DiscoverySettings { routes: None, ..settings }, true);
        assert_eq!(without_balancers.apply(app("MESOFORM_EXPOSE=true")).privacy, Public);
    }

    #[test]
    fn labels_and_the_variable_decide() {
        let (open, asked, restricted) =
            ([Public, Public, Private], [Public, Public, Public], [Unprotected, Private, Private]);
        let router = "traefik.http.routers.auth";
        for (labels, expected) in [
            ("", open),
            ("MESOFORM_EXPOSE=", open),
            ("HAPROXY_GROUP=internal HAPROXY_0_VHOST=a.example", open),
            ("HAPROXY_DEPLOYMENT_GROUP=a HAPROXY_0_ENABLED=false", open),
            ("traefik.enable=true traefik.http.services.auth.loadbalancer.server.port=80", open),
            (
                &format!("{router}.middlewares=z@docker traefik.http.middlewares.z.compress=true"),
                open,
            ),
            ("HAPROXY_5_VHOST=a.example", open),
            ("MESOFROM_EXPOSE=false", restricted),
            ("MESOFORM_PRIVATE=true", restricted),
            ("MESOFORM_EXPOSE=yes", asked),
            ("HAPROXY_0_VHOST=a.example", asked),
            ("HAPROXY_GROUP=external", asked),
            ("MESOFORM_EXPOSE=false HAPROXY_0_VHOST=a.example", restricted),
            ("MESOFORM_EXPOSE=flase", restricted),
            ("mesoform.expose=true", restricted),
            ("MESOFORM_EXPOSE=true HAPROXY_0_AUTH=a:b", restricted),
            ("MESOFORM_DEFAULT_APP=true", asked),
            (
                "HAPROXY_0_VHOST=a.example HAPROXY_0_AUTH=a:b:$1$saltsalt$9xy1btjgzLYfb7hivXtC//",
                [Public, Guarded, Guarded],
            ),
            ("Traefik.Enable=False", restricted),
            ("traefik.frontend.auth.basic.users=a:b", restricted),
            ("traefik.admin.frontend.whiteList.sourceRange=10.0.0.0/8", restricted),
            ("traefik.http.middlewares.m.basicAuth.users=a:b", restricted),
            ("traefik.tcp.middlewares.m.ipallowlist.sourcerange=10.0.0.0/8", restricted),
            (&format!("{router}.middlewares=sso@file"), restricted),
            (&format!("{router}.rule=ClientIP(`10.0.0.0/8`)"), restricted),
        ] {
            let decide = |expose| PrivacyRules::new(&settings(expose), false).apply(app(labels));
            let apps = [None, Some(Expose::All), Some(Expose::Labelled)].map(decide);
            assert_eq!(apps.each_ref().map(|app| app.privacy), expected, "{labels}");
            let new = PrivacyRules::new(&settings(None), true).apply(app(labels));
            assert_eq!(new.privacy, expected[1], "{labels}");
            for app in apps {
                let urls = |app| describe(app, settings(None).routes.as_ref()).urls;
                let as_released = App { privacy: Public, ..app.clone() };
                let expected = if app.privacy == Private { Vec::new() } else { urls(&as_released) };
                assert_eq!(urls(&app), expected, "{labels}");
            }
        }
    }
}
