//! Gives a route that several apps claim to one of them: the larger weight wins, then a label over
//! `APP.DOMAIN`, then the first id in alphabetical order. The order of the apps does not matter, so
//! all balancers decide alike.

use super::{AppRoutes, HttpRoute, PortRoutes};
use crate::App;
use std::cmp::Reverse;
use std::collections::HashMap;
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

fn label_rank<'a>(app: &'a App, port: &PortRoutes) -> Rank<'a> {
    Rank {
        weight: Reverse(port.options.weight),
        is_default: false,
        app: &app.id,
        port_index: port.index,
    }
}

pub(super) fn resolve(apps: &[&App], routes: &mut [AppRoutes]) {
    let mut winners: HashMap<Claim, Rank> = HashMap::new();
    for (app, routes) in apps.iter().zip(routes.iter()) {
        for port in &routes.ports {
            let rank = label_rank(app, port);
            let http = port
                .http
                .iter()
                .map(|r| (http_claim(r), Rank { is_default: r.is_default, ..rank }));
            let service_port = port.service_port.map(|port| (Claim::Port(port.number), rank));
            for (claim, rank) in http.chain(service_port) {
                winners.entry(claim).and_modify(|best| *best = rank.min(*best)).or_insert(rank);
            }
        }
    }
    for (app, AppRoutes { ports, warnings, .. }) in apps.iter().zip(routes) {
        for port in ports.iter_mut() {
            let own = (&*app.id, port.index);
            let mut wins = |claim: Claim| match winners.get(&claim) {
                Some(Rank { app, port_index, .. }) if (*app, *port_index) != own => {
                    warnings.push(format!(
                        "{claim} leads to port {port_index} of {app}, which also claims it; change one of the two"
                    ));
                    false
                }
                _ => true,
            };
            port.http.retain(|route| wins(http_claim(route)));
            port.service_port = port.service_port.filter(|port| wins(Claim::Port(port.number)));
        }
        ports.retain(|port| !port.http.is_empty() || port.service_port.is_some());
    }
}
