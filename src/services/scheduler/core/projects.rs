//! Keeps the records of Compose projects. Only the command line gives them a meaning.

use super::{Core, Op, Output, State};
use crate::records::PROJECTS;
use mesoform_api::projects::Project;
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
