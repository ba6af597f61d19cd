//! Displays the progress of apps and their instances.

use super::status::{readiness, short_name};
use crate::commands::session::{Session, print_event};
use crate::render::{self, count, one_line};
use mesoform_api::apps::NO_OFFER_YET;
use mesoform_api::apps::{AppStatus, InstanceState, InstanceStatus};
use mesoform_cluster::{RunEvent, RunObserver};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The last state that was seen of an app.
#[derive(Default)]
struct Seen {
    line: String,
    /// By id.
    instances: BTreeMap<String, InstanceStatus>,
}

/// Dropping it removes its lines from the terminal.
pub struct Progress {
    /// `None` for JSON.
    observer: Option<Arc<dyn RunObserver>>,
    apps: BTreeMap<String, Seen>,
}

impl Progress {
    pub fn start(session: &Session) -> Self {
        let observer = (!session.is_json()).then(|| render::observer(session.output));
        if let Some(observer) = &observer {
            observer.on_event(RunEvent::Phase { phase: "deploy", title: "Wait for the instances" });
        }
        Self { observer, apps: BTreeMap::new() }
    }

    pub fn has_begun(&self) -> bool {
        !self.apps.is_empty()
    }

    pub fn notice(&self, message: &str) {
        match &self.observer {
            Some(observer) => observer.on_event(RunEvent::Notice { message: message.to_owned() }),
            None => print_event("notice", json!({ "message": message })),
        }
    }

    /// Shows what has changed since the last call for this app.
    pub fn update(&mut self, id: &str, app: Option<&AppStatus>) {
        let before = self.apps.remove(id);
        let is_first = before.is_none();
        let mut before = before.unwrap_or_default();
        let line = app.map_or_else(|| "removed".to_owned(), app_line);
        if line != before.line {
            self.show_app(id, app, &line);
        }
        let mut instances = BTreeMap::new();
        for instance in app.iter().flat_map(|app| app.instances()) {
            let previous = before.instances.remove(&instance.id).map(|it| it.state);
            let is_steady =
                matches!(instance.state, InstanceState::Running | InstanceState::Healthy);
            if previous != Some(instance.state) && !(is_first && is_steady) {
                self.show_instance(id, instance, instance.state.as_str(), None);
            }
            instances.insert(instance.id.clone(), instance.clone());
        }
        let failure = app.and_then(|app| app.last_failure.as_ref());
        for instance in before.instances.into_values() {
            let message = failure.filter(|it| it.task_id == instance.id).map(|it| &*it.message);
            let state = match message {
                Some(_) => "failed",
                None if instance.outdated || instance.state == InstanceState::Stopping => "stopped",
                None => "ended",
            };
            self.show_instance(id, &instance, state, message);
        }
        self.apps.insert(id.to_owned(), Seen { line, instances });
    }

    fn show_app(&self, id: &str, app: Option<&AppStatus>, line: &str) {
        let Some(observer) = &self.observer else {
            let (ready, wanted) = app.map_or((0, 0), |app| (app.ready, app.wanted));
            let fields = json!({ "app": id, "ready": ready, "wanted": wanted, "message": line });
            return print_event("progress", fields);
        };
        observer.on_event(RunEvent::Host { host: one_line(id), text: line.to_owned() });
    }

    fn show_instance(
        &self,
        app: &str,
        instance: &InstanceStatus,
        state: &str,
        message: Option<&str>,
    ) {
        let InstanceStatus { id, host, ports, .. } = instance;
        let Some(observer) = &self.observer else {
            let fields = json!({
                "app": app, "id": id, "host": host, "ports": ports, "state": state, "message": message,
            });
            return print_event("instance", fields);
        };
        let message = message.map(|message| format!(": {message}")).unwrap_or_default();
        let text = format!("{state:<9} {app} on {host}{message}");
        observer.on_event(RunEvent::Host { host: short_name(id), text });
    }
}

fn app_line(app: &AppStatus) -> String {
    if app.wanted == 0 {
        return format!("{} left", count(app.instances().len(), "instance"));
    }
    // The first offers arrive within milliseconds.
    let waiting = app
        .waiting
        .as_ref()
        .filter(|reason| *reason != NO_OFFER_YET)
        .or(app.pending_check.as_ref());
    readiness(app) + &waiting.map(|reason| format!("; {reason}")).unwrap_or_default()
}
