//! The id of each service's app. Backups belong to the app that has the volume, so a renamed service with backups keeps its id.

use super::draft::Draft;
use super::{Context, Surroundings};
use crate::read::Project;
use mesoform_api::labels::{BACKUP, BACKUP_COMMAND};
use mesoform_api::volumes::HOLDER;
use std::collections::{BTreeMap, BTreeSet};

impl Context<'_> {
    pub fn app_id(&self, service: &str) -> String {
        self.kept_ids.get(service).cloned().unwrap_or_else(|| self.project.app_id(service))
    }

    /// Whether the files have a service for this app, in any profile.
    pub fn has_app(&self, id: &str) -> bool {
        names(self.project).any(|name| self.app_id(name) == id)
    }
}

fn names(project: &Project) -> impl Iterator<Item = &str> {
    project.services.keys().chain(&project.inactive).map(String::as_str).chain([HOLDER])
}

/// Those of earlier deployments, unless another service has that name again.
pub fn kept(project: &Project, surroundings: &Surroundings) -> BTreeMap<String, String> {
    let usual = BTreeSet::from_iter(names(project).map(|name| project.app_id(name)));
    let mut kept = surroundings.record().map(|it| it.services.clone()).unwrap_or_default();
    kept.retain(|service, id| !usual.contains(id) && names(project).any(|name| name == service));
    kept
}

/// Adds the services that want backups of the volumes of a former service.
pub fn inherit(
    drafts: &[Draft],
    kept: &mut BTreeMap<String, String>,
    superseded: &mut BTreeSet<String>,
) {
    for draft in drafts.iter().filter(|it| {
        [BACKUP.name, BACKUP_COMMAND.name].iter().any(|name| it.own_labels.contains_key(name))
    }) {
        let Surroundings { apps, volumes, removes_orphans, .. } = draft.context.surroundings;
        let is_mounted =
            |name: &String| draft.data.iter().any(|data| data.is_shared && data.volume == *name);
        let is_free =
            |app: &String| !draft.context.has_app(app) && kept.values().all(|id| id != app);
        let Some((former, _)) = volumes.iter().find(|(app, name)| is_mounted(name) && is_free(app))
        else {
            continue;
        };
        let may_replace =
            *removes_orphans || !apps.contains_key(former) && !apps.contains_key(&draft.id);
        if may_replace && volumes.iter().all(|(app, _)| *app != draft.id) {
            superseded.extend(apps.contains_key(&draft.id).then(|| draft.id.clone()));
            kept.insert(draft.name.to_owned(), former.clone());
        }
    }
}
