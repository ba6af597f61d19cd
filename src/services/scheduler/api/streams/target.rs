//! The tasks that the parameters `app` or `task`, and `container` select.

use super::bad_request;
use crate::api::reply::ErrorResponse;
use crate::api::request::{ApiRequest, app_id};
use crate::core::State;
use crate::model::{AppId, GroupId, Instance, InstanceId, TaskId};
use mesoform_streams::agent::{IdPattern, TaskRef};
use std::sync::Arc;

/// Precedes the UUID in the id of an instance.
const BEFORE_UUID: &str = ".instance-";
/// The number of digits of the UUID in the short name of an instance, and the minimum that selects one.
const SHORT_NAME_LENGTH: usize = 8;
const MIN_SHORT_NAME_LENGTH: usize = 4;

/// A text such as `cafe` may have several meanings. A task is selected if any of them applies.
#[derive(Debug, Default)]
pub struct Target {
    /// As the client has sent it.
    text: String,
    app: Option<AppId>,
    /// A task of any framework.
    task: Option<String>,
    /// The start of an instance's UUID.
    short_name: Option<String>,
    /// Restricts the selection to this container of a pod.
    container: Option<String>,
    /// Whether `app` is the path of a group, whose apps are selected.
    is_group: bool,
}

impl Target {
    pub fn of(request: &ApiRequest, state: &State) -> Result<Self, ErrorResponse> {
        let target = match (request.param("app"), request.param("task")) {
            (Some(app), None) => Self::of_app(app, state)?,
            (None, Some(task)) => Self::of_task(task),
            _ => {
                return Err(bad_request(
                    "the request needs one of the parameters `app` and `task`",
                ));
            }
        };
        let Some(container) = request.param("container") else { return Ok(target) };
        target.check_container(container, state)?;
        Ok(Self { container: Some(container.to_owned()), ..target })
    }

    fn check_container(&self, name: &str, state: &State) -> Result<(), ErrorResponse> {
        let instances = self.instances(state);
        let app = instances.first().map(|instance| &instance.app).or(self.app.as_ref());
        let Some(app) = app.and_then(|app| state.apps.get(app)) else { return Ok(()) };
        let names = app.container_names();
        // Instances of an older version may have other containers.
        let older = instances.iter().flat_map(|instance| &instance.tasks).map(|task| &task.name);
        if names.iter().chain(older).any(|known| known == name) {
            return Ok(());
        }
        Err(ErrorResponse::not_found(match app.is_app() {
            true => format!("{} is an app; only pods have containers", app.id),
            false => format!("{} has no container '{name}'; it has {}", app.id, names.join(", ")),
        }))
    }

    /// If no such app exists, `text` may be the short name of an instance.
    pub fn of_app(text: &str, state: &State) -> Result<Self, ErrorResponse> {
        let app = app_id(&[text.trim_start_matches('/')])?;
        let short_name = as_short_name(text).filter(|_| !state.apps.contains_key(&app));
        Ok(Self {
            text: text.to_owned(),
            app: Some(app),
            task: None,
            short_name,
            container: None,
            is_group: false,
        })
    }

    pub fn of_task(text: &str) -> Self {
        // The id of an instance selects all its tasks, like its short name.
        let uuid = InstanceId::parse(text).and_then(|_| text.rsplit_once(BEFORE_UUID));
        let short_name = as_short_name(uuid.map_or(text, |(_, uuid)| uuid));
        Self {
            text: text.to_owned(),
            app: None,
            task: Some(text.to_owned()),
            short_name,
            container: None,
            is_group: false,
        }
    }

    /// Lets the path of a group select its apps.
    pub fn or_group(self, state: &State) -> Self {
        match self
            .app
            .as_ref()
            .is_some_and(|path| state.apps_in(&GroupId::with_path_of(path)).next().is_some())
        {
            true => Self { is_group: true, short_name: None, ..self },
            false => self,
        }
    }

    /// Whether instances that start later are selected, too.
    pub fn is_app(&self) -> bool {
        self.app.is_some() && self.short_name.is_none()
    }

    pub fn matches(&self, task_id: &str) -> bool {
        let is_selected_instance = |(id, app): (InstanceId, AppId)| {
            let has_name = |name: &String| id.as_str().contains(&format!("{BEFORE_UUID}{name}"));
            self.app
                .as_ref()
                .is_some_and(|own| *own == app || self.is_group && app.is_within(own.as_str()))
                || self.short_name.as_ref().is_some_and(has_name)
        };
        let is_in = |name: &String| TaskId::parse(task_id).is_some_and(|it| it.container == name);
        self.container.as_ref().is_none_or(is_in)
            && (self.task.as_deref() == Some(task_id)
                || InstanceId::of_task(task_id).is_some_and(is_selected_instance))
    }

    /// The ids of the selected tasks of `instance` that have not ended.
    pub fn live_tasks(&self, instance: &Instance) -> Vec<String> {
        let mut ids = instance.live_task_ids();
        ids.retain(|id| self.matches(id));
        ids
    }

    /// Like [`Self::matches`]. Another Marathon may have an app with the same id.
    pub fn matches_on_agent(&self, task: &TaskRef, state: &State) -> bool {
        self.task.as_ref() == Some(&task.task)
            || (state.framework_id.as_ref() == Some(&task.framework) && self.matches(&task.task))
    }

    /// Patterns that match at least the selected tasks.
    pub fn patterns(&self) -> Vec<IdPattern> {
        let separator = if self.is_group { "_" } else { BEFORE_UUID };
        let app = self.app.iter().map(|app| format!("{}{separator}", app.safe_path()));
        let short_name = self.short_name.iter().map(|name| format!("{BEFORE_UUID}{name}"));
        let task = self.task.iter().cloned().map(IdPattern::Equals);
        task.chain(app.map(IdPattern::StartsWith))
            .chain(short_name.map(IdPattern::Contains))
            .collect()
    }

    /// The selected instances that have not ended, oldest first.
    pub fn instances(&self, state: &State) -> Vec<Arc<Instance>> {
        let mut instances = match &self.app {
            Some(path) if self.is_group => state
                .apps_in(&GroupId::with_path_of(path))
                .flat_map(|app| state.instances_of(&app.id))
                .cloned()
                .collect(),
            Some(app) if self.is_app() => state.instances_of(app).cloned().collect(),
            _ => state.all_instances(),
        };
        instances.retain(|instance| self.is_app() || !self.live_tasks(instance).is_empty());
        instances.sort_by_key(|instance| instance.staged_at);
        instances
    }

    pub fn is_existing_app(&self, state: &State) -> bool {
        self.is_group || self.app.as_ref().is_some_and(|app| state.apps.contains_key(app))
    }

    /// The message for a target that selects nothing.
    pub fn not_found(&self) -> String {
        match &self.app {
            Some(app) if self.is_app() => format!("App '{app}' does not exist"),
            Some(_) => format!("there is no app or instance '{}'", self.text),
            None => format!("there is no instance '{}'", self.text),
        }
    }
}

fn as_short_name(text: &str) -> Option<String> {
    let is_start_of_uuid =
        text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'));
    (is_start_of_uuid && text.len() >= MIN_SHORT_NAME_LENGTH).then(|| text.to_owned())
}

/// The start of an instance's UUID, or the whole id of another framework's task.
pub fn short_name(task_id: &str) -> &str {
    let uuid = task_id.rsplit_once(BEFORE_UUID).map(|(_, uuid)| uuid);
    uuid.and_then(|uuid| uuid.get(..SHORT_NAME_LENGTH)).unwrap_or(task_id)
}

/// The short name, followed by the container if the task is one of a pod.
pub fn display_name(task_id: &str) -> String {
    let name = short_name(task_id);
    match TaskId::parse(task_id).filter(TaskId::is_of_pod) {
        Some(task) => format!("{name}/{}", task.container),
        None => name.to_owned(),
    }
}

/// For the run 0, the agent selects its latest task with this id.
pub fn task_of(task: String, state: &State) -> TaskRef {
    let framework = state.framework_id.clone().unwrap_or_default();
    TaskRef { framework, task, run: 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    const INSTANCE: &str = "shop_web.instance-3f2a1b9c-0000-4000-8000-000000000000";

    #[test]
    fn a_task_is_selected_by_app_id_or_short_name() {
        let task = format!("{INSTANCE}._app.1");
        let app = |text| Target::of_app(text, &State::default()).unwrap();
        let by_task = Target::of_task;
        for target in [app("/shop/web"), app("3f2a"), by_task(INSTANCE), by_task("3f2a1b9c")] {
            assert!(target.matches(&task), "{target:?}");
            assert!(target.patterns().iter().any(|pattern| pattern.matches(&task)), "{target:?}");
        }
        for target in [app("shop"), app("/3f2a"), app("3f2"), by_task("1b9c"), by_task("")] {
            assert!(!target.matches(&task), "{target:?}");
        }
        assert_eq!([short_name(&task), short_name("build-7")], ["3f2a1b9c", "build-7"]);
    }
}
