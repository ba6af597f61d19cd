//! Tells users who can reach an app, and how to change that.

use crate::core::State;
use crate::model::{AppDefinition, HealthProtocol};
use mesoform_endpoints::routes::{Exposure, PrivacyRules, Reason, claims, describe};
use mesoform_endpoints::{App, Privacy};
use mesoform_settings::DiscoverySettings;

pub struct Access<'a> {
    state: &'a State,
    rules: PrivacyRules,
    settings: &'a DiscoverySettings,
}

impl<'a> Access<'a> {
    pub fn new(state: &'a State, settings: &'a DiscoverySettings) -> Self {
        Self { state, rules: PrivacyRules::new(settings, state.enforces_privacy), settings }
    }

    pub fn app(&self, definition: &AppDefinition) -> App {
        self.state.protection(definition, &self.rules).publish(definition, &self.rules)
    }

    /// Sets the routes that the app has lost. Those that its serving version lacks may have a holder, too.
    pub fn with_lost_routes(&self, mut app: App, definition: &AppDefinition) -> App {
        app.lost_routes.extend(
            self.state
                .lost_routes
                .get(&definition.id)
                .into_iter()
                .flat_map(|all| all.iter().cloned()),
        );
        let serving = self.state.versions_of(&definition.id).in_charge();
        if let Some(routes) = self
            .settings
            .routes
            .as_ref()
            .filter(|_| serving.as_ref().is_none_or(|it| it.version != definition.version))
        {
            let old = serving
                .map(|it| claims(&self.rules.apply(it.published()), routes))
                .unwrap_or_default();
            let new = claims(&app, routes);
            app.lost_routes.extend(&new - &old);
        }
        app
    }

    pub fn describe(&self, app: &App, exposure: &Exposure) -> String {
        let reason = (app.privacy == Privacy::Private).then(|| match self.rules.reason(app) {
            Some(reason) => reason.to_string(),
            None => "instances of its private version still run".to_owned(),
        });
        match reason {
            Some(reason) if self.settings.is_local => format!(
                "everyone who reaches this machine, whose ports a local cluster does not close; no route, since {reason}"
            ),
            Some(reason) => {
                let networks = self.settings.trusted_networks.iter();
                let networks: String = networks.map(|network| format!(", {network}")).collect();
                format!("private: the cluster's hosts and containers{networks} ({reason})")
            }
            None if app.privacy == Privacy::Guarded && !self.settings.is_local && !self.rules.has_password(app) => {
                let clients = if exposure.is_restricted { "the networks of its labels" } else { "everyone" };
                format!("{clients} at the balancers; its host ports answer only the cluster, unless it gets the label MESOFORM_OPEN_HOST_PORTS=true")
            }
            None if app.privacy == Privacy::Guarded && !self.settings.is_local => {
                let others = if exposure.needs_password { "" } else { ", and everyone at routes without one" };
                format!("clients with the password at the balancers{others}; its host ports answer only the cluster")
            }
            None if exposure.needs_password && !exposure.urls.is_empty() => {
                "clients with the password at the balancers, but everyone who reaches its host ports".to_owned()
            }
            None if exposure.urls.is_empty() => "everyone who reaches its host ports".to_owned(),
            None if exposure.is_restricted => {
                "the networks of its labels at the balancers, but everyone who reaches its host ports".to_owned()
            }
            None => "everyone who reaches a balancer or its host ports".to_owned(),
        }
    }

    /// Nothing for an app that has a URL, needs none, or has a warning about it.
    pub fn url_hint(&self, app: &App, exposure: &Exposure) -> Option<String> {
        if !exposure.urls.is_empty() || !app.ports.iter().any(|port| port.protocol.has_tcp()) {
            return None;
        }
        let has_domain = self.settings.routes.as_ref().is_some_and(|it| it.domain.is_some());
        let are_routes_off = || {
            let public = App { privacy: Privacy::Public, ..app.clone() };
            describe(&public, self.settings.routes.as_ref()).urls.is_empty()
        };
        let hint = match (self.rules.reason(app), has_domain) {
            (Some(Reason::NoRouteAsked), true) if are_routes_off() => {
                "its labels for marathon-lb turn off its routes at the cluster's balancers"
            }
            (Some(Reason::NoRouteAsked), true) => "the label MESOFORM_EXPOSE=true gives it one",
            (Some(Reason::NoRouteAsked), false) => {
                "set mesoform_domain for `mesoform up`, and the label MESOFORM_EXPOSE=true"
            }
            (None, false) => "set mesoform_domain for `mesoform up`",
            _ => return None,
        };
        Some(hint.to_owned())
    }

    pub fn lack_of_protection(&self, app: &App) -> Option<String> {
        let reason = self.rules.reason(app).filter(|_| app.privacy == Privacy::Unprotected)?;
        Some(format!(
            "{reason}, but the app is not private, since the cluster is from an earlier version; set \
             mesoform_expose to all or labelled, and run `mesoform up`"
        ))
    }

    /// The warning for a change after which strangers reach what looks like a database.
    pub fn surprise(
        &self,
        before: Option<&AppDefinition>,
        after: &AppDefinition,
        urls: &[String],
    ) -> Option<String> {
        let sign = self.sign_of_mistake(after)?;
        if before.is_some_and(|it| self.sign_of_mistake(it).is_some()) {
            return None;
        }
        let place = match urls.first() {
            Some(url) if self.app(after).privacy == Privacy::Guarded => url.clone(),
            Some(url) => format!("{url} and at its host ports"),
            None if self.settings.is_local => return None,
            None => "its host ports".to_owned(),
        };
        Some(format!(
            "it has {sign}, and will be public at {place}; the label MESOFORM_EXPOSE=false makes it \
             private, and MESOFORM_EXPOSE=true ends this warning"
        ))
    }

    fn sign_of_mistake(&self, definition: &AppDefinition) -> Option<&'static str> {
        let app = self.rules.apply(definition.published());
        let is_open = app.privacy == Privacy::Public
            || app.privacy == Privacy::Guarded && !self.rules.has_password(&app);
        if !is_open || app.ports.is_empty() || self.rules.asks_for_route(&app) {
            return None;
        }
        let checks = &definition.health_checks;
        let is_tcp = |protocol| matches!(protocol, HealthProtocol::Tcp | HealthProtocol::MesosTcp);
        if definition.has_data_volume() {
            return Some("a volume");
        }
        (!checks.is_empty() && checks.iter().all(|check| is_tcp(check.protocol)))
            .then_some("only a TCP health check")
    }
}
