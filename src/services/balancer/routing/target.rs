use super::{Pool, Preference};
use crate::metrics::AppMetrics;
use arc_swap::ArcSwapOption;
use mesoform_endpoints::routes::{Balance, RouteOptions};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// One port of an app.
#[derive(Debug)]
pub(crate) struct Backend {
    pub app: Arc<str>,
    pub options: RouteOptions,
    pub pool: Arc<Pool>,
    pub metrics: Arc<AppMetrics>,
    /// A quick hash of the last credentials that have passed the slow one.
    pub accepted_login: ArcSwapOption<[u8; 32]>,
}

/// The backends behind a route: one, or those of a deployment group.
#[derive(Debug, Default)]
pub(super) struct Target {
    pub backends: Vec<Arc<Backend>>,
    turn: AtomicU64,
}

/// Where one request goes.
#[derive(Debug)]
pub(crate) struct Route {
    pub backend: Arc<Backend>,
    /// The pools of other apps in its group, for when no member of its own accepts the request.
    pub fallbacks: Vec<Arc<Pool>>,
}

impl Backend {
    pub fn admits(&self, client: IpAddr) -> bool {
        let allowed = self.options.allowed_networks.as_ref();
        allowed.is_none_or(|networks| networks.iter().any(|network| network.contains(&client)))
    }

    fn has_same_restrictions(&self, other: &Self) -> bool {
        let (own, other) = (&self.options, &other.options);
        own.allowed_networks == other.allowed_networks && own.login == other.login
    }
}

impl Target {
    /// Gives each instance of a group the same share. `has_session` says where the client must stay.
    pub fn route(&self, client: IpAddr, has_session: impl Fn(&Backend) -> bool) -> Option<Route> {
        let backend = match &self.backends[..] {
            [only] => return Some(Route { backend: only.clone(), fallbacks: Vec::new() }),
            all => all.iter().find(|it| has_session(it)).or_else(|| self.by_size(client))?,
        };
        let others = self.backends.iter().filter(|it| !Arc::ptr_eq(it, backend));
        let others = others.filter(|it| it.has_same_restrictions(backend));
        Some(Route {
            backend: backend.clone(),
            fallbacks: others.map(|it| it.pool.clone()).collect(),
        })
    }

    fn by_size(&self, client: IpAddr) -> Option<&Arc<Backend>> {
        let first = self.backends.first()?;
        let point = match first.options.balance {
            balance @ Balance::Source => Preference { balance, client, session: None }.hash_with(1),
            _ => self.turn.fetch_add(1, Ordering::Relaxed),
        };
        let sizes: Vec<u64> = self.backends.iter().map(|it| it.pool.size() as u64).collect();
        let Some(mut rest) = point.checked_rem(sizes.iter().sum()) else {
            return self.backends.iter().find(|it| it.options.hold.is_some()).or(Some(first));
        };
        let index =
            sizes.iter().position(|size| rest.checked_sub(*size).map(|it| rest = it).is_none());
        self.backends.get(index?)
    }
}
