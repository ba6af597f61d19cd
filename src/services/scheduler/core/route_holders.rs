//! Remembers which app holds a route that several apps claim, so that a later claimant does not take it.
//!
//! Only the losers have a record. Without records, as after an upgrade, the first id wins, and then holds the route.
//!
//! An app holds a route until the release that drops it has ended, since an undo brings the route back. Meanwhile the
//! balancers give it to the other claimants.

use super::changes::Draft;
use super::{Core, Op, Output};
use crate::model::{AppDefinition, AppId, GroupId};
use crate::records;
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_endpoints::App;
use mesoform_endpoints::routes::{self, PrivacyRules};
use mesoform_settings::{DiscoverySettings, RouteSettings};
use mesoform_sharedmap::SharedMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub type LostRoutes = SharedMap<AppId, Arc<BTreeSet<String>>>;

/// The versions whose routes an app claims.
#[derive(Debug)]
struct Claiming {
    in_charge: Option<Arc<AppDefinition>>,
    /// It keeps the routes that the app holds, and gains none.
    after_undo: Option<Arc<AppDefinition>>,
}

impl Claiming {
    fn addresses(&self) -> [Option<*const AppDefinition>; 2] {
        [&self.in_charge, &self.after_undo].map(|it| it.as_ref().map(Arc::as_ptr))
    }
}

/// The routes that the apps ask for. Clones are cheap.
#[derive(Debug, Clone)]
pub(super) struct Claims {
    settings: RouteSettings,
    privacy: PrivacyRules,
    by_app: SharedMap<AppId, Arc<Claimant>>,
    by_route: SharedMap<Arc<str>, Arc<BTreeSet<AppId>>>,
}

#[derive(Debug)]
struct Claimant {
    versions: Claiming,
    /// Each with the first version that asks for it.
    routes: BTreeMap<String, Arc<AppDefinition>>,
}

/// The holders of a route before and after a change. A deployment group has several.
#[derive(Default)]
struct Holders {
    before: BTreeSet<AppId>,
    after: BTreeSet<AppId>,
}

impl Claims {
    fn claimants(&self, route: &str) -> impl Iterator<Item = &AppId> {
        self.by_route.get(route).into_iter().flat_map(|all| all.iter())
    }

    /// Returns the old and the new routes of the app, unless it has these versions already.
    fn set(&mut self, app: &AppId, versions: Claiming) -> Vec<String> {
        let known = self.by_app.get(app).map(|it| it.versions.addresses()).unwrap_or_default();
        if known == versions.addresses() {
            return Vec::new();
        }
        let mut routes = BTreeMap::new();
        for version in versions.in_charge.iter().chain(&versions.after_undo) {
            for route in routes::claims(&self.privacy.apply(version.published()), &self.settings) {
                routes.entry(route).or_insert_with(|| version.clone());
            }
        }
        let before = self.by_app.remove(app);
        let old = BTreeSet::from_iter(before.iter().flat_map(|it| it.routes.keys()).cloned());
        let new = BTreeSet::from_iter(routes.keys().cloned());
        for route in old.symmetric_difference(&new) {
            let mut all = self.by_route.remove(route.as_str()).unwrap_or_default();
            match new.contains(route) {
                true => Arc::make_mut(&mut all).insert(app.clone()),
                false => Arc::make_mut(&mut all).remove(app),
            };
            if !all.is_empty() {
                self.by_route.insert(route.as_str().into(), all);
            }
        }
        let both = old.union(&new).cloned().collect();
        if versions.in_charge.is_some() || versions.after_undo.is_some() {
            self.by_app.insert(app.clone(), Arc::new(Claimant { versions, routes }));
        }
        both
    }

    fn holders(&self, route: &str, lost: &LostRoutes) -> BTreeSet<AppId> {
        self.claimants(route)
            .filter(|app| lost.get(*app).is_none_or(|all| !all.contains(route)))
            .cloned()
            .collect()
    }

    /// The apps that get `route`, by the rules of the balancers.
    fn winners(&self, route: &str, holders: &BTreeSet<AppId>) -> BTreeSet<AppId> {
        let claimants = Vec::from_iter(self.claimants(route).filter_map(|app| {
            let Claimant { versions, routes } = &**self.by_app.get(app)?;
            let version = routes.get(route)?;
            let is_in_charge =
                versions.in_charge.as_ref().is_some_and(|it| Arc::ptr_eq(it, version));
            (is_in_charge || holders.contains(app)).then_some(version)
        }));
        if let [only] = claimants[..] {
            return [only.id.clone()].into();
        }
        let apps = Vec::from_iter(claimants.iter().map(|it| App {
            lost_routes: BTreeSet::from_iter((!holders.contains(&it.id)).then(|| route.to_owned())),
            ..self.privacy.apply(it.published())
        }));
        let assigned = claimants.iter().zip(routes::assign(&Vec::from_iter(&apps), &self.settings));
        assigned
            .filter(|(_, routes)| routes.claims().contains(route))
            .map(|(it, _)| it.id.clone())
            .collect()
    }

    /// Returns the holders of the routes that the changed apps claim, or have claimed.
    fn change<'a>(
        &mut self,
        changes: impl Iterator<Item = (&'a AppId, Claiming)>,
        lost: &LostRoutes,
    ) -> BTreeMap<String, Holders> {
        let earlier = self.clone();
        let touched =
            BTreeSet::from_iter(changes.flat_map(|(app, versions)| self.set(app, versions)));
        let decide = |route: String| {
            // A new leader knows no claims yet, but only the losers.
            let before = if earlier.by_app.is_empty() {
                self.holders(&route, lost)
            } else {
                earlier.holders(&route, lost)
            };
            let after = self.winners(&route, &before);
            (route, Holders { before, after })
        };
        touched.into_iter().map(decide).collect()
    }
}

impl Core {
    #[must_use]
    pub fn with_routes(mut self, discovery: &DiscoverySettings) -> Self {
        self.privacy = PrivacyRules::new(discovery, self.state.enforces_privacy);
        self.claims = discovery.routes.clone().map(|settings| Claims {
            settings,
            privacy: self.privacy.clone(),
            by_app: SharedMap::default(),
            by_route: SharedMap::default(),
        });
        self
    }

    /// Learns the claims of the stored apps, before a new leader's first input can add one.
    pub(super) fn load_route_holders(&mut self, output: &mut Output) {
        if self.claims.as_ref().is_some_and(|claims| claims.by_app.is_empty()) {
            let state = &self.state;
            let changed = state.deployments().values().flat_map(|it| &it.targets).map(|it| &it.app);
            let all = state.apps.keys().chain(state.lost_routes.keys()).chain(changed);
            let all = all.cloned().collect();
            self.update_route_holders(&all, output);
        }
    }

    pub(super) fn update_route_holders(&mut self, apps: &BTreeSet<AppId>, output: &mut Output) {
        let Self { claims: Some(claims), state, .. } = self else { return };
        let claiming = apps.iter().filter(|app| !app.is_job_run()).map(|app| {
            let versions = state.versions_of(app);
            (app, Claiming { in_charge: versions.in_charge(), after_undo: versions.after_undo() })
        });
        let decided = claims.change(claiming, &state.lost_routes);
        let affected = BTreeSet::from_iter(
            decided.keys().flat_map(|route| claims.claimants(route)).chain(apps),
        );
        for app in affected {
            let old = state.lost_routes.get(app).cloned().unwrap_or_default();
            let is_lost = |route: &&String| {
                decided.get(*route).map_or(old.contains(*route), |it| !it.after.contains(app))
            };
            let new = BTreeSet::from_iter(
                claims
                    .by_app
                    .get(app)
                    .into_iter()
                    .flat_map(|it| it.routes.keys())
                    .filter(is_lost)
                    .cloned(),
            );
            if new == *old {
                continue;
            }
            let key = format!("{}{app}", records::LOST_ROUTES);
            if new.is_empty() {
                output.ops.push(Op::Delete { key });
                state.lost_routes.remove(app);
            } else {
                output.put(key, &(app, &new));
                state.lost_routes.insert(app.clone(), Arc::new(new));
            }
            // A claimant without this record would count as a holder.
            output.atomic_ops = output.ops.len();
        }
    }

    /// The risk if an invalid label would take all routes from a running app.
    fn risk_of_hiding(&self, new: &AppDefinition) -> Option<Risk> {
        self.state.apps.get(&new.id).filter(|old| old.labels != new.labels)?;
        Some(Risk::new(
            RiskKind::ClosePorts,
            format!(
                "{} would get no requests: {}",
                new.id,
                self.privacy.hidden_because(&new.published())?
            ),
            "Correct it (in a Compose file, write each $ as $$)",
        ))
    }

    /// Describes the routes that `draft` removes, or moves from one app to another.
    pub(super) fn plan_routes(
        &self,
        draft: &Draft,
        risks: &mut Vec<Risk>,
        warnings: &mut Vec<String>,
    ) {
        let Some(mut claims) = self.claims.clone() else { return };
        let defined = draft.apps.iter().flat_map(|it| &it.definition);
        risks.extend(defined.filter_map(|new| self.risk_of_hiding(new)));
        let (changed, changes) = (
            draft.changed_apps(),
            draft.apps.iter().map(|it| {
                (&it.app, Claiming { in_charge: it.definition.clone(), after_undo: None })
            }),
        );
        for (route, Holders { before, after }) in claims.change(changes, &self.state.lost_routes) {
            let (name, Some(new)) = (routes::shown(&route), after.difference(&before).next())
            else {
                continue;
            };
            let is_elsewhere =
                |old: &&AppId| GroupId::parent_of_app(old) != GroupId::parent_of_app(new);
            if let Some(old) = before.difference(&after).find(|old| !changed.contains(old)) {
                risks.push(Risk::new(
                    RiskKind::TakeName,
                    format!("{new} would take {name} from {old}, and get all of its requests"),
                    format!("Give {new} another domain"),
                ));
            } else if let Some(old) = before.difference(&after).next() {
                warnings.push(format!("{name} goes from {old} to {new}, which then holds it"));
            } else if let Some(old) = before.iter().find(is_elsewhere) {
                warnings.push(format!(
                    "{new} gets a share of the requests for {name}, since it has the HAPROXY_DEPLOYMENT_GROUP of {old}"
                ));
            }
        }
    }
}
