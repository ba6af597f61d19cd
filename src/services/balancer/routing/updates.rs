use super::error_rate::ErrorRate;
use super::meter::Meter;
use super::{Backend, Member, Pool, Router};
use crate::metrics::AppMetrics;
use mesoform_api::monitoring::Problem;
use mesoform_endpoints::traffic::{Traffic, is_autoscaled};
use mesoform_endpoints::{App, AppEntry, Table, routes};
use mesoform_settings::RouteSettings;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

/// Applies the tables of endpoints. A change of instances touches only the pools of their app.
#[derive(Debug)]
pub(crate) struct Routing {
    settings: RouteSettings,
    apps: BTreeMap<Arc<str>, AppState>,
    /// Only for autoscaled apps.
    meters: BTreeMap<Arc<str>, (Meter, Arc<AppMetrics>)>,
    /// Members that have left their pools, and may have requests in flight.
    retired: Vec<Arc<Member>>,
    /// Pools whose index means another port in the new router. They serve until that is in use.
    replaced: Vec<Arc<Pool>>,
    /// The apps whose pools wait for the new router. The old one may lack the password that their new instances need.
    redefined: Vec<Arc<str>>,
}

#[derive(Debug, Default)]
struct AppState {
    entry: Arc<AppEntry>,
    /// By the index of each exposed port.
    pools: BTreeMap<usize, Arc<Pool>>,
    metrics: Arc<AppMetrics>,
    error_rate: ErrorRate,
    warnings: Vec<String>,
}

impl AppState {
    /// Returns the members that have left.
    fn update_pools(&self) -> impl Iterator<Item = Arc<Member>> {
        self.pools.iter().flat_map(|(index, pool)| pool.update(&self.entry, *index))
    }
}

impl Routing {
    pub fn new(settings: RouteSettings) -> Self {
        Self {
            settings,
            apps: BTreeMap::new(),
            meters: BTreeMap::new(),
            retired: Vec::new(),
            replaced: Vec::new(),
            redefined: Vec::new(),
        }
    }

    /// Updates the pools. Returns a new router if the routes may have changed; [`Self::finish`] must then follow.
    pub fn apply(&mut self, table: &Table) -> Option<Router> {
        let mut definitions_changed = self.apps.is_empty();
        let mut left = Vec::new();
        self.apps.retain(|id, app| {
            let exists = table.apps.contains_key(id);
            if !exists {
                definitions_changed = true;
                left.extend(app.pools.values().flat_map(|pool| empty(pool)));
            }
            exists
        });
        for (id, entry) in &table.apps {
            let app = self.apps.entry(id.clone()).or_default();
            if !Arc::ptr_eq(&app.entry, entry) {
                let is_redefined = app.entry.app != entry.app;
                definitions_changed |= is_redefined;
                if is_redefined && have_ports_moved(&app.entry, entry) {
                    self.replaced.extend(std::mem::take(&mut app.pools).into_values());
                }
                app.entry = entry.clone();
                if is_redefined {
                    self.redefined.push(id.clone());
                } else {
                    left.extend(app.update_pools());
                }
            }
        }
        let router = definitions_changed.then(|| self.build_router(table, &mut left));
        left.iter().for_each(|member| member.retire());
        self.retired.append(&mut left);
        router
    }

    /// Adds the members of ports that have lost their routes to `left`.
    fn build_router(&mut self, table: &Table, left: &mut Vec<Arc<Member>>) -> Router {
        let definitions: Vec<&App> = table.apps.values().map(|entry| &*entry.app).collect();
        let assigned = routes::assign(&definitions, &self.settings);
        let mut router = Router::default();
        let mut old_meters = std::mem::take(&mut self.meters);
        for ((id, app), routes) in self.apps.iter_mut().zip(assigned) {
            for warning in routes.warnings.iter().filter(|new| !app.warnings.contains(new)) {
                tracing::warn!("app {id}: {warning}");
            }
            app.warnings = routes.warnings;
            if is_autoscaled(&app.entry.app.labels) {
                let new = || (Meter::default(), app.metrics.clone());
                self.meters.insert(id.clone(), old_meters.remove(id).unwrap_or_else(new));
            }
            let mut old_pools = std::mem::take(&mut app.pools);
            for port in routes.ports {
                let pool = old_pools.remove(&port.index).unwrap_or_else(|| {
                    let pool = Pool::default();
                    pool.update(&app.entry, port.index);
                    Arc::new(pool)
                });
                app.pools.insert(port.index, pool.clone());
                let (options, metrics) = (port.options, app.metrics.clone());
                let backend = Backend {
                    app: id.clone(),
                    options,
                    pool,
                    metrics,
                    accepted_login: None.into(),
                };
                router.add(port.http, port.service_port, backend);
            }
            routes.hidden.into_iter().for_each(|route| router.hide(route, id));
            left.extend(old_pools.values().flat_map(|pool| empty(pool)));
        }
        router
    }

    /// Updates the other pools, once the router from [`Self::apply`] is in use.
    pub fn finish(&mut self) {
        let redefined = self.redefined.drain(..).filter_map(|id| self.apps.get(&id));
        let replaced = self.replaced.drain(..).flat_map(|pool| empty(&pool));
        for member in redefined.flat_map(AppState::update_pools).chain(replaced) {
            member.retire();
            self.retired.push(member);
        }
    }

    /// The tasks that get no new requests, but still have some in flight.
    pub fn busy_tasks(&mut self) -> BTreeSet<Arc<str>> {
        self.retired.retain(|member| member.leases() > 0);
        self.retired.iter().map(|member| member.task_id.clone()).collect()
    }

    pub fn read_meters(&mut self, now: Instant) {
        self.meters.values_mut().for_each(|(meter, metrics)| meter.read(metrics, now));
        self.apps.values_mut().for_each(|app| app.error_rate.read(&app.metrics, now));
    }

    pub fn failing_apps(&self) -> impl Iterator<Item = Problem> {
        self.apps.iter().filter_map(|(id, app)| app.error_rate.warning(id))
    }

    pub fn traffic(&self) -> Traffic {
        let all = self.meters.iter();
        all.filter_map(|(id, (meter, metrics))| Some((id.clone(), meter.traffic(metrics)?)))
            .collect()
    }

    pub fn is_draining(&self) -> bool {
        !self.retired.is_empty()
    }
}

fn have_ports_moved(old: &AppEntry, new: &AppEntry) -> bool {
    let mut instances = old.instances.iter();
    instances.any(|(id, old)| new.instances.get(id).is_some_and(|new| new.ports != old.ports))
}

/// Removes all members, and returns them.
fn empty(pool: &Pool) -> Vec<Arc<Member>> {
    pool.update(&AppEntry::default(), 0)
}
