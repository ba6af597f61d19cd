//! Turns the changes in a request into new definitions of apps and groups.

use super::dependencies::{self, Cycle, Levels};
use super::image_risks::ImageRisks;
use super::{Change, Core, Now, Refusal, State};
use crate::model::{
    Action, AppDefinition, AppId, AppUpdate, Group, GroupId, Problems, Release, Timestamp,
    VersionInfo,
};
use mesoform_api::labels::{BACKUP, EVERY_AGENT};
use mesoform_api::releases::OnFailure;
use mesoform_api::risks::Risk;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

type Apps = BTreeMap<AppId, Arc<AppDefinition>>;
type Groups = BTreeMap<GroupId, Arc<Group>>;

/// The maximum number of apps in one change, which is about the number of service ports that can be
/// assigned.
const MAX_APPS: usize = 10_000;
/// The maximum size of all definitions in one change, in bytes: the scheduler keeps the definitions
/// in memory, and writes each to the key-value store twice: as the current app, and as a version in
/// the app's history.
const MAX_BYTES: usize = 16 << 20;

/// The planned change of one app.
#[derive(Debug, Clone)]
pub struct PlannedChange {
    pub app: AppId,
    /// `None`: the app is deleted.
    pub definition: Option<Arc<AppDefinition>>,
    pub action: Action,
}

/// The validated and complete changes of a request, from which a deployment is created.
#[derive(Debug, Default)]
pub struct Draft {
    /// Only the apps that change.
    pub apps: Vec<PlannedChange>,
    /// `None`: the group's record is deleted.
    pub groups: BTreeMap<GroupId, Option<Group>>,
    /// Whether the request changes a group. If so, the versions of the root group before and after
    /// the change are stored, so that clients can revert the group.
    pub changes_groups: bool,
    pub is_rollback: bool,
    /// The definitions are earlier versions.
    pub is_return: bool,
    /// The app that gets a canary, and its share of the requests.
    pub canary: Option<(AppId, u8)>,
    /// The other apps wait until the removed ones have ended.
    pub removes_first: bool,
    /// `None`: the request says nothing about jobs, so it takes those of the releases that it replaces.
    pub release: Option<Release>,
    /// Those that the definitions have by themselves. The admission adds the others.
    pub risks: Vec<Risk>,
    /// Set for a release through one of mesoform's own routes. It is stored, so that a rollback can undo it.
    pub on_failure: Option<OnFailure>,
    /// The versions of the releases that a rollback of a group undoes.
    pub undoes: Option<Vec<Timestamp>>,
}

impl PlannedChange {
    /// Replaces all instances of `app` with the same configuration.
    pub fn restart(app: &AppDefinition, version: Timestamp) -> Self {
        let version_info = VersionInfo { last_scaling_at: version, last_config_change_at: version };
        let definition = Some(Arc::new(AppDefinition { version, version_info, ..app.clone() }));
        Self { app: app.id.clone(), definition, action: Action::Restart }
    }

    /// A new version of `app` that keeps its instances.
    pub fn keep(app: &AppDefinition, version: Timestamp) -> Self {
        let version_info = VersionInfo { last_scaling_at: version, ..app.version_info };
        let definition = Some(Arc::new(AppDefinition { version, version_info, ..app.clone() }));
        Self { app: app.id.clone(), definition, action: Action::Scale }
    }
}

impl Draft {
    pub fn of_apps(apps: Vec<PlannedChange>) -> Self {
        Self { apps, ..Self::default() }
    }

    pub fn changed_apps(&self) -> BTreeSet<&AppId> {
        self.apps.iter().map(|planned| &planned.app).collect()
    }

    pub fn is_canary(&self, app: &AppId) -> bool {
        self.canary.as_ref().is_some_and(|(canary, _)| canary == app)
    }
}

impl Core {
    /// Checks `changes` and plans the new definitions.
    pub(super) fn plan(
        &self,
        changes: Vec<Change>,
        partial: bool,
        may_create: bool,
        now: Now,
    ) -> Result<Draft, Refusal> {
        let changed: BTreeSet<&AppId> = changes.iter().map(|c| &c.app).collect();
        if changed.len() < changes.len() {
            return Err(invalid("/", "an app is named more than once"));
        }
        let (mut definitions, mut problems) = (Vec::new(), Problems::default());
        let (is_list, is_return) =
            (changes.len() > 1, changes.iter().all(|it| it.update.version.is_some()));
        for (number, Change { app, update }) in changes.into_iter().enumerate() {
            // The fields that it leaves out would be those of the canary.
            if partial && update.version.is_none() && self.state.canary(&app).is_some() {
                return Err(Refusal::undecided_canary(&app));
            }
            let is_by_hand = update.scales_by_hand();
            match self.updated_definition(&app, update, partial, may_create) {
                Ok(definition) if is_by_hand => definitions.push((app, Some(definition))),
                Ok(definition) => {
                    definitions.push((app, Some(self.state.with_automatic_count(definition))))
                }
                Err(Refusal::Invalid(app_problems)) if is_list => {
                    problems.add_at(&format!("({number})"), app_problems);
                }
                Err(refusal) => return Err(refusal),
            }
        }
        let definitions = problems.ok_if_empty(definitions).map_err(Refusal::Invalid)?;
        let is_release = is_return && self.source.consent.is_own_route;
        let on_failure = is_release.then(|| self.state.default_on_failure());
        Ok(Draft { is_return, on_failure, ..self.draft(definitions, BTreeMap::new(), now)? })
    }

    /// Plans the change from the current apps and groups to the given ones; `None` deletes an app or
    /// a group. Service ports are assigned in the order of `definitions`.
    pub(super) fn draft(
        &self,
        definitions: Vec<(AppId, Option<AppDefinition>)>,
        groups: BTreeMap<GroupId, Option<Group>>,
        now: Now,
    ) -> Result<Draft, Refusal> {
        if definitions.len() > MAX_APPS {
            return Err(Refusal::TooMany { count: definitions.len(), max: MAX_APPS });
        }
        let version = self.next_version(now);
        let mut ports = self.ports.taken().clone();
        let defined = definitions.iter().filter_map(|(_, definition)| definition.as_ref());
        defined.flat_map(|app| app.service_ports()).for_each(|port| ports.insert(port));
        let (mut apps, mut risks, images) = (Vec::new(), Vec::new(), ImageRisks::new(&self.state));
        for (app, definition) in definitions {
            let Some(mut definition) = definition else {
                let exists = self.state.apps.contains_key(&app);
                apps.extend(exists.then_some(PlannedChange {
                    app,
                    definition: None,
                    action: Action::Stop,
                }));
                continue;
            };
            if !self.state.has_earlier_images(&definition) {
                let mut before = self.state.apps.get(&app).into_iter().flat_map(|it| it.images());
                let (is_plain, service) = (definition.is_plain(), self.state.service(&app));
                for image in definition.images_mut() {
                    let before = before.next();
                    // A Compose service of version 0.4 has only the tag, and its record has the digest.
                    if is_plain && before == Some(image) && service.image_for(image).is_some() {
                        continue;
                    }
                    risks.extend(images.of(&app, before, image));
                    self.state.pin(image)?;
                }
            }
            let current = self.state.apps.get(&app).filter(|it| it.same_configuration(&definition));
            if current.is_some_and(|it| {
                it.instances != definition.instances && it.instances.min(definition.instances) > 0
            }) {
                check_scalable(&definition)?;
            }
            if current.is_some_and(|it| it.instances <= 1)
                && self.state.share_own_volumes(&mut definition)
            {
                let has_label = definition.labels.contains_key(BACKUP.name);
                let shared = AppUpdate::default().apply_with(definition, &self.state.apps);
                // A dump needs an instance with a volume of its own.
                if has_label && shared.is_err() {
                    let message = format!(
                        "{app} can have only one instance, since its label {BACKUP} asks for a dump of its volume"
                    );
                    return Err(invalid("/instances", &message));
                }
                (definition, _) = shared.map_err(Refusal::Invalid)?;
            } else if current.is_some_and(|it| it.instances > 1 && definition.instances <= 1)
                && let Some(single) = self.state.before_sharing(&definition)
            {
                definition = AppDefinition { instances: definition.instances, ..single.clone() };
            }
            risks.extend(self.state.risk_of_second_writer(&definition));
            risks.extend(self.state.risk_of_other_postgres(&definition));
            self.check_kind(&definition)?;
            if let Some(current) = self.state.apps.get(&app) {
                let versions = self.state.versions.get(&app).into_iter();
                let versions = versions.flat_map(|all| all.values().map(|it| &**it));
                current.check_volume_change(&definition, versions).map_err(Refusal::Invalid)?;
            }
            // Release the app's ports only just before assigning its new ones, so that no app
            // earlier in `definitions` takes them.
            let current_ports = self.state.apps.get(&app).map(|app| app.service_ports());
            current_ports.into_iter().flatten().for_each(|port| ports.remove(port));
            self.assign_service_ports(&mut definition, &mut ports).map_err(Refusal::Invalid)?;
            apps.extend(self.plan_app_change(app, definition, version));
        }
        let draft = Draft { apps, groups, risks, ..Draft::default() };
        self.check_paths(&draft)?;
        check_size(&draft)?;
        Ok(draft)
    }

    /// The definition of `app` after `update`.
    fn updated_definition(
        &self,
        app: &AppId,
        update: AppUpdate,
        partial: bool,
        may_create: bool,
    ) -> Result<AppDefinition, Refusal> {
        let defaults = AppDefinition::with_defaults(app.clone());
        let Some(current) = self.state.apps.get(app) else {
            if !may_create {
                return Err(Refusal::NoSuchApp(app.clone()));
            }
            return update.apply_to(defaults).map_err(Refusal::Invalid);
        };
        if let Some(version) = update.version {
            return self.older_definition(app, version, &update);
        }
        if !current.is_app() {
            return super::pods::scaled(current, update, &self.state.apps);
        }
        let base = if partial { (**current).clone() } else { defaults };
        update.apply_with(base, &self.state.apps).map(|(app, _)| app).map_err(Refusal::Invalid)
    }

    /// The definition of an older version.
    fn older_definition(
        &self,
        app: &AppId,
        version: Timestamp,
        update: &AppUpdate,
    ) -> Result<AppDefinition, Refusal> {
        if !update.has_only_version() {
            return Err(invalid(
                "/version",
                "The 'version' field may only be combined with the 'id' field.",
            ));
        }
        let found = self.state.versions.get(app).and_then(|all| all.get(&version));
        let found = found.ok_or_else(|| Refusal::NoSuchVersion(app.clone(), version))?;
        Ok((**found).clone())
    }

    /// The change from the current app to `definition`; `None` if they are the same.
    fn plan_app_change(
        &self,
        app: AppId,
        definition: AppDefinition,
        version: Timestamp,
    ) -> Option<PlannedChange> {
        let new_version = VersionInfo { last_scaling_at: version, last_config_change_at: version };
        let (action, version_info) = match self.state.apps.get(&app) {
            None => (Action::Start, new_version),
            Some(current) if !current.same_configuration(&definition) => {
                (Action::Restart, new_version)
            }
            Some(current)
                if current.instances != definition.instances
                    || current.labels != definition.labels =>
            {
                (Action::Scale, VersionInfo { last_scaling_at: version, ..current.version_info })
            }
            Some(_) => return None,
        };
        let definition = Some(Arc::new(AppDefinition { version, version_info, ..definition }));
        Some(PlannedChange { app, definition, action })
    }

    /// An app and a group cannot have the same path. Only the apps and groups that the draft
    /// changes are checked: an earlier version of mesoform ignores the records of groups, and may
    /// have created an app with the path of a group.
    fn check_paths(&self, draft: &Draft) -> Result<(), Refusal> {
        let (new, deleted): (Vec<_>, Vec<_>) =
            draft.apps.iter().partition(|p| p.definition.is_some());
        let new: BTreeSet<&str> = new.iter().map(|p| p.app.as_str()).collect();
        let deleted: BTreeSet<&str> = deleted.iter().map(|p| p.app.as_str()).collect();
        let is_kept = |id: &str| !deleted.contains(id) && !new.contains(id);
        let is_app = |id: &str| {
            new.contains(id) || !deleted.contains(id) && self.state.apps.contains_key(id)
        };
        // Whether this group, or one that contains it, has the path of an app.
        let is_below_app = |start: GroupId| {
            std::iter::successors(Some(start), GroupId::parent).any(|group| is_app(group.as_str()))
        };
        // Whether a group that is not deleted has the path of this app.
        let is_group = |id: &AppId| {
            let id = GroupId::with_path_of(id);
            self.state.apps_in(&id).any(|app| is_kept(app.id.as_str()))
                || self.state.groups_in(&id).any(|group| !draft.groups.contains_key(&group.id))
        };
        let mut apps = draft.apps.iter().filter(|planned| planned.definition.is_some());
        let mut groups = draft.groups.iter().filter(|(_, group)| group.is_some());
        if apps.any(|planned| {
            is_below_app(GroupId::parent_of_app(&planned.app)) || is_group(&planned.app)
        }) || groups.any(|(id, _)| is_below_app(id.clone()))
        {
            return Err(invalid("/", "Groups and Applications may not have the same identifier."));
        }
        Ok(())
    }

    /// The deployment step in which each app of `draft` changes, starting at 1; 0 for deletions that nothing waits for.
    pub(super) fn step_numbers(&self, draft: &Draft) -> Result<Vec<u32>, Refusal> {
        let mut levels = self.levels_after(draft)?;
        // In an undo, no app keeps its failed version while it waits for another one.
        if draft.is_rollback && draft.on_failure == Some(OnFailure::Undo) {
            levels.clear();
        }
        // If a command or a canary fails, only the apps that it depends on have been updated.
        let with_command = draft.apps.iter().filter(|it| {
            it.action == Action::Restart
                && (draft.is_canary(&it.app) || self.needs_command(draft, it))
        });
        let with_command = Vec::from_iter(with_command.flat_map(|it| &it.definition));
        if let Some(last) = with_command.iter().filter_map(|app| levels.get(&app.id).copied()).max()
        {
            let (needed, _) = StateAfter::new(&self.state, draft).reachable_from(with_command);
            for PlannedChange { app, .. } in
                draft.apps.iter().filter(|it| !needed.contains_key(&it.app))
            {
                *levels.entry(app.clone()).or_insert(1) += last - 1;
            }
        }
        let level = |planned: &PlannedChange| match planned.definition {
            Some(_) => levels.get(&planned.app).copied().unwrap_or(1),
            None => 0,
        };
        let all: BTreeSet<u32> = draft.apps.iter().map(level).filter(|l| *l > 0).collect();
        // Number the steps consecutively, since unchanged apps leave gaps in the dependency levels.
        let order = |planned: &PlannedChange| match level(planned) {
            0 => u32::from(draft.removes_first),
            level => u32::from(draft.removes_first) + all.range(..=level).count() as u32,
        };
        Ok(draft.apps.iter().map(order).collect())
    }

    /// The dependency level of each app in `draft` after the change (see [`Levels`]). Unrelated
    /// apps are ignored.
    fn levels_after(&self, draft: &Draft) -> Result<Levels, Refusal> {
        let after = StateAfter::new(&self.state, draft);
        let (apps, groups) = after.reachable();
        dependencies::levels(&apps, &groups).map_err(|Cycle(members)| {
            let mut names: Vec<&str> = members.iter().map(AppId::as_str).collect();
            names.extend(members.first().map(AppId::as_str));
            let names = names.join(" -> ");
            invalid("/", &format!("Dependency graph has cyclic dependencies: {names}"))
        })
    }

    /// An app must not replace a pod, nor a pod an app.
    fn check_kind(&self, definition: &AppDefinition) -> Result<(), Refusal> {
        let id = &definition.id;
        let kind = match self.state.apps.get(id) {
            Some(current) if current.is_app() && !definition.is_app() => "an app",
            Some(current) if !current.is_app() && definition.is_app() => "a pod",
            _ => return Ok(()),
        };
        Err(invalid("/id", &format!("{id} is {kind}; remove it first, or choose another id")))
    }
}

/// Apps and groups as they are after a draft is applied.
struct StateAfter<'a> {
    state: &'a State,
    draft: &'a Draft,
    /// The apps of the draft by id; `None`: deleted.
    changed: BTreeMap<&'a str, Option<&'a Arc<AppDefinition>>>,
}

impl<'a> StateAfter<'a> {
    fn new(state: &'a State, draft: &'a Draft) -> Self {
        let changed = draft.apps.iter().map(|p| (p.app.as_str(), p.definition.as_ref())).collect();
        Self { state, draft, changed }
    }

    fn app(&self, id: &AppId) -> Option<&'a Arc<AppDefinition>> {
        self.changed.get(id.as_str()).copied().unwrap_or_else(|| self.state.apps.get(id))
    }

    fn apps_in(&self, id: &GroupId) -> Vec<&'a Arc<AppDefinition>> {
        let is_kept = |app: &&Arc<AppDefinition>| !self.changed.contains_key(app.id.as_str());
        let prefix = id.prefix();
        let changed =
            self.changed.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
        let changed = changed.take_while(|(id, _)| id.starts_with(&prefix));
        let changed = changed.filter_map(|(_, definition)| *definition);
        self.state.apps_in(id).filter(is_kept).chain(changed).collect()
    }

    fn group(&self, id: &GroupId) -> Option<Arc<Group>> {
        match self.draft.groups.get(id) {
            Some(changed) => changed.clone().map(Arc::new),
            None => self.state.groups.get(id).cloned(),
        }
    }

    /// Returns the apps that change or are in a group that changes, all apps that they depend on,
    /// and the groups that have dependencies and contain any of these apps. That is enough to find
    /// new dependency cycles, since each new cycle contains an app that changes or is in a group
    /// that changes.
    fn reachable(&self) -> (Apps, Groups) {
        let mut pending: Vec<&Arc<AppDefinition>> =
            self.changed.values().flatten().copied().collect();
        let dependent = |group: &&Group| !group.dependencies.is_empty();
        for group in self.draft.groups.values().flatten().filter(dependent) {
            pending.extend(self.apps_in(&group.id));
        }
        self.reachable_from(pending)
    }

    fn reachable_from(&self, mut pending: Vec<&'a Arc<AppDefinition>>) -> (Apps, Groups) {
        let (mut apps, mut groups) = (Apps::new(), Groups::new());
        let mut visited = BTreeSet::new();
        while let Some(app) = pending.pop() {
            if apps.insert(app.id.clone(), app.clone()).is_some() {
                continue;
            }
            let mut dependencies = app.dependencies.clone();
            let group = GroupId::parent_of_app(&app.id);
            for id in std::iter::successors(Some(group), GroupId::parent) {
                if let Some(group) = self.group(&id).filter(|g| !g.dependencies.is_empty()) {
                    dependencies.extend(group.dependencies.iter().cloned());
                    groups.insert(id, group);
                }
            }
            for dependency in dependencies {
                if !visited.insert(dependency.clone()) {
                    continue;
                }
                match self.app(&dependency) {
                    Some(app) => pending.push(app),
                    None => pending.extend(self.apps_in(&GroupId::with_path_of(&dependency))),
                }
            }
        }
        (apps, groups)
    }
}

/// Refuses to change a number of instances that has no effect.
pub(super) fn check_scalable(app: &AppDefinition) -> Result<(), Refusal> {
    let message = format!(
        "{} has the label {EVERY_AGENT}, so it can only be suspended (0) or resumed; its constraints select the agents",
        app.id
    );
    if app.runs_on_every_agent() { Err(invalid("/instances", &message)) } else { Ok(()) }
}

fn check_size(draft: &Draft) -> Result<(), Refusal> {
    let definitions = draft.apps.iter().filter_map(|planned| planned.definition.as_ref());
    let bytes: usize = definitions.map(|app| app.size()).sum();
    if bytes > MAX_BYTES {
        let message = format!(
            "the change has {bytes} bytes of definitions; {MAX_BYTES} bytes fit into one change; split the request"
        );
        return Err(invalid("/", &message));
    }
    Ok(())
}

pub(super) fn invalid(path: &str, message: &str) -> Refusal {
    Refusal::Invalid(Problems::single(path, message))
}
