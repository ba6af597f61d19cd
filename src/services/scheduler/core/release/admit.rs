//! The admission. The change of each route passes it before anything is stored, and a dry run ends after it.
//!
//! To add a check or a risk, call it in [`Core::admit`].

use crate::core::changes::{Draft, PlannedChange, invalid};
use crate::core::{Core, Now, Refusal};
use crate::model::{
    Action, AppDefinition, AppId, Deployment, GroupId, OriginalApp, OriginalGroup, PendingCommand,
    Progress, Release, Target, Timestamp,
};
use crate::records;
use mesoform_api::labels::PRE_DEPLOY_VOLUMES;
use mesoform_api::risks::Risk;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum size of all definitions in a deployment's record, in bytes. If the previous
/// definitions are larger, the record refers to their versions in the apps' histories instead.
const MAX_INLINE_BYTES: usize = 256 * 1024;
/// The maximum size of a deployment's record, in bytes. The key-value store accepts 1.5 MiB, and
/// the record grows when it is embedded as a JSON string in the transaction journal.
const MAX_RECORD_BYTES: usize = 1 << 20;
/// Deployments with at most this many apps always fit into a record, so their size is not checked.
const MAX_UNCHECKED_APPS: usize = 1000;

/// A change that can be made.
pub(in crate::core) struct Plan {
    pub deployment: Deployment,
    /// The running deployments that lock some of its apps.
    pub conflicting: BTreeSet<String>,
    pub risks: Vec<Risk>,
    pub warnings: Vec<String>,
}

impl Core {
    pub(in crate::core) fn admit(&mut self, draft: &Draft, now: Now) -> Result<Plan, Refusal> {
        self.check_canaries(draft)?;
        let mut plan = Plan {
            deployment: self.deployment(draft, now)?,
            conflicting: self.conflicting_deployments(&draft.apps),
            risks: draft.risks.clone(),
            warnings: Vec::new(),
        };
        plan.risks.extend(self.migration_risks(&plan.deployment));
        if draft.is_return && self.source.consent.is_own_route {
            self.state.plan_return(draft, &mut plan);
        }
        self.plan_routes(draft, &mut plan.risks, &mut plan.warnings);
        self.prepare_undo(draft, &mut plan.deployment);
        self.inherit_undo(draft, &mut plan);
        self.inherit_last_step(draft, &mut plan);
        self.note_new_secrets(draft, &mut plan.deployment.release);
        let Deployment { targets, inherited, release, .. } = &plan.deployment;
        if (targets.len() > MAX_UNCHECKED_APPS || !inherited.is_empty() || !release.is_empty())
            && !targets.is_empty()
        {
            check_size(&plan.deployment)?;
        }
        Ok(plan)
    }

    fn note_new_secrets(&self, draft: &Draft, release: &mut Release) {
        let restarted =
            draft.apps.iter().filter(|it| it.action == Action::Restart && !draft.is_rollback);
        for PlannedChange { app, .. } in restarted {
            let old = self.state.instances_of(app).flat_map(|it| self.state.old_secrets(it));
            for record in old.filter_map(|name| self.state.secrets.get(name.as_str())) {
                release.secrets.insert(record.name.clone(), record.changed_at.unwrap_or_default());
                release.apps.insert(app.clone());
            }
        }
    }

    /// Builds the deployment for `draft`.
    fn deployment(&mut self, draft: &Draft, now: Now) -> Result<Deployment, Refusal> {
        let step_numbers = self.step_numbers(draft)?;
        let version = draft.apps.iter().find_map(|p| p.definition.as_ref().map(|d| d.version));
        let version = version.unwrap_or_else(|| self.next_version(now));
        let current = |planned: &PlannedChange| self.definition_before(&planned.app);
        let bytes: usize = draft.apps.iter().filter_map(current).map(|app| app.size()).sum();
        let original = |planned: &PlannedChange| {
            let (app, before) = (planned.app.clone(), current(planned));
            match before {
                Some(before) if bytes > MAX_INLINE_BYTES => {
                    OriginalApp { app, definition: None, version: Some(before.version) }
                }
                definition => OriginalApp { app, definition, version: None },
            }
        };
        let group = |id: &GroupId| OriginalGroup {
            id: id.clone(),
            group: self.state.groups.get(id).map(|group| (**group).clone()),
        };
        let targets = draft.apps.iter().zip(&step_numbers);
        let target = |(planned, order): (&PlannedChange, &u32)| Target {
            app: planned.app.clone(),
            action: planned.action,
            is_pod: planned
                .definition
                .clone()
                .or_else(|| current(planned))
                .is_some_and(|it| !it.is_app()),
            step_number: *order,
            since: None,
        };
        // Step 1 starts immediately, as do the deletions in step 0.
        let first_step = u32::from(step_numbers.iter().any(|order| *order > 0));
        let commands = self.plan_commands(draft, &step_numbers, version)?;
        let mut progress = Progress::new(first_step, draft.is_rollback, commands);
        if let Some((app, percent)) = &draft.canary {
            let step = targets.clone().find(|(it, _)| it.app == *app && draft.apps.len() > 1);
            progress.begin_canary(*percent, step.map(|(_, step)| (app.clone(), *step)));
        }
        let mut deployment = Deployment {
            targets: targets.map(target).collect(),
            originals: draft.apps.iter().map(original).collect(),
            groups: draft.groups.keys().map(group).collect(),
            progress,
            release: draft.release.clone().unwrap_or_default(),
            inherited: Vec::new(),
            id: self.random.uuid().to_string(),
            version,
        };
        if deployment.may_have_deadline() {
            self.inherit_rollback(&mut deployment, draft);
        }

        Ok(deployment)
    }

    /// The definition that stays in charge until a change of the app takes effect. If an earlier change has not
    /// taken effect yet, that is not its current one.
    pub(in crate::core) fn definition_before(&self, app: &AppId) -> Option<Arc<AppDefinition>> {
        let effective = self.state.versions_of(app).in_charge();
        // A first version whose command has not succeeded must not run while its correction waits.
        if effective.is_none()
            && self
                .state
                .locks(app)
                .any(|lock| lock.waits_for_command() || lock.waits_for_promotion())
        {
            return None;
        }
        effective.filter(|it| self.is_in_history(it)).or_else(|| self.state.apps.get(app).cloned())
    }

    /// The ids of the current deployments that change any of these apps.
    pub(in crate::core) fn conflicting_deployments<'a>(
        &self,
        planned: impl IntoIterator<Item = &'a PlannedChange>,
    ) -> BTreeSet<String> {
        let locks = planned.into_iter().flat_map(|p| self.state.locks(&p.app));
        locks.map(|lock| lock.deployment.id.clone()).collect()
    }

    /// The commands of the apps that get a configuration which they have not had. `steps` has one for each app.
    fn plan_commands(
        &self,
        draft: &Draft,
        steps: &[u32],
        version: Timestamp,
    ) -> Result<Vec<PendingCommand>, Refusal> {
        let (mut commands, changed) = (Vec::new(), draft.changed_apps());
        for (planned @ PlannedChange { app, definition, .. }, step) in draft.apps.iter().zip(steps)
        {
            let Some(new) = definition.as_ref().filter(|_| !draft.is_rollback) else { continue };
            // Any change but a correction would release a version whose command has not succeeded, or that of another app.
            let is_correction =
                self.state.apps.get(app).is_some_and(|it| !it.same_configuration(new));
            let is_replaced = |old: &Deployment| match draft.release {
                // A release runs the commands again that it takes over.
                Some(_) => {
                    self.has_all_held(&changed, old)
                        && (is_correction
                            || !self.state.has_pending_command(app)
                            || self.needs_command(draft, planned))
                }
                None => is_correction && old.targets.len() == 1,
            };
            if self
                .state
                .locks(app)
                .any(|lock| lock.waits_for_command() && !is_replaced(lock.deployment))
            {
                return Err(Refusal::waits_for_command(app));
            }
            if self.needs_command(draft, planned) {
                self.check_migrated_volumes(new)?;
                commands.push(PendingCommand::new(app, *step, version, commands.len()));
            }
        }
        Ok(commands)
    }

    pub(in crate::core) fn needs_command(
        &self,
        draft: &Draft,
        PlannedChange { app, definition, action }: &PlannedChange,
    ) -> bool {
        let Some(new) = definition.as_ref().filter(|it| it.pre_deploy_command().is_some()) else {
            return false;
        };
        let has_run = !self.state.has_pending_command(app)
            && self.state.apps.get(app).is_some_and(|it| it.same_configuration(new));
        !(has_run || draft.is_rollback || draft.is_return || *action == Action::Scale)
            && self.definition_before(app).is_none_or(|old| !old.same_configuration(new))
    }

    /// The migration can only get the volumes of one instance, as they are before the release.
    fn check_migrated_volumes(&self, new: &AppDefinition) -> Result<(), Refusal> {
        if !new.migrates_volumes() || !new.is_resident() {
            return Ok(());
        }
        let copies = self.state.with_reservation_of(&new.id).filter(|it| it.has_usable_volumes());
        let cause = if new.instances == 0 {
            "it is suspended; deploy it with one instance"
        } else if copies.count() > 1 {
            "several instances have volumes; wipe those that it does not need"
        } else if self.definition_before(&new.id).is_some_and(|old| !old.has_same_volumes(new)) {
            "this release changes its volumes; deploy that first, without the migration"
        } else {
            return Ok(());
        };
        Err(Refusal::Conflict(format!(
            "{} cannot migrate with {PRE_DEPLOY_VOLUMES}, since {cause}",
            new.id
        )))
    }

    /// Whether `changed` has all apps that `deployment` holds at their old versions. Its end would release the others.
    pub(super) fn has_all_held(&self, changed: &BTreeSet<&AppId>, deployment: &Deployment) -> bool {
        let mut others = deployment.targets.iter().filter(|it| !changed.contains(&it.app));
        !others.any(|it| self.state.locks(&it.app).any(|lock| lock.is_held()))
    }
}

pub(super) fn check_size(deployment: &Deployment) -> Result<(), Refusal> {
    if records::encode(deployment).len() <= MAX_RECORD_BYTES {
        return Ok(());
    }
    let parts = if deployment.release.jobs.is_empty() { "apps" } else { "apps and jobs" };
    Err(invalid("/", &format!("the change has too many {parts}; split it")))
}
