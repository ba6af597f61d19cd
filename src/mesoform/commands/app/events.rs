//! `mesoform app events`: prints the scheduler's events until Ctrl-C, across leader changes; or lists past ones.

use super::lookup::{absolute, is_at, not_found};
use super::status::{self, Detail, short_name};
use crate::cli::Period;
use crate::commands::api::EventStream;
use crate::commands::session::{Session, event_line};
use crate::exit::Exit;
use crate::render::one_line;
use mesoform_api::Route as _;
use mesoform_api::routes::ListPastEvents;
use mesoform_cluster::RunError;
use serde::{Deserialize, Serialize};
use std::io::{ErrorKind, Write as _};
use std::time::Duration;

/// The other types of events repeat these.
const PATH: &str = "/v2/events?plan-format=light&event_type=status_update_event\
    &event_type=health_status_changed_event&event_type=api_post_event\
    &event_type=group_change_success&event_type=deployment_info&event_type=deployment_success\
    &event_type=deployment_failed&event_type=job_problem_event";
const RECONNECT_DELAY: Duration = Duration::from_millis(500);

/// The fields of Marathon's events that are shown. Definitions are left out, since they may contain secrets.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct MarathonEvent {
    event_type: String,
    timestamp: String,
    #[serde(alias = "podId")]
    app_id: Option<String>,
    group_id: Option<String>,
    app_definition: Option<Named>,
    task_id: Option<String>,
    task_status: Option<String>,
    host: Option<String>,
    message: String,
    reason: String,
    alive: bool,
    plan: Option<Plan>,
    job: Option<String>,
    /// Of a job's problem; `None` when it has ended.
    kind: Option<String>,
    cause: String,
}

#[derive(Deserialize)]
struct Named {
    id: String,
}

#[derive(Deserialize)]
struct Plan {
    id: String,
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    actions: Vec<Action>,
}

#[derive(Deserialize)]
struct Action {
    #[serde(alias = "pod")]
    app: String,
}

#[derive(Serialize)]
struct Event {
    timestamp: String,
    /// The ids of apps or groups.
    apps: Vec<String>,
    message: String,
    task: Option<String>,
    state: Option<String>,
    host: Option<String>,
    deployment: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    job: Option<String>,
}

pub async fn run(session: &Session, id: Option<String>) -> anyhow::Result<Exit> {
    let (client, path) = (&session.client, absolute(&id.unwrap_or_default()));
    if path != "/" && status::read(client, &[&path], Detail::Counts).await?.is_empty() {
        session.warn(&not_found(client, &path).await.to_string());
    }
    let mut events = client.events(PATH).await?;
    let _ = writeln!(std::io::stderr(), "note: waiting for events; Ctrl-C ends this");
    while print_all(session, &mut events, &path).await? {
        session.warn("the stream has ended; events are missing until it is connected again");
        events = loop {
            tokio::time::sleep(RECONNECT_DELAY).await;
            match client.events(PATH).await {
                Err(error) if error.is::<RunError>() => {}
                result => break result?,
            }
        };
        let _ = writeln!(std::io::stderr(), "note: connected again");
    }
    Ok(Exit::Success)
}

pub async fn list_past(
    session: &Session,
    id: Option<String>,
    period: Period,
) -> anyhow::Result<Exit> {
    let call =
        ListPastEvents.call().with_each("since", period.since).with_each("until", period.until);
    let events = session.client.ask(call.with_each("app", id)).await?.events;
    if events.is_empty() {
        session.warn(&period.warning().unwrap_or("no events of this time are kept".to_owned()));
    }
    for event in events {
        let subject =
            if event.apps.is_empty() { "cluster".to_owned() } else { event.apps.join(", ") };
        let author = event.author.as_ref().map(|name| format!(" (by {name})")).unwrap_or_default();
        session.say(
            &format!("{} {subject}: {}{author}", event.timestamp, event.message),
            "past",
            &event,
        )?;
    }
    Ok(Exit::Success)
}

/// Prints events until the stream ends. Returns false if standard output was closed.
async fn print_all(
    session: &Session,
    events: &mut EventStream,
    path: &str,
) -> anyhow::Result<bool> {
    while let Ok(Some(received)) = events.next().await {
        let Ok(received) = serde_json::from_str::<MarathonEvent>(&received.data) else { continue };
        let name = received.event_type.clone();
        // Each change of an app is also one of the root group.
        if received.group_id.as_deref() == Some("/") {
            continue;
        }
        let event = Event::of(received);
        let job = event.job.as_ref().filter(|_| path == "/").map(|name| format!("job {name}"));
        if job.is_none() && !event.apps.iter().any(|app| is_at(app, path)) {
            continue;
        }
        let line = match session.is_json() {
            true => event_line(&name, &event),
            false => {
                let time = session.style.faint(&one_line(&event.timestamp));
                let subject = job.unwrap_or_else(|| event.apps.join(", "));
                let subject = session.style.strong(&one_line(&format!("{subject}:")));
                format!("{time} {subject} {}", one_line(&event.message))
            }
        };
        match writeln!(std::io::stdout(), "{line}") {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => return Ok(false),
            result => result?,
        }
    }
    Ok(true)
}

impl Event {
    fn of(event: MarathonEvent) -> Self {
        let instance =
            format!("instance {}", short_name(event.task_id.as_deref().unwrap_or_default()));
        let message = match event.event_type.as_str() {
            "status_update_event" => {
                let state = event.task_status.as_deref().unwrap_or_default();
                let state = state.trim_start_matches("TASK_").to_lowercase();
                let host = event.host.as_deref().unwrap_or_default();
                let container = event.task_id.as_deref().and_then(|id| id.rsplit('.').nth(1));
                let container = container
                    .filter(|name| *name != "_app")
                    .map(|name| format!("/{name}"))
                    .unwrap_or_default();
                let separator = if event.message.is_empty() { "" } else { ": " };
                format!("{instance}{container} on {host}: {state}{separator}{}", event.message)
            }
            "health_status_changed_event" if event.alive => format!("{instance} is healthy"),
            "health_status_changed_event" => format!("{instance} is unhealthy"),
            "api_post_event" | "pod_updated_event" | "group_change_success" => "changed".to_owned(),
            "pod_created_event" => "created".to_owned(),
            "pod_deleted_event" => "removed".to_owned(),
            "deployment_info" => "a step of the deployment has begun".to_owned(),
            "deployment_success" => "the deployment has finished".to_owned(),
            "deployment_failed" if !event.reason.is_empty() => {
                format!("the deployment is rolled back: {}", event.reason)
            }
            "deployment_failed" => "the deployment was cancelled".to_owned(),
            "job_problem_event" => match &event.kind {
                Some(kind) => format!("{kind}: {}", event.cause),
                None => "its problem has ended".to_owned(),
            },
            other => other.to_owned(),
        };
        let steps = event.plan.iter().flat_map(|plan| &plan.steps);
        let mut apps: Vec<String> =
            steps.flat_map(|it| &it.actions).map(|it| it.app.clone()).collect();
        apps.extend(event.app_id.or(event.group_id).or(event.app_definition.map(|app| app.id)));
        apps.sort();
        apps.dedup();
        Self {
            timestamp: event.timestamp,
            apps,
            message,
            task: event.task_id,
            state: event.task_status,
            host: event.host,
            deployment: event.plan.map(|plan| plan.id),
            job: event.job,
        }
    }
}
