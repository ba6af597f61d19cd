//! `/v2/events`: server-sent events about apps, tasks and deployments.

use super::app_json::address_json;
use super::groups;
use super::reply::{ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Event, StatusUpdate, View};
use crate::model::{Deployment, Instance, Timestamp};
use axum::body::Body;
use axum::response::IntoResponse;
use futures::{StreamExt, stream};
use http::header;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};

/// A keep-alive (an empty line) is sent after this time without events, since clients close idle connections.
const MAX_IDLE: Duration = Duration::from_secs(10);

/// The events that a client has asked for.
#[derive(Debug)]
struct Filter {
    /// Empty: all types.
    types: Vec<String>,
    /// Whether the plans of deployments contain the definitions of their apps.
    full_plans: bool,
}

#[derive(Debug)]
struct Subscription {
    view: watch::Receiver<Arc<View>>,
    /// The sequence number of the next event to send.
    next: usize,
    filter: Arc<Filter>,
}

/// Sends events until this scheduler loses the leadership, or the client falls too far behind.
pub fn open(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    // A read-only scheduler produces no events, so the client must try again later.
    if let Some(cause) = &handle.read_only_reason {
        return Err(ErrorResponse::unavailable(cause));
    }
    let filter = Filter {
        types: request.params("event_type").map(str::to_owned).collect(),
        full_plans: request.param("plan-format") != Some("light"),
    };
    let attached = "event_stream_attached";
    let fields = json!({ "remoteAddress": request.remote });
    let first = filter.includes(attached).then(|| event_text(attached, Timestamp::now(), fields));
    let mut view = handle.view.clone();
    let next = view.borrow_and_update().events.next_number();
    let subscription = Subscription { view, next, filter: Arc::new(filter) };
    let events = stream::unfold(subscription, |mut subscription| async move {
        let text = subscription.receive().await?;
        Some((text, subscription))
    });
    let events = stream::iter(first).chain(events).map(Ok::<_, Infallible>);
    let body = Body::from_stream(events);
    Ok(([(header::CONTENT_TYPE, "text/event-stream")], body).into_response())
}

impl Subscription {
    /// Waits for the next events. `None`: the leadership has ended, or events are lost.
    async fn receive(&mut self) -> Option<String> {
        let deadline = Instant::now() + MAX_IDLE;
        loop {
            match timeout_at(deadline, self.view.changed()).await {
                Ok(changed) => changed.ok()?,
                // Clients ignore empty lines between events.
                Err(_) => return Some("\n".to_owned()),
            }
            let view = self.view.borrow_and_update().clone();
            let first = std::mem::replace(&mut self.next, view.events.next_number());
            if first == self.next {
                continue;
            }
            if !view.events.has_all_since(first) {
                // Only the end of the stream tells a client to read the current state again.
                let unread = self.next - first;
                tracing::warn!(unread, "closing an event stream whose client reads too slowly");
                return None;
            }
            let filter = self.filter.clone();
            // Format the events on a blocking thread, since plans of deployments may contain
            // thousands of apps.
            let text = spawn_blocking(move || filter.events(&view, first)).await.ok()?;
            if !text.is_empty() {
                return Some(text);
            }
        }
    }
}

impl Filter {
    fn includes(&self, event_type: &str) -> bool {
        self.types.is_empty() || self.types.iter().any(|wanted| wanted == event_type)
    }

    /// Formats the events from sequence number `first` on.
    fn events(&self, view: &View, first: usize) -> String {
        let events = view.events.since(first);
        let events = events.map(|(at, event)| (event_type(event), *at, event));
        let events = events.filter(|(event_type, ..)| self.includes(event_type));
        events.map(|(kind, at, event)| event_text(kind, at, self.fields(view, event))).collect()
    }

    fn fields(&self, view: &View, event: &Event) -> Value {
        match event {
            Event::App { app, source } => json!({
                "clientIp": source.client,
                "uri": source.path,
                "appDefinition": app.to_json(),
            }),
            Event::Status { instance, update } => status_fields(instance, update),
            Event::Health { instance, alive } => json!({
                "appId": instance.app,
                "instanceId": instance.id,
                "taskId": instance.task_id(),
                "version": instance.version,
                "alive": alive,
            }),
            Event::Group { group, version } => json!({ "groupId": group, "version": version }),
            Event::DeploymentStep(deployment) => {
                let actions = deployment.to_json(&view.unfinished)["currentActions"].take();
                let plan = self.plan(view, deployment);
                json!({ "plan": plan, "currentStep": { "actions": actions } })
            }
            Event::DeploymentEnded { deployment, .. } => {
                json!({ "id": deployment.id, "plan": self.plan(view, deployment) })
            }
        }
    }

    fn plan(&self, view: &View, deployment: &Deployment) -> Value {
        let mut plan = deployment.plan_json();
        plan["id"] = json!(deployment.id);
        plan["version"] = json!(deployment.version);
        if self.full_plans {
            let state = &view.state;
            let before = deployment.originals.iter().filter_map(|o| state.definition_of(o));
            let after = deployment.targets.iter().filter_map(|t| state.apps.get(&t.app).cloned());
            plan["original"] = groups::root_group_with(view, before);
            plan["target"] = groups::root_group_with(view, after);
        }
        plan
    }
}

/// Marathon's name of the event. The Python client fails on unknown names.
fn event_type(event: &Event) -> &'static str {
    match event {
        Event::App { .. } => "api_post_event",
        Event::Status { .. } => "status_update_event",
        Event::Health { .. } => "health_status_changed_event",
        Event::Group { .. } => "group_change_success",
        Event::DeploymentStep(_) => "deployment_info",
        Event::DeploymentEnded { succeeded: true, .. } => "deployment_success",
        Event::DeploymentEnded { succeeded: false, .. } => "deployment_failed",
    }
}

fn status_fields(instance: &Instance, update: &StatusUpdate) -> Value {
    let addresses = match &update.addresses[..] {
        [] => &instance.task_addresses,
        _ => &update.addresses,
    };
    let addresses: Vec<Value> = addresses.iter().map(|a| address_json(a)).collect();
    json!({
        "slaveId": instance.agent_id,
        "taskId": update.task_id,
        "taskStatus": update.state,
        "message": update.message,
        "appId": instance.app,
        "host": instance.host,
        "ipAddresses": addresses,
        "ports": instance.ports,
        "version": instance.version,
    })
}

fn event_text(event_type: &str, at: Timestamp, mut fields: Value) -> String {
    fields["eventType"] = event_type.into();
    fields["timestamp"] = json!(at);
    format!("event: {event_type}\ndata: {fields}\n\n")
}
