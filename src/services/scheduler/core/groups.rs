//! Changes a group with all its apps and subgroups.

use super::changes::{Draft, invalid};
use super::{CommandResult, Core, Event, GroupOptions, Now, Output, Refusal};
use crate::model::{AppDefinition, AppId, Group, GroupChange, GroupId, GroupUpdate, Timestamp};
use std::collections::BTreeMap;

/// The maximum number of instances of an app.
const MAX_INSTANCES: f64 = 1_000_000.0;

/// The new definitions of apps and groups; `None` deletes the app or group.
#[derive(Default)]
pub(super) struct Edits {
    pub apps: BTreeMap<AppId, Option<AppDefinition>>,
    groups: BTreeMap<GroupId, Option<Group>>,
    /// The numbers of instances override autoscaling.
    scales_by_hand: bool,
}

impl Core {
    pub(super) fn change_group(
        &mut self,
        change: GroupChange,
        options: GroupOptions,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let id = change.group().clone();
        if options.create {
            self.check_new(&id)?;
        }
        let version = self.next_version(now);
        let mut edits = Edits::default();
        let is_return = matches!(change, GroupChange::Version { .. });
        match change {
            GroupChange::Update(update) => {
                self.update_group(update, version, &mut edits);
                self.bump_version(&id, version, &mut edits);
            }
            GroupChange::Scale { group, factor } => self.scale_group(&group, factor, &mut edits)?,
            GroupChange::Version { group, version: old } => {
                self.revert_group(&group, old, &mut edits)?;
                self.bump_version(&id, version, &mut edits);
            }
        }
        let draft = Draft { is_return, ..self.group_draft(edits, now)? };
        if options.dry_run {
            return Ok(CommandResult::Plan(Box::new(self.admit(&draft, now)?.deployment)));
        }
        let (deployment, version) = self.deploy(draft, options.force, now, output)?;
        self.events.add(now, Event::Group { group: id, version });
        Ok(CommandResult::Deploying { deployment, version, created: options.create })
    }

    /// Deletes a group with all its apps and subgroups.
    pub(super) fn delete_group(
        &mut self,
        id: &GroupId,
        force: bool,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        if !self.state.has_group(id) {
            return Err(Refusal::NoSuchGroup(id.clone()));
        }
        let mut edits = Edits::default();
        self.delete_content(id, &mut edits);
        let draft = self.group_draft(edits, now)?;
        let (deployment, version) = self.deploy(draft, force, now, output)?;
        self.events.add(now, Event::Group { group: id.clone(), version });
        Ok(CommandResult::Deploying { deployment, version, created: false })
    }

    fn check_new(&self, id: &GroupId) -> Result<(), Refusal> {
        if self.state.has_group(id) {
            return Err(Refusal::GroupExists(id.clone()));
        }
        match AppId::parse(id.as_str()) {
            Ok(app) if self.state.apps.contains_key(&app) => Err(Refusal::AppAtPath(app)),
            _ => Ok(()),
        }
    }

    pub(super) fn group_draft(&self, edits: Edits, now: Now) -> Result<Draft, Refusal> {
        let complete =
            |app| if edits.scales_by_hand { app } else { self.state.with_automatic_count(app) };
        let apps = edits.apps.into_iter().map(|(id, app)| (id, app.map(complete)));
        let draft = self.draft(apps.collect(), edits.groups, now)?;
        let before = |id: &GroupId| self.state.groups.get(id).map(|group| &group.dependencies);
        let has_same_dependencies = |(id, group): (&GroupId, &Option<Group>)| {
            before(id) == group.as_ref().map(|group| &group.dependencies)
        };
        // A request that changes nothing creates no new version.
        let groups = if draft.apps.is_empty() && draft.groups.iter().all(has_same_dependencies) {
            BTreeMap::new()
        } else {
            draft.groups
        };
        Ok(Draft { groups, changes_groups: true, ..draft })
    }

    /// Plans to delete `group` and everything in it.
    fn delete_content(&self, group: &GroupId, edits: &mut Edits) {
        edits.apps.extend(self.state.apps_in(group).map(|app| (app.id.clone(), None)));
        edits.groups.extend(self.state.groups_in(group).map(|other| (other.id.clone(), None)));
    }

    pub(super) fn update_group(&self, update: GroupUpdate, version: Timestamp, edits: &mut Edits) {
        let GroupUpdate { id, apps, pods, groups, dependencies, .. } = update;
        let mut defined = Vec::new();
        for (list, are_apps) in [(apps, true), (pods, false)] {
            let Some(list) = list else { continue };
            let direct =
                self.state.apps_in(&id).filter(|app| GroupId::parent_of_app(&app.id) == id);
            let replaced = direct.filter(|app| app.is_app() == are_apps);
            edits.apps.extend(replaced.map(|app| (app.id.clone(), None)));
            defined.extend(list);
        }
        edits.apps.extend(defined.into_iter().map(|app| (app.id.clone(), Some(app))));
        if let Some(groups) = groups {
            for child in self.state.subgroups(&id) {
                if !groups.iter().any(|group| group.id == child) {
                    self.delete_content(&child, edits);
                }
            }
            groups.into_iter().for_each(|group| self.update_group(group, version, edits));
        }
        let before = self.state.groups.get(&id);
        let current = before.map(|group| group.dependencies.clone()).unwrap_or_default();
        let dependencies = dependencies.unwrap_or(current);
        // The root group always exists. It only needs a record for its dependencies.
        let is_needed = !id.is_root() || !dependencies.is_empty();
        if before.map_or(is_needed, |group| group.dependencies != dependencies) {
            edits.groups.insert(id.clone(), Some(Group { id, dependencies, version }));
        }
    }

    /// Gives the changed group a new version, since a change that only deletes members would keep
    /// the old version.
    pub(super) fn bump_version(&self, id: &GroupId, version: Timestamp, edits: &mut Edits) {
        if let Some(group) = self.state.groups.get(id).filter(|_| !edits.groups.contains_key(id)) {
            edits.groups.insert(id.clone(), Some(Group { version, ..(**group).clone() }));
        }
    }

    fn scale_group(&self, id: &GroupId, factor: f64, edits: &mut Edits) -> Result<(), Refusal> {
        if !self.state.has_group(id) {
            return Err(Refusal::NoSuchGroup(id.clone()));
        }
        edits.scales_by_hand = true;
        for app in self.state.apps_in(id) {
            let instances = (f64::from(app.instances) * factor).ceil();
            if instances > MAX_INSTANCES {
                let message = format!("{} would have {instances} instances", app.id);
                return Err(invalid("/scaleBy", &message));
            }
            let is_single = app.is_single_instance() || app.has_exclusive_volume();
            if is_single && instances > f64::from(app.instances.max(1)) {
                let message = format!("{} can have only one instance; scale the others", app.id);
                return Err(invalid("/scaleBy", &message));
            }
            let scaled = AppDefinition { instances: instances as u32, ..(**app).clone() };
            edits.apps.insert(app.id.clone(), Some(scaled));
        }
        Ok(())
    }

    fn revert_group(
        &self,
        id: &GroupId,
        version: Timestamp,
        edits: &mut Edits,
    ) -> Result<(), Refusal> {
        let old = self.state.group_version(id, version);
        let old = old.ok_or_else(|| Refusal::NoSuchGroupVersion(id.clone(), version))?;
        self.delete_content(id, edits);
        for (app, version) in old.apps.iter().filter(|(app, _)| id.contains_app(app)) {
            let definition = self.state.versions.get(app).and_then(|all| all.get(version));
            let definition =
                definition.ok_or_else(|| Refusal::NoSuchVersion(app.clone(), *version))?;
            edits.apps.insert(app.clone(), Some((**definition).clone()));
        }
        let groups = old.groups.iter().filter(|(group, _)| id.contains_group(group));
        edits.groups.extend(groups.map(|(id, group)| (id.clone(), Some(group.clone()))));
        Ok(())
    }
}
