//! Canaries: a deployment that waits for its user, while a few instances of the new version run
//! beside the stable ones.
//!
//! Until the promotion, the stable version serves, so it is repaired,
//! moved and autoscaled as usual. The promotion turns the deployment into an ordinary update, in
//! which the canary's instances count as new ones.

use crate::core::changes::{Draft, PlannedChange};
use crate::core::{CommandResult, Core, Now, Output, Refusal, State};
use crate::model::{Action, AppDefinition, AppId, Deployment, Instance};
use mesoform_api::labels;
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct Canary {
    pub deployment: Arc<Deployment>,
    pub percent: u8,
    pub stable: Arc<AppDefinition>,
    /// The app's current definition.
    pub candidate: Arc<AppDefinition>,
    /// The number of instances of `candidate`.
    pub wanted: usize,
}

impl Canary {
    pub fn has(&self, instance: &Instance) -> bool {
        instance.config_version == self.candidate.config_version()
    }
}

impl State {
    pub fn canary(&self, app: &AppId) -> Option<Canary> {
        let lock = self.locks(app).find(|lock| lock.deployment.progress.is_canary(app))?;
        let (percent, stable) =
            (lock.deployment.progress.canary_percent()?, self.definition_of(lock.original?)?);
        let (candidate, count) = (self.apps.get(app)?.clone(), self.wanted_instances(&stable));
        let room = candidate.replacement_strategy().max_capacity(count).saturating_sub(count);
        let wanted = (count * usize::from(percent)).div_ceil(100).min(room).max(1);
        Some(Canary { deployment: lock.deployment.clone(), percent, stable, candidate, wanted })
    }

    /// The definition that a replacement of `instance` gets.
    pub(in crate::core) fn successor_definition(
        &self,
        instance: &Instance,
    ) -> Option<Arc<AppDefinition>> {
        let canary = self.canary(&instance.app).filter(|canary| canary.has(instance));
        canary.map(|canary| canary.candidate).or_else(|| self.versions_of(&instance.app).serving())
    }

    /// The canary for whose promotion `app` waits: its own, or that of another app of its release.
    pub(super) fn awaited_canary(&self, app: &AppId) -> Option<Canary> {
        let deployment = self.locks(app).find(|lock| lock.waits_for_promotion())?.deployment;
        self.canary(
            &deployment.targets.iter().find(|it| deployment.progress.is_canary(&it.app))?.app,
        )
    }
}

impl Core {
    /// Makes `draft` a canary, or says why it cannot have one. If several apps change, the only one among `preferred`
    /// gets it.
    pub(super) fn plan_canary(
        &self,
        draft: &mut Draft,
        percent: u8,
        preferred: &BTreeSet<AppId>,
    ) -> Result<(), Refusal> {
        let refuse = |cause: String| Refusal::Canary(format!("{cause}; nothing was changed"));
        let is_chosen = |it: &&PlannedChange| {
            draft.apps.len() == 1 || it.action == Action::Restart && preferred.contains(&it.app)
        };
        let [PlannedChange { app, definition, action }] =
            Vec::from_iter(draft.apps.iter().filter(is_chosen))[..]
        else {
            return Err(refuse(match draft.apps.len() {
                0 => "a canary needs a new version, and the definitions change no app".to_owned(),
                count => format!(
                    "a canary is for one app, and the definitions change {count}; choose it with --canary-app"
                ),
            }));
        };
        if let Some(removed) = draft.apps.iter().find(|it| it.action == Action::Stop) {
            return Err(refuse(format!("a release with a canary cannot remove {}", removed.app)));
        }
        let is_unfinished =
            self.state.locks(app).any(|lock| lock.deployment.progress.canary_percent().is_none());
        let obstacle = match (self.definition_before(app), definition) {
            _ if is_unfinished => Some(
                "it has no stable version while its deployment runs; wait, or roll that back"
                    .into(),
            ),
            (Some(stable), Some(new)) if *action == Action::Restart => {
                self.canary_obstacle(&stable, new)
            }
            (None, _) => Some("it is new, so no other version could get the other requests".into()),
            _ => Some("the change replaces no instance".into()),
        };
        if let Some(obstacle) = obstacle {
            return Err(refuse(format!("{app} cannot have a canary: {obstacle}")));
        }
        draft.canary = Some((app.clone(), percent));
        Ok(())
    }

    fn canary_obstacle(&self, stable: &AppDefinition, new: &AppDefinition) -> Option<String> {
        let count = self.state.wanted_instances(stable);
        let of_version = |app: &AppDefinition| {
            let strategy = app.replacement_strategy();
            if app.is_resident() || app.has_data_volume() {
                Some("it has a volume, whose data two versions must not share or split")
            } else if app.runs_on_every_agent()
                || app.is_single_instance()
                || app.has_stable_index()
            {
                Some("its labels let an instance start only after its predecessor has ended")
            } else if strategy.maximum_over_capacity == 0.0 || strategy.max_capacity(count) <= count
            {
                Some("its upgradeStrategy allows no further instance; raise maximumOverCapacity")
            } else {
                (count == 0 || new.instances == 0).then_some("it has no instances")
            }
        };
        // The balancers apply the stable version's labels to the requests of both.
        let is_for_routes = |name: &&String| {
            ["HAPROXY_", "traefik."].iter().any(|start| name.starts_with(start))
                || labels::FOR_ROUTES.contains(&name.as_str())
        };
        let mut names = stable.labels.keys().chain(new.labels.keys()).filter(is_for_routes);
        let changed = names.find(|name| stable.labels.get(*name) != new.labels.get(*name));
        let of_routes = changed.map(|name| {
            format!(
                "the label {} changes the routes of both versions; deploy that change first",
                name.escape_debug()
            )
        });
        of_version(stable).or_else(|| of_version(new)).map(str::to_owned).or(of_routes)
    }

    /// Refuses a change after which a version that waits for a promotion would replace all instances unasked.
    pub(super) fn check_canaries(&self, draft: &Draft) -> Result<(), Refusal> {
        let changed = std::cell::LazyCell::new(|| draft.changed_apps());
        for PlannedChange { app, definition, .. } in
            draft.apps.iter().filter(|_| !draft.is_rollback)
        {
            let Some(canary) = self.state.awaited_canary(app) else { continue };
            let keeps_candidate = *app == canary.candidate.id
                && definition.as_ref().is_some_and(|new| canary.candidate.same_configuration(new));
            if keeps_candidate && !draft.is_canary(app)
                || !self.has_all_held(&changed, &canary.deployment)
            {
                return Err(Refusal::undecided_canary(&canary.candidate.id));
            }
        }
        Ok(())
    }

    pub(in crate::core) fn promote(
        &mut self,
        app: &AppId,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        self.existing_app(app)?;
        let canary = self.state.canary(app).ok_or_else(|| Refusal::no_canary(app))?;
        let mut deployment = Deployment::clone(&canary.deployment);
        deployment.progress.promote();
        deployment.targets.iter_mut().for_each(|target| target.since = Some(now.wall));
        self.start_deadlines(&deployment, now);
        let (id, version) = (deployment.id.clone(), deployment.version);
        self.update_deployment(deployment, output);
        Ok(CommandResult::Deploying { deployment: id, version, created: false })
    }
}

impl Refusal {
    pub fn no_canary(app: &AppId) -> Self {
        Self::Canary(format!(
            "{app} has no canary; `mesoform app deploy FILE --canary 10%` starts one"
        ))
    }

    pub(in crate::core) fn undecided_canary(app: &AppId) -> Self {
        Self::Canary(format!(
            "{app} has a canary; nothing was changed. First run `mesoform app promote {app}` or `mesoform app rollback {app}`"
        ))
    }
}
