//! `mesoform job run` and `mesoform job logs`.

use super::status::{self, find_run, print_with_times};
use crate::cli::{ApiOptions, LogsArgs};
use crate::commands::api::ErrorResponse;
use crate::commands::app::logs;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, print_event};
use crate::exit::{CommandError, Exit};
use crate::render::{self, Style, one_line};
use anyhow::{Context as _, bail};
use axum::http::StatusCode;
use mesoform_api::jobs::{Attempt, JobState, Run, RunRequest};
use mesoform_api::routes::StartRun;
use mesoform_api::{Route as _, Timestamp};
use serde_json::json;
use std::collections::BTreeSet;
use std::io::Write as _;
use std::time::Duration;
use tokio::time::{Instant, sleep};

pub const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A run that waits for less than this time gets no remark.
const QUIET_PERIOD: Duration = Duration::from_secs(1);
/// The exit codes of `timeout` and of `docker run`.
const TIMED_OUT: u8 = 124;
const NO_RESULT: u8 = 125;

pub async fn start(
    session: &Session,
    api: &ApiOptions,
    name: &str,
    arguments: &[String],
    wait: bool,
) -> anyhow::Result<Exit> {
    let client = &session.client;
    status::find(client, name).await?;
    let body = RunRequest { arguments: shlex::try_join(arguments.iter().map(String::as_str))? };
    let started = client.ask(StartRun.call().with("name", name).body(&body)).await?;
    let number = *started.runs.first().context("the scheduler has started no run")?;
    if session.is_json() {
        print_event("started", json!({ "job": name, "run": number }));
    } else if !wait {
        let logs = status::command(client, &format!("logs --follow --run {number}"), name);
        let line = format!("started run {number} of {name}; {logs} prints its output");
        render::print_result(&(one_line(&line) + "\n"))?;
    }
    if !wait {
        return Ok(Exit::Success);
    }
    let printer = Printer { session, api, name };
    let run = tokio::select! {
        biased;
        _ = ctrl_c() => None,
        run = printer.follow(number) => run?,
    };
    let Some(run) = run else {
        let kill = status::command(client, &format!("kill --run {number}"), name);
        bail!(CommandError::Interrupted(format!("interrupted; the run continues until {kill}")));
    };
    Ok(match (run.state, run.exit_code.and_then(|code| u8::try_from(code).ok())) {
        (JobState::Succeeded, _) => Exit::Success,
        (JobState::TimedOut, _) => Exit::Code(TIMED_OUT),
        (JobState::Failed, Some(code @ 1..)) => Exit::Code(code),
        _ => Exit::Code(NO_RESULT),
    })
}

pub async fn logs(
    session: &Session,
    api: &ApiOptions,
    name: &str,
    number: Option<u64>,
    follow: bool,
) -> anyhow::Result<Exit> {
    let job = status::find(&session.client, name).await?.row;
    let launched = job.runs.iter().find(|run| !run.attempts.is_empty());
    let run = match (number, launched.or(job.runs.first())) {
        (Some(number), _) => find_run(&job, number)?,
        (None, Some(run)) => run,
        (None, None) => bail!("the job '{name}' has not run yet"),
    };
    let printer = Printer { session, api, name };
    if follow && run.ended_at.is_none() {
        return tokio::select! {
            biased;
            _ = ctrl_c() => Ok(Exit::Interrupted),
            run = printer.follow(run.number) => Ok(run?.map_or(Exit::Interrupted, |_| Exit::Success)),
        };
    }
    let mut exit = Exit::Success;
    for attempt in &run.attempts {
        match printer.print_output(run, attempt, false).await? {
            Exit::Interrupted => return Ok(Exit::Interrupted),
            Exit::Success => {}
            incomplete => exit = incomplete,
        }
    }
    printer.print_state(run);
    Ok(exit)
}

/// Prints the output of a job's runs, with remarks on standard error.
struct Printer<'a> {
    session: &'a Session,
    api: &'a ApiOptions,
    name: &'a str,
}

impl Printer<'_> {
    /// Prints all attempts, and returns the run when it has ended. `None` after Ctrl-C.
    async fn follow(&self, number: u64) -> anyhow::Result<Option<Run>> {
        let (mut printed_tasks, mut last_remark) = (BTreeSet::new(), String::new());
        let quiet_until = Instant::now() + QUIET_PERIOD;
        loop {
            let mut job = status::find(&self.session.client, self.name).await?.row;
            let run = find_run(&job, number)?;
            let mut attempts = run.attempts.iter();
            if let Some(attempt) = attempts.find(|it| printed_tasks.insert(it.task_id.clone())) {
                match self.print_output(run, attempt, true).await {
                    Ok(Exit::Interrupted) => return Ok(None),
                    Ok(_) => {}
                    // The result does not depend on the output.
                    Err(error) => {
                        self.session.warn(&format!("the output is incomplete: {error:#}"))
                    }
                }
                if run.ended_at.is_none() || attempts.next().is_some() {
                    continue;
                }
            }
            if run.ended_at.is_some() {
                self.print_state(run);
                job.runs.retain(|run| run.number == number);
                return Ok(job.runs.pop());
            }
            let is_new = !run.message.is_empty() && run.message != last_remark;
            if is_new && (run.state == JobState::Retrying || Instant::now() >= quiet_until) {
                self.print_state(run);
                last_remark.clone_from(&run.message);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn print_output(
        &self,
        run: &Run,
        attempt: &Attempt,
        follow: bool,
    ) -> anyhow::Result<Exit> {
        let args =
            LogsArgs { follow, ..LogsArgs::of_task(attempt.task_id.clone(), self.api.clone()) };
        let result = logs::run(self.session, &args).await;
        let response = result.as_ref().err().and_then(|it| it.downcast_ref::<ErrorResponse>());
        if response.is_none_or(|response| response.status != StatusCode::NOT_FOUND) {
            return result;
        }
        let (number, host) = (run.number, &attempt.host);
        self.session.warn(&format!("{host} has no output of run {number}, or is unreachable"));
        Ok(Exit::Unreachable)
    }

    fn print_state(&self, run: &Run) {
        if self.session.is_json() {
            return print_with_times("run", run);
        }
        let mut text = format!("==> run {} of {}: {}", run.number, self.name, run.state);
        if let Some((end, first)) = run.ended_at.zip(run.attempts.first()) {
            text += &format!(" after {}", render::seconds(millis_between(first.launched_at, end)));
        }
        if !run.message.is_empty() {
            text += &format!(": {}", run.message);
        }
        let (style, text) = (Style::of(self.session.output.color), one_line(&text));
        let text = if run.has_failed() { style.bad(&text) } else { style.faint(&text) };
        let _ = writeln!(std::io::stderr().lock(), "{text}");
    }
}

fn millis_between(start: Timestamp, end: Timestamp) -> u64 {
    (end.millis() - start.millis()).try_into().unwrap_or(0)
}
