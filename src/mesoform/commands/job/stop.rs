//! `mesoform job kill`, `disable`, `enable` and `remove`.

use super::run::POLL_INTERVAL;
use super::status::{self, find_run, print_with_times};
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, count, one_line};
use mesoform_api::Route as _;
use mesoform_api::routes::{DeployJobs, KillRuns, RemoveJobs};
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long `kill` waits for the end of the runs.
const KILL_TIMEOUT: Duration = Duration::from_secs(30);

pub async fn kill(session: &Session, name: &str, number: Option<u64>) -> anyhow::Result<Exit> {
    let client = &session.client;
    let job = status::find(client, name).await?.row;
    number.map(|number| find_run(&job, number)).transpose()?;
    let killed =
        client.ask(KillRuns.call().with("name", name).with_each("run", number)).await?.runs;
    let deadline = Instant::now() + KILL_TIMEOUT;
    let runs = loop {
        let mut runs = status::find(client, name).await?.row.runs;
        runs.retain(|run| killed.contains(&run.number));
        if runs.iter().all(|run| run.ended_at.is_some()) || Instant::now() >= deadline {
            break runs;
        }
        sleep(POLL_INTERVAL).await;
    };
    if session.is_json() {
        runs.iter().for_each(|run| print_with_times("run", run));
    } else if killed.is_empty() {
        render::print_result(&(one_line(&format!("{name} has no run to stop")) + "\n"))?;
    } else {
        let lines = runs.iter().map(|run| format!("run {} of {name}: {}", run.number, run.state));
        render::print_result(&lines.map(|line| one_line(&line) + "\n").collect::<String>())?;
    }
    Ok(Exit::Success)
}

pub async fn remove(
    session: &Session,
    names: &[String],
    is_confirmed: bool,
) -> anyhow::Result<Exit> {
    let mut lines = Vec::new();
    for name in names {
        let runs = status::find(&session.client, name).await?.row.runs;
        let active = runs.iter().filter(|run| run.ended_at.is_none()).count();
        lines.push(match active {
            0 => format!("the job {name} with its history"),
            _ => {
                format!("the job {name} with its history, and {} in progress", count(active, "run"))
            }
        });
    }
    if !is_confirmed {
        session.confirm_removal(lines).await?;
    }
    session.client.ask(RemoveJobs.call().with_each("name", names)).await?;
    for name in names {
        match session.is_json() {
            true => print_event("removed", json!({ "job": name })),
            false => render::print_result(&(one_line(&format!("{name} was removed")) + "\n"))?,
        }
    }
    Ok(Exit::Success)
}

pub async fn set_disabled(session: &Session, name: &str, disabled: bool) -> anyhow::Result<Exit> {
    let mut job = status::find(&session.client, name).await?.job;
    job.as_object_mut().map(|fields| fields.insert("disabled".to_owned(), disabled.into()));
    for plan in session.client.ask(DeployJobs.call().body(&json!([job]))).await?.jobs {
        let state = if disabled {
            "disabled; a deployment of its file enables it again, unless the safeguards keep it"
        } else {
            "enabled"
        };
        let run = plan.announcement.as_ref().map(|text| format!("; {text}")).unwrap_or_default();
        session.say(&format!("{name} is {state}{run}"), "change", &plan)?;
    }
    Ok(Exit::Success)
}
