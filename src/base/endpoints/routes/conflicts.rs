//! Gives a route that several apps claim to one of them: the larger weight wins, then a label over
//! `APP.DOMAIN`, then the app that holds the route, then the first id in alphabetical order. The scheduler
//! stores who holds it. The order of the apps does not matter, so all balancers decide alike.
//!
//! The apps of the winner's deployment group keep the route, too, if they have the same weight. They
//! must also have the same restrictions: otherwise, the best one with restrictions decides who shares the route.

use super::labels::DEPLOYMENT_GROUP;
use super::{AppRoutes, HttpRoute, PortRoutes, ServicePort};
use crate::App;
use ipnet::IpNet;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

/// The smallest rank wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank<'a> {
    is_removed: bool,
    weight: Reverse<i64>,
    is_default: bool,
    has_lost: bool,
    app: &'a str,
    port_index: usize,
}

fn http_claim(route: &HttpRoute) -> String {
    format!("{}{}", route.host, route.path)
}

fn port_claim(port: ServicePort) -> String {
    format!("service port {}", port.number)
}

/// Each with whether it is `APP.DOMAIN`.
pub(super) fn claims_of(port: &PortRoutes) -> impl Iterator<Item = (String, bool)> {
    let http = port.http.iter().map(|route| (http_claim(route), route.is_default));
    http.chain(port.service_port.map(|port| (port_claim(port), false)))
}

/// A claim as users write it.
pub fn shown(claim: &str) -> &str {
    claim.strip_suffix('/').unwrap_or(claim)
}

/// A port that claims a route.
#[derive(Clone)]
struct Claimant<'a> {
    rank: Rank<'a>,
    group: Option<&'a str>,
    restrictions: Restrictions,
}

/// Two hashes of one password differ, so only the users can be compared.
#[derive(Clone, Default, PartialEq)]
struct Restrictions {
    networks: Option<BTreeSet<IpNet>>,
    user: Option<String>,
    needs_https: bool,
}

fn claimant<'a>(app: &'a App, port: &PortRoutes, is_default: bool) -> Claimant<'a> {
    let group = app.labels.get(DEPLOYMENT_GROUP).map(|name| name.trim().trim_start_matches('/'));
    Claimant {
        rank: Rank {
            is_removed: app.is_removed,
            has_lost: false,
            weight: Reverse(port.options.weight),
            is_default,
            app: &app.id,
            port_index: port.index,
        },
        group: group.filter(|name| !name.is_empty()),
        restrictions: Restrictions {
            networks: port
                .options
                .allowed_networks
                .as_ref()
                .map(|all| all.iter().copied().collect()),
            user: port.options.login.as_ref().map(|login| login.user.clone()),
            needs_https: port.options.redirect_to_https,
        },
    }
}

/// The claimants of a route, and the best one of them.
struct Contest<'a> {
    best: Claimant<'a>,
    restricted: Vec<Claimant<'a>>,
}

impl<'a> Contest<'a> {
    fn add(&mut self, claimant: Claimant<'a>) {
        if claimant.rank < self.best.rank {
            self.best = claimant.clone();
        }
        self.restricted
            .extend(Some(claimant).filter(|it| it.restrictions != Restrictions::default()));
    }

    /// Why `own` does not get the route.
    fn objection(&self, own: &Claimant<'_>, has_lost: bool) -> Option<String> {
        let Claimant { rank: Rank { app, port_index, weight, .. }, group, .. } = self.best;
        let shares = |it: &Claimant<'_>| match it.rank.app == app {
            true => it.rank.port_index == port_index,
            false => group.is_some() && (it.group, it.rank.weight) == (group, weight),
        };
        if !shares(own) && has_lost && own.rank.app != app {
            return Some(format!(
                "{app}, which holds it; choose another domain. To hand it over without a lost request, wait until this app is healthy, and then remove the domain from {app}"
            ));
        }
        if !shares(own) {
            return Some(format!(
                "port {port_index} of {app}, which also claims it; change one of the two"
            ));
        }
        let is_open = |it: &Claimant<'_>| {
            it.restrictions.networks.is_none() && it.restrictions.user.is_none()
        };
        let deciding =
            self.restricted.iter().filter(|it| shares(it)).min_by_key(|it| (is_open(it), it.rank));
        let app = deciding.filter(|it| it.restrictions != own.restrictions)?.rank.app;
        Some(format!(
            "{app}, which has other restrictions; give both apps the same networks, user and redirect to HTTPS"
        ))
    }
}

pub(super) fn resolve(apps: &[&App], routes: &mut [AppRoutes]) {
    let mut contests: HashMap<String, Contest> = HashMap::new();
    for (app, routes) in apps.iter().zip(routes.iter()) {
        for port in &routes.ports {
            for (claim, is_default) in claims_of(port) {
                let mut claimant = claimant(app, port, is_default);
                claimant.rank.has_lost = app.lost_routes.contains(&claim);
                let new = || Contest { best: claimant.clone(), restricted: Vec::new() };
                contests.entry(claim).or_insert_with(new).add(claimant);
            }
        }
    }
    for (app, AppRoutes { ports, warnings, .. }) in apps.iter().zip(routes) {
        for port in ports.iter_mut() {
            let own = claimant(app, port, false);
            let mut wins = |claim: String| {
                let objection = contests
                    .get(&claim)
                    .and_then(|contest| contest.objection(&own, app.lost_routes.contains(&claim)));
                warnings.extend(
                    objection.as_ref().map(|other| format!("{} leads to {other}", shown(&claim))),
                );
                objection.is_none()
            };
            port.http.retain(|route| wins(http_claim(route)));
            port.service_port = port.service_port.filter(|port| wins(port_claim(*port)));
        }
        ports.retain(|port| !port.http.is_empty() || port.service_port.is_some());
    }
}
