//! Keeps the records of Compose projects. The command line writes them, and an undo or a rollback restores them.

use super::{Core, Op, Output, State};
use crate::model::AppDefinition;
use crate::records::PROJECTS;
use mesoform_api::projects::Project;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

impl State {
    /// A project ends with its last app and its last volume.
    pub fn project(&self, group: &str) -> Option<&Arc<Project>> {
        let prefix = format!("{group}/");
        let first = [
            self.apps.iter_from(prefix.as_str()).next().map(|(id, _)| id),
            self.instances.iter_from(prefix.as_str()).next().map(|(id, _)| id),
            self.stopped.iter_from(prefix.as_str()).next().map(|(id, _)| id),
        ];
        self.projects
            .get(group)
            .filter(|_| first.iter().flatten().any(|id| id.as_str().starts_with(&prefix)))
    }

    /// A hash of the state from which a client translates the files of a project.
    pub fn project_revision(&self, group: &str) -> String {
        let mut hasher = DefaultHasher::new();
        self.project(group).map(|it| crate::records::encode(&**it)).hash(&mut hasher);
        for app in self.apps.values().filter(|app| app.id.is_within(group)) {
            (app.id.as_str(), app.version.millis()).hash(&mut hasher);
        }
        format!("{:016x}", hasher.finish())
    }

    /// The record `earlier`, with what the present one knows about the apps that stay as they are.
    pub(super) fn restored_project(
        &self,
        earlier: &Project,
        staying: &[Arc<AppDefinition>],
    ) -> Project {
        let mut restored = earlier.clone();
        // The next release must not bring back an image that has failed, or that a user has rejected.
        restored.images.values_mut().for_each(|image| image.is_pulled = false);
        let Some(present) = self.projects.get(earlier.group.as_str()) else { return restored };
        for app in staying {
            let services = present.services.iter().filter(|(_, id)| *id == app.id.as_str());
            restored.services.extend(services.map(|(name, id)| (name.clone(), id.clone())));
            for (name, image) in &present.images {
                if app.images().any(|it| it.ends_with(&image.digest)) {
                    restored.images.insert(name.clone(), image.clone());
                }
            }
            for (path, choice) in &present.paths {
                restored.paths.entry(path.clone()).or_insert_with(|| choice.clone());
            }
        }
        restored
    }
}

impl Core {
    /// Also deletes the records of projects that have ended.
    pub(super) fn store_project(&mut self, project: Project, output: &mut Output) {
        if self.state.projects.get(project.group.as_str()).is_some_and(|old| **old == project) {
            return;
        }
        let has_ended =
            |group: &&Arc<str>| ***group != *project.group && self.state.project(group).is_none();
        for group in Vec::from_iter(self.state.projects.keys().filter(has_ended).cloned()) {
            output.ops.push(Op::delete(format!("{PROJECTS}{group}")));
            self.state.projects.remove(&group);
        }
        output.put(format!("{PROJECTS}{}", project.group), &project);
        self.state.projects.insert(project.group.as_str().into(), Arc::new(project));
    }
}
