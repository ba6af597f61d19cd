//! Gives a route that several apps claim to one of them: the larger weight wins, then a label over
//! `APP.DOMAIN`, then the first id in alphabetical order. The order of the apps does not matter, so
//! all balancers decide alike.
//!
//! The apps of the winner's deployment group keep the route, too, if they have the same weight. They
//! must also have the same restrictions: otherwise, the best one with restrictions decides who shares the route.

use super::labels::DEPLOYMENT_GROUP;
use super::{AppRoutes, HttpRoute, PortRoutes};
use crate::App;
use ipnet::IpNet;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::fmt;

#[derive(PartialEq, Eq, Hash)]
enum Claim {
    /// Host and path.
    Http(String),
    Port(u16),
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Http(address) => f.write_str(address.strip_suffix('/').unwrap_or(address)),
            Self::Port(number) => write!(f, "service port {number}"),
        }
    }
}

/// The smallest rank wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank<'a> {
    weight: Reverse<i64>,
    is_default: bool,
    app: &'a str,
    port_index: usize,
}

fn http_claim(route: &HttpRoute) -> Claim {
    Claim::Http(format!("{}{}", route.host, route.path))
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
    fn objection(&self, own: &Claimant<'_>) -> Option<String> {
        let Claimant { rank: Rank { app, port_index, weight, .. }, group, .. } = self.best;
        let shares = |it: &Claimant<'_>| match it.rank.app == app {
            true => it.rank.port_index == port_index,
            false => group.is_some() && (it.group, it.rank.weight) == (group, weight),
        };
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
    let mut contests: HashMap<Claim, Contest> = HashMap::new();
    for (app, routes) in apps.iter().zip(routes.iter()) {
        for port in &routes.ports {
            let http = port.http.iter().map(|route| (http_claim(route), route.is_default));
            let service_port = port.service_port.map(|port| (Claim::Port(port.number), false));
            for (claim, is_default) in http.chain(service_port) {
                let claimant = claimant(app, port, is_default);
                let new = || Contest { best: claimant.clone(), restricted: Vec::new() };
                contests.entry(claim).or_insert_with(new).add(claimant);
            }
        }
    }
    for (app, AppRoutes { ports, warnings, .. }) in apps.iter().zip(routes) {
        for port in ports.iter_mut() {
            let own = claimant(app, port, false);
            let mut wins = |claim: Claim| {
                let objection = contests.get(&claim).and_then(|contest| contest.objection(&own));
                warnings
                    .extend(objection.as_ref().map(|other| format!("{claim} leads to {other}")));
                objection.is_none()
            };
            port.http.retain(|route| wins(http_claim(route)));
            port.service_port = port.service_port.filter(|port| wins(Claim::Port(port.number)));
        }
        ports.retain(|port| !port.http.is_empty() || port.service_port.is_some());
    }
}
