//! `mesoform job list` and `mesoform job show`.

use super::status::{self, print_with_times, trigger};
use crate::commands::app::status::field;
use crate::commands::session::Session;
use crate::exit::Exit;
use crate::render::{self, Table, count, one_line};
use mesoform_api::Timestamp;
use mesoform_api::jobs::{JobDetails, JobRow, Run, Trigger};
use serde::Deserialize;

/// The parts of a definition that the text shows.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Definition {
    description: String,
    command: String,
    arguments: Vec<String>,
    container: Container,
    environment_variables: Vec<Variable>,
    cpus: f64,
    mem: f64,
    owner: String,
    retries: u32,
    max_completion_time: u64,
    concurrent: bool,
    overlap: Option<String>,
}

#[derive(Default, Deserialize)]
struct Container {
    image: String,
}

#[derive(Deserialize)]
struct Variable {
    name: String,
}

pub async fn list(session: &Session) -> anyhow::Result<Exit> {
    let jobs = status::all(&session.client).await?;
    if session.is_json() {
        jobs.iter().for_each(|job| print_with_times("job", job));
    } else if jobs.is_empty() {
        let command = status::command(&session.client, "deploy", "FILE");
        render::print_result(&format!("there are no jobs; {command} creates one\n"))?;
    } else {
        render::print_result(&job_table(&jobs, Timestamp::now()).text(render::width()))?;
    }
    Ok(Exit::Success)
}

pub async fn run(session: &Session, name: &str) -> anyhow::Result<Exit> {
    let job = status::find(&session.client, name).await?;
    match session.is_json() {
        true => print_with_times("job", &job),
        false => render::print_result(&text(session, &job, Timestamp::now()))?,
    }
    Ok(Exit::Success)
}

fn job_table(jobs: &[JobRow], now: Timestamp) -> Table {
    let mut table = Table::new(&["JOB", "STATE", "LAST RUN", "NEXT RUN", "SCHEDULE"]);
    for job in jobs {
        let time = |time: Option<Timestamp>| time.map_or("-".to_owned(), |it| relative(it, now));
        let last = job.runs.first().map(|run| run.ended_at.unwrap_or(run.due));
        let (name, state) = (job.name.clone(), job.state.to_string());
        table.row(vec![name, state, time(last), time(job.next_run), trigger(job)]);
    }
    table
}

fn text(session: &Session, details: &JobDetails, now: Timestamp) -> String {
    let (job, style) = (&details.row, session.style);
    let definition = Definition::deserialize(&details.job).unwrap_or_default();
    let title = one_line(&format!("{}: {}", job.name, job.state));
    let has_failed = job.runs.first().is_some_and(Run::has_failed);
    let mut text = if has_failed { style.bad(&title) } else { style.good(&title) } + "\n";
    text += &field("description", &definition.description);
    text += &field("schedule", &trigger(job));
    for (index, next) in details.next_runs.iter().enumerate() {
        let time = format!("{} ({})", next.local, relative(next.time, now));
        text += &field(if index == 0 { "next runs" } else { "" }, &time);
    }
    // The values may be secrets.
    let variables: Vec<&str> =
        definition.environment_variables.iter().map(|it| &*it.name).collect();
    let limit = Some(definition.max_completion_time).filter(|seconds| *seconds > 0);
    let default_overlap = if definition.concurrent { "allow" } else { "wait" };
    let skip = details.last_skip.as_ref().map(|it| format!("{}: {}", utc(it.due), it.reason));
    let fields = [
        ("waits for", details.awaited_parents.join(", ")),
        ("children", details.children.join(", ")),
        ("image", definition.container.image.clone()),
        ("command", format!("{} {}", definition.command, definition.arguments.join(" "))),
        ("each run", format!("{} CPUs, {} MiB of memory", definition.cpus, definition.mem)),
        ("variables", variables.join("  ")),
        ("retries", definition.retries.to_string()),
        ("time limit", limit.map(length).unwrap_or_default()),
        ("overlap", definition.overlap.as_deref().unwrap_or(default_overlap).to_owned()),
        ("owner", definition.owner.clone()),
        (
            "results",
            format!(
                "{} succeeded, {} failed",
                details.counters.success_count, details.counters.error_count
            ),
        ),
        ("last skipped", skip.unwrap_or_default()),
    ];
    text.extend(fields.iter().map(|(name, value)| field(name, value.trim())));
    if !job.runs.is_empty() {
        text += &format!("\n{}", run_table(&job.runs, now).text(render::width()));
    }
    text
}

fn run_table(runs: &[Run], now: Timestamp) -> Table {
    let mut table = Table::new(&["RUN", "DUE (UTC)", "STATE", "EXIT", "TIME", "HOST", "REMARK"]);
    for run in runs {
        let last = run.attempts.last();
        let time =
            last.map(|it| it.ended_at.unwrap_or(now).millis().abs_diff(it.launched_at.millis()));
        let attempts =
            last.filter(|it| it.number > 1).map(|it| count(it.number as usize, "attempt"));
        let by_hand = (run.trigger == Trigger::Manual).then(|| "by hand".to_owned());
        let message = Some(run.message.clone()).filter(|message| !message.is_empty());
        let cell = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        table.row(vec![
            run.number.to_string(),
            utc(run.due),
            run.state.to_string(),
            cell(run.exit_code.map(|code| code.to_string())),
            cell(time.map(|millis| match millis / 1000 {
                0..120 => render::seconds(millis),
                seconds => length(seconds),
            })),
            cell(last.map(|attempt| attempt.host.clone())),
            [by_hand, attempts, message].into_iter().flatten().collect::<Vec<_>>().join("; "),
        ]);
    }
    table
}

fn utc(time: Timestamp) -> String {
    jiff::Timestamp::from(time).strftime("%Y-%m-%d %H:%M:%S").to_string()
}

fn relative(time: Timestamp, now: Timestamp) -> String {
    let length = length(time.millis().abs_diff(now.millis()) / 1000);
    if time > now { format!("in {length}") } else { format!("{length} ago") }
}

fn length(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7200 => format!("{} min", seconds / 60),
        7200..172_800 => format!("{} h", seconds / 3600),
        _ => format!("{} days", seconds / 86_400),
    }
}
