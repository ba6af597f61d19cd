//! `mesoform app logs --requests`: prints the access log of the load balancers.

use super::lookup::{absolute, not_found};
use super::status::{self, Detail, duration, short_name};
use crate::cli::{LogsArgs, Tail};
use crate::commands::api::ErrorResponse;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, event_line};
use crate::exit::Exit;
use crate::render::one_line;
use anyhow::Context as _;
use mesoform_api::Route as _;
use mesoform_api::requests::{LoggedRequest, MAX_REQUESTS};
use mesoform_api::routes::ReadRequests;
use mesoform_cluster::RunError;
use std::io::{self, Write as _};
use std::time::Duration;
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The default of `--tail` with `--follow`.
const FOLLOW_TAIL: usize = 100;

pub async fn run(session: &Session, args: &LogsArgs) -> anyhow::Result<Exit> {
    tokio::select! {
        result = print_requests(session, args) => result,
        _ = ctrl_c() => Ok(Exit::Interrupted),
    }
}

async fn print_requests(session: &Session, args: &LogsArgs) -> anyhow::Result<Exit> {
    let id = absolute(&args.id);
    let mut tail = match args.tail {
        Some(Tail::Lines(count)) => count as usize,
        None if args.follow && !args.period.is_set() => FOLLOW_TAIL,
        Some(Tail::All) | None => MAX_REQUESTS,
    };
    let (mut position, mut notices) = (None, Vec::new());
    args.period.warning().iter().for_each(|warning| session.warn(warning));
    loop {
        let call = ReadRequests.call().with("app", &id).with("errors", args.errors);
        let log = match session
            .client
            .ask(
                call.with("tail", if args.period.is_set() { MAX_REQUESTS } else { tail })
                    .with_each("after", &position),
            )
            .await
        {
            Ok(log) => log,
            Err(error) if position.is_some() && error.is::<RunError>() => {
                session.warn_once("no scheduler answers; trying again");
                sleep(POLL_INTERVAL).await;
                continue;
            }
            Err(error) => return Err(explain(session, &id, error).await),
        };
        log.notices.iter().filter(|new| !notices.contains(*new)).for_each(|new| session.warn(new));
        let selected =
            Vec::from_iter(log.requests.iter().filter(|it| args.period.contains(it.time.into())));
        let last = selected.iter().skip(selected.len().saturating_sub(tail));
        let text: String = last.map(|request| line(session, &id, request)).collect();
        match io::stdout().lock().write_all(text.as_bytes()) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => return Ok(Exit::Success),
            result => result.context("cannot write to standard output")?,
        }
        if !args.follow {
            return Ok(if log.notices.is_empty() { Exit::Success } else { Exit::Unreachable });
        }
        (position, notices, tail) = (Some(log.position), log.notices, MAX_REQUESTS);
        sleep(POLL_INTERVAL).await;
    }
}

async fn explain(session: &Session, id: &str, error: anyhow::Error) -> anyhow::Error {
    let is_not_found = error.downcast_ref().is_some_and(|it: &ErrorResponse| it.status == 404);
    match status::read(&session.client, &[id], Detail::Counts).await {
        Ok(apps) if is_not_found && apps.is_empty() && id != "/" => {
            not_found(&session.client, id).await
        }
        _ => error,
    }
}

fn line(session: &Session, id: &str, request: &LoggedRequest) -> String {
    if session.is_json() {
        return event_line("request", request) + "\n";
    }
    let LoggedRequest { time, client, method, target, .. } = request;
    let status = request.status.map_or("-".to_owned(), |status| status.to_string());
    let instance = request.instance.as_deref().map_or("-".to_owned(), short_name);
    let canary = if request.canary { " (canary)" } else { "" };
    let app = request.app.as_ref().filter(|app| *app != id).map(|app| format!(" [{app}]"));
    let text = one_line(&format!(
        "{time}  {client:<15}  {status:<3}  {:>8}  {instance:<8}  {method} {target}{}{canary}",
        duration(request.millis),
        app.unwrap_or_default(),
    ));
    match &request.cause {
        Some(cause) => format!("{text}  {}\n", session.style.bad(&one_line(cause))),
        None => text + "\n",
    }
}
