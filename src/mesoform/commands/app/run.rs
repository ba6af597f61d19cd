//! `mesoform app run`, and the output of such commands and of migrations.

use super::logs;
use super::lookup::find_app;
use super::status::short_name;
use crate::cli::{LogsArgs, RunOnceArgs};
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::find_cluster::note;
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render;
use anyhow::{Context as _, anyhow};
use mesoform_api::Route as _;
use mesoform_api::deploy::DeployPlan;
use mesoform_api::releases::{CommandRequest, CommandRun, CommandState};
use mesoform_api::routes::{ListCommands, ListTasks, StartCommand, StopCommand};
use mesoform_cluster::RunError;
use mesoform_streams::exec::SESSION_FAILED;
use serde_json::json;
use std::io::IsTerminal as _;
use std::pin::pin;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long the cluster may not answer.
const PATIENCE: Duration = Duration::from_secs(300);
/// For the rest of the output after the deployment has ended.
const GRACE: Duration = Duration::from_secs(5);

pub async fn run(session: &Session, args: &RunOnceArgs) -> anyhow::Result<Exit> {
    if let Some(id) = &args.stop {
        return stop(session, &args.id, id).await.map(|()| Exit::Success);
    }
    let app = find_app(&session.client, &args.id).await?.id;
    let request = CommandRequest {
        args: args.command.clone(),
        volumes: args.volumes,
        no_entrypoint: args.no_entrypoint,
        migration: args.migration,
        ..CommandRequest::default()
    };
    start(session, &app, &request, true).await
}

async fn stop(session: &Session, app: &str, id: &str) -> anyhow::Result<()> {
    session.change(StopCommand.at(&[app]).with("id", id)).await?;
    session.say(&format!("stopping the command {id}"), "stopping", json!({ "id": id }))
}

/// If it `waits`, prints the output and returns the exit code. Otherwise prints the number of the command.
pub async fn start(
    session: &Session,
    app: &str,
    request: &CommandRequest,
    waits: bool,
) -> anyhow::Result<Exit> {
    let started = session.change(StartCommand.at(&[app]).body(request)).await?;
    if !waits {
        let logs = session.command(&format!("logs {app} --command {}", started.id));
        note(&format!("{logs} prints its output"));
        return session.say(&started.id, "started", &started).map(|()| Exit::Success);
    }
    if !started.omitted_volumes.is_empty() {
        let paths = started.omitted_volumes.join(", ");
        session.warn(&format!(
            "the command runs without the volumes at {paths}; --volumes mounts them"
        ));
    }
    let ended = tokio::select! {
        biased;
        _ = ctrl_c() => return stop(session, app, &started.id).await.map(|()| Exit::Interrupted),
        ended = watch(session, app, &started.id) => ended?,
    };
    if session.is_json() {
        print_event("command", CommandRun { output: None, ..ended.clone() });
    } else if ended.exit_code.is_none_or(|code| code > 128) {
        session.warn(&format!("the command {}", describe(&ended)));
    }
    Ok(Exit::Code(ended.exit_code.and_then(|code| code.try_into().ok()).unwrap_or(SESSION_FAILED)))
}

/// Prints the output of a command until it has ended, or its result is unknown.
async fn watch(session: &Session, app: &str, id: &str) -> anyhow::Result<CommandRun> {
    let has_result =
        |it: &CommandRun| !matches!(it.state, CommandState::Waiting | CommandState::Running);
    let launched = poll(session, app, id, |it| it.state != CommandState::Waiting).await?;
    let Some(task) = launched.task.clone() else { return Ok(launched) };
    // A file or a pipe gets the bytes that the command has written, or else `app run` fails.
    let is_exact = !std::io::stdout().is_terminal() && !session.is_json();
    let mut printing = pin!(async {
        if !is_exact {
            follow(session, task, true).await;
            return Ok(());
        }
        let args = LogsArgs { is_exact, ..logs_of(session, task, true) };
        match logs::run(session, &args).await {
            Ok(Exit::Unreachable) => Err(anyhow!("its host does not answer")),
            result => result.map(drop),
        }
        .with_context(|| format!("the output of the command {id} is incomplete"))
    });
    let mut ending = pin!(poll(session, app, id, has_result));
    tokio::select! {
        printed = &mut printing => printed.and(ending.await),
        ended = &mut ending => {
            if ended.as_ref().is_ok_and(|it| it.state != CommandState::Unknown) {
                printing.await?;
            }
            ended
        }
    }
}

async fn poll(
    session: &Session,
    app: &str,
    id: &str,
    is_done: fn(&CommandRun) -> bool,
) -> anyhow::Result<CommandRun> {
    let (began, mut answered) = (Instant::now(), Instant::now());
    loop {
        match find(session, app, Some(id)).await {
            Ok(command) if is_done(&command) => return Ok(command),
            Ok(command) => {
                answered = Instant::now();
                if command.state == CommandState::Waiting && began.elapsed() > GRACE {
                    session.warn_once(&format!("the command waits: {}", command.message));
                }
            }
            Err(error) if error.is::<RunError>() && answered.elapsed() < PATIENCE => {}
            Err(error) => return Err(error.context(format!("the command {id} may still run"))),
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// The command with this id, or the latest one.
async fn find(session: &Session, app: &str, id: Option<&str>) -> anyhow::Result<CommandRun> {
    let all = session.client.ask(ListCommands.at(&[app]).with_each("id", id)).await?.commands;
    let show = session.command(&format!("show {app}"));
    all.into_iter()
        .next()
        .with_context(|| format!("{app} has no such migration or command; {show} lists them"))
}

/// `mesoform app logs --command`.
pub async fn print_logs(
    session: &Session,
    args: &LogsArgs,
    id: Option<&str>,
) -> anyhow::Result<Exit> {
    let command = find(session, &args.id, id).await?;
    session.say(&describe(&command), "command", &command)?;
    match (command.output, command.task) {
        (Some(_), _) if session.is_json() => {}
        (Some(lines), _) => render::print_result(&String::from_iter(
            lines.iter().map(|it| logs::plain_text(it) + "\n"),
        ))?,
        (None, Some(task)) => follow(session, task, args.follow).await,
        (None, None) => {}
    }
    Ok(Exit::Success)
}

pub fn describe(
    CommandRun { id, started_at, state, host, task, message, .. }: &CommandRun,
) -> String {
    let place = host
        .as_ref()
        .zip(task.as_ref())
        .map(|(host, task)| format!(" ({} on {host})", short_name(task)));
    let separator = if message.is_empty() { "" } else { ": " };
    format!("{id} of {started_at}{}: {state}{separator}{message}", place.unwrap_or_default())
}

/// Prints the output while `waiting` follows the deployment. The result does not depend on the output.
pub async fn with_output<T>(
    session: &Session,
    plan: &DeployPlan,
    waiting: impl Future<Output = T>,
) -> T {
    let ended = CancellationToken::new();
    let (mut waiting, mut printing) = (pin!(waiting), pin!(print_all(session, plan, &ended)));
    tokio::select! {
        () = &mut printing => waiting.await,
        result = &mut waiting => {
            ended.cancel();
            let _ = timeout(GRACE, printing).await;
            result
        }
    }
}

async fn print_all(session: &Session, plan: &DeployPlan, ended: &CancellationToken) {
    let mut pending = Vec::from_iter(
        plan.apps.iter().filter_map(|app| Some((&app.id, app.pre_deploy_task.as_ref()?))),
    );
    while !pending.is_empty() {
        let is_last_round = ended.is_cancelled();
        for (app, start) in std::mem::take(&mut pending) {
            let tasks = session
                .client
                .ask(ListTasks.call().with("q", start))
                .await
                .map(|list| list.page.items)
                .unwrap_or_default();
            match tasks.into_iter().find(|task| task.id.starts_with(start)) {
                Some(task) => print_one(session, app, task.id, task.host.unwrap_or_default()).await,
                None if is_last_round => {}
                None => pending.push((app, start)),
            }
        }
        ended.run_until_cancelled(sleep(POLL_INTERVAL)).await;
    }
}

async fn print_one(session: &Session, app: &str, task: String, host: String) {
    let fields = json!({ "app": app, "task": task, "host": host });
    let _ = session.say(&format!("{app}: the migration runs on {host}"), "pre-deploy", fields);
    follow(session, task, true).await;
}

async fn follow(session: &Session, task: String, follow: bool) {
    if let Err(error) = logs::run(session, &logs_of(session, task, follow)).await {
        session.warn(&format!("the output of the command is incomplete: {error:#}"));
    }
}

fn logs_of(session: &Session, task: String, follow: bool) -> LogsArgs {
    LogsArgs { follow, ..LogsArgs::of_task(task, session.options.clone()) }
}
