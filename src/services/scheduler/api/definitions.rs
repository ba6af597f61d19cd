//! Reads the bodies of `/mesoform/deploy` and `/mesoform/releases`.

use super::jobs::own::read_jobs;
use crate::core::{Definitions, State};
use crate::model::{
    AppDefinition, AppId, AppUpdate, Extent, GroupChange, GroupId, GroupUpdate, Pod, Problems,
    StoredApps,
};
use mesoform_api::releases::ReleaseRequest;
use serde_json::Value;
use std::collections::BTreeSet;

const MAX_PROJECT_BYTES: usize = 512 << 10;

/// Reads all but the secrets. Also returns the warnings.
pub fn read_release(
    body: ReleaseRequest,
    state: &State,
) -> Result<(Definitions, Vec<String>), Problems> {
    let first_job = body.apps.len();
    let (definitions, mut problems) = match read(&body.apps.into(), state.apps.clone()) {
        Ok((definitions, warnings)) => (definitions, Problems::default().with_warnings(warnings)),
        Err(problems) => (Definitions::default(), problems),
    };
    let jobs = read_jobs((first_job..).zip(body.jobs), &state.jobs, &mut problems);
    if body.project.as_ref().is_some_and(|it| {
        AppId::parse(&it.group).is_err()
            || !it.group.starts_with('/')
            || crate::records::encode(it).len() > MAX_PROJECT_BYTES
    }) {
        problems.add("/project", "needs the absolute id of a group, and at most 512 KiB");
    }
    let [remove_first, remove_last] =
        [("/removeFirst", body.remove_first), ("/removeLast", body.remove_last)].map(
            |(path, ids)| {
                ids.iter()
                    .filter_map(|id| {
                        AppId::parse(id).map_err(|cause| problems.add(path, cause)).ok()
                    })
                    .collect()
            },
        );
    let warnings = if problems.is_empty() { problems.take_warnings() } else { Vec::new() };
    problems.ok_if_empty((
        Definitions {
            risks: body.risks,
            jobs,
            remove_first,
            remove_last,
            project: body.project,
            ..definitions
        },
        warnings,
    ))
}

/// Reads an app, a pod, a group, or a list of them. Also returns the warnings.
pub fn read(body: &Value, stored: StoredApps) -> Result<(Definitions, Vec<String>), Problems> {
    let mut reader = Reader { stored, ..Reader::default() };
    let mut problems = Problems::default();
    match body.as_array() {
        None => problems = reader.add(body),
        Some(items) => {
            for (index, item) in items.iter().enumerate() {
                problems.add_at(&format!("({index})"), reader.add(item));
            }
        }
    }
    let warnings = if problems.is_empty() { problems.take_warnings() } else { Vec::new() };
    problems.ok_if_empty((reader.definitions, warnings))
}

fn read_app(item: &Value, stored: &StoredApps) -> Result<(AppDefinition, Vec<String>), Problems> {
    let (id, update) = AppUpdate::read_with_id(item, "/", Extent::Complete)?;
    update.apply_with(AppDefinition::with_defaults(id), stored)
}

#[derive(Default)]
struct Reader {
    stored: StoredApps,
    definitions: Definitions,
    /// Also the apps in groups.
    app_ids: BTreeSet<AppId>,
}

impl Reader {
    /// Returns the problems and warnings of the item.
    fn add(&mut self, item: &Value) -> Problems {
        let is_group = ["apps", "pods", "groups"].iter().any(|name| item.get(name).is_some());
        let added = if is_group { self.add_group(item) } else { self.add_app(item) };
        added.map_or_else(
            |problems| problems,
            |warnings| Problems::default().with_warnings(warnings),
        )
    }

    fn add_app(&mut self, item: &Value) -> Result<Vec<String>, Problems> {
        let (app, warnings) = if Pod::is_pod(item) {
            Pod::read_with(item, "/", &self.stored)?
        } else {
            read_app(item, &self.stored)?
        };
        self.register(&app.id)?;
        self.definitions.apps.push(app);
        Ok(warnings)
    }

    fn add_group(&mut self, item: &Value) -> Result<Vec<String>, Problems> {
        // Without an id, the group would replace the root group and remove all other apps.
        if item.get("id").is_none_or(Value::is_null) {
            return Err(Problems::single("/id", "is missing; a group needs an id"));
        }
        let GroupChange::Update(mut group) =
            GroupChange::read_with(item, &GroupId::root(), &self.stored)?
        else {
            return Err(Problems::single("/", "a group needs apps or groups"));
        };
        let mut others = self.definitions.groups.iter().map(|other| &other.id);
        let overlaps = |id: &&GroupId| id.contains_group(&group.id) || group.id.contains_group(id);
        if let Some(other) = others.find(overlaps) {
            let message = format!("overlaps with the group {other}; define both in one place");
            return Err(Problems::single("/id", message));
        }
        self.complete(&mut group)?;
        let warnings = std::mem::take(&mut group.warnings);
        self.definitions.groups.push(group);
        Ok(warnings)
    }

    /// Registers the apps of the group. Omitted dependencies get their default, as in apps.
    fn complete(&mut self, group: &mut GroupUpdate) -> Result<(), Problems> {
        group.dependencies.get_or_insert_default();
        group
            .apps
            .iter()
            .chain(&group.pods)
            .flatten()
            .try_for_each(|app| self.register(&app.id))?;
        group.groups.iter_mut().flatten().try_for_each(|child| self.complete(child))
    }

    fn register(&mut self, app: &AppId) -> Result<(), Problems> {
        match self.app_ids.insert(app.clone()) {
            true => Ok(()),
            false => Err(Problems::single("/id", format!("{app} is defined more than once"))),
        }
    }
}
