//! `/mesoform/logs`: the output of an app's instances or of one task, as server-sent events.
//! This file finds the tasks, `tasks` tracks how far each was read, and `feed` reads from the agents.

mod feed;
mod tasks;

use super::target::Target;
use super::{Streams, bad_request, number, take_slot};
use crate::api::reply::{ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::core::State;
use axum::body::Body;
use axum::response::IntoResponse as _;
use feed::Feed;
use futures::stream;
use http::header;
use mesoform_api::logs::{LogEvent, LogStream, PING_INTERVAL, Resume};
use mesoform_streams::agent::{Period, ReadFrom, Search};
use tasks::{Task, Tasks};
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The default and the maximum of the parameter `ended`.
const DEFAULT_ENDED: usize = 10;
const MAX_ENDED: usize = 100;
/// Events that wait for the client.
const MAX_QUEUED_EVENTS: usize = 4;

struct Query {
    target: Target,
    streams: Vec<LogStream>,
    from: ReadFrom,
    follow: bool,
    ended: usize,
    resume: Resume,
}

pub async fn open(streams: &Streams, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let mut views = handle.view.clone();
    let view = views.borrow_and_update().clone();
    let query = Query::of(request, &view.state)?;
    let permit = take_slot(&streams.log_readers, "streams of logs")?;
    let (found, notice) = find_tasks(streams, &query, &view.state).await;
    if found.is_empty() && !query.target.is_existing_app(&view.state) {
        let notice = notice.map(|notice| format!("; {notice}")).unwrap_or_default();
        return Err(ErrorResponse::not_found(query.target.not_found() + &notice));
    }
    let mut tasks = Tasks::new(query.streams, query.follow);
    tasks.period = Period { since: request.time("since")?, until: request.time("until")? };
    tasks.is_exact = request.flag_or("exact", false);
    let mut first_events: Vec<_> =
        notice.map(|message| LogEvent::Notice { message }).into_iter().collect();
    first_events.extend(tasks.add_first(found, &query.from, &query.resume));
    let (events, receiver) = mpsc::channel(MAX_QUEUED_EVENTS);
    let feed = Feed {
        agents: streams.agents.clone(),
        target: query.target,
        tasks,
        is_ordered: request.flag_or("ordered", false),
        views,
        next_event: view.events.next_number(),
        events: events.clone(),
    };
    tokio::spawn(async move {
        tokio::select! {
            () = feed.run(first_events) => {}
            () = events.closed() => {}
        }
        drop(permit);
    });
    let headers =
        [(header::CONTENT_TYPE, "text/event-stream"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, body(receiver)).into_response())
}

impl Query {
    fn of(request: &ApiRequest, state: &State) -> Result<Self, ErrorResponse> {
        let mut streams = LogStream::ALL.to_vec();
        streams.retain(|stream| request.param("stream").is_none_or(|name| name == stream.name()));
        if streams.is_empty() {
            return Err(bad_request("stream: must be stdout or stderr"));
        }
        let ended = number(request, "ended")?.unwrap_or(DEFAULT_ENDED);
        if ended > MAX_ENDED {
            return Err(bad_request(format!("ended: must be at most {MAX_ENDED}")));
        }
        let resume = match request.body.is_empty() {
            true => Resume::default(),
            false => serde_json::from_slice(&request.body)
                .map_err(|error| ErrorResponse::bad_json(&error))?,
        };
        let target = Target::of(request, state)?.or_group(state);
        Ok(Self {
            streams,
            from: number(request, "tail")?.map_or(ReadFrom::Start, ReadFrom::Tail),
            follow: request.flag_or("follow", false),
            ended: if target.is_app() { ended } else { ended.max(1) },
            resume,
            target,
        })
    }
}

/// The latest ended tasks and then the others, each oldest first; and a notice if some may be missing.
async fn find_tasks(
    streams: &Streams,
    query: &Query,
    state: &State,
) -> (Vec<Task>, Option<String>) {
    let instances = query.target.instances(state);
    let mut tasks = Vec::new();
    for instance in &instances {
        let ids = query.target.live_tasks(instance).into_iter();
        tasks.extend(ids.map(|id| Task::of_instance(instance, id, state)));
    }
    let is_resumed = !query.resume.positions.is_empty();
    let needs_search = match query.target.is_app() {
        true => query.ended > 0 || is_resumed,
        false => {
            tasks.is_empty() || instances.iter().flat_map(|it| &it.tasks).any(|it| it.has_ended())
        }
    };
    if !needs_search {
        return (tasks, None);
    }
    let search = Search { patterns: query.target.patterns(), max_ended: MAX_ENDED };
    let answers = match streams.agents.search(&search).await {
        Ok(answers) => answers,
        Err(cause) => return (tasks, Some(format!("ended instances are unknown: {cause}"))),
    };
    let (mut found, mut failures) = (Vec::new(), Vec::new());
    for (agent, answer) in &answers {
        match answer {
            Ok(on_agent) => found.extend(on_agent.iter().map(|task| (agent, task))),
            Err(cause) => {
                failures.push(format!("the agent {} cannot be asked: {cause}", agent.host))
            }
        }
    }
    found.retain(|(_, found)| {
        query.target.matches_on_agent(&found.task, state)
            && tasks.iter().all(|task| task.id != found.task)
    });
    found.sort_by(|(_, a), (_, b)| b.updated.total_cmp(&a.updated));
    // A resumed stream also continues the tasks that have ended since, however many these are.
    let mut ended = 0;
    found.retain(|(_, found)| {
        ended += usize::from(found.has_ended);
        !found.has_ended
            || ended <= query.ended
            || query.resume.positions.contains_key(&found.task.task)
    });
    tasks.splice(..0, found.into_iter().rev().map(|(agent, task)| Task::on_agent(agent, task)));
    let notice = failures.first().map(|first| match failures.len() {
        1 => format!("ended instances may be missing, since {first}"),
        count => format!("ended instances of {count} agents may be missing; {first}"),
    });
    (tasks, notice)
}

fn body(events: mpsc::Receiver<LogEvent>) -> Body {
    Body::from_stream(stream::unfold(events, |mut events| async move {
        let event = timeout(PING_INTERVAL, events.recv()).await.unwrap_or(Some(LogEvent::Ping))?;
        Some((serde_json::to_string(&event).map(|json| format!("data: {json}\n\n")), events))
    }))
}
