//! The wait of `mesoform app deploy --canary` for a promotion or a rollback.

use super::goal::Goal;
use super::status::{self, Detail, duration};
use crate::commands::api::ApiClient;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::session::{Session, print_event};
use crate::exit::CommandError;
use crate::render::{self, Table, one_line};
use anyhow::bail;
use mesoform_api::Route as _;
use mesoform_api::apps::AppStatus;
use mesoform_api::requests::{CanaryFigures, VersionFigures};
use mesoform_api::routes::ShowCanary;
use mesoform_cluster::RunError;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The pause between two reports is a fifth of the time so far, within these limits.
const MIN_REPORT_PAUSE: Duration = Duration::from_secs(2);
const MAX_REPORT_PAUSE: Duration = Duration::from_secs(60);

/// Shows the figures of both versions until the canary of `goal` is promoted. Returns false if it is rolled back.
pub async fn await_decision(session: &Session, goal: &Goal) -> anyhow::Result<bool> {
    let choice = choice(session, &goal.app);
    if !session.is_json() {
        render::print_result(&format!(
            "the canary of {} is ready; {choice}\n",
            one_line(&goal.app)
        ))?;
    }
    let app = tokio::select! {
        app = report_until_decided(session, goal) => app?,
        _ = ctrl_c() => {
            bail!(CommandError::Interrupted(format!("interrupted; the canary keeps running; {choice}")))
        }
    };
    if app.is_none_or(|app| app.version != goal.version) {
        return Ok(false);
    }
    if !session.is_json() {
        render::print_result("the canary was promoted\n")?;
    }
    Ok(true)
}

pub fn choice(session: &Session, app: &str) -> String {
    let [promote, rollback] =
        ["promote", "rollback"].map(|verb| session.command(&format!("{verb} {app}")));
    format!("run {promote} or {rollback}")
}

/// Returns the app, if it still exists.
async fn report_until_decided(session: &Session, goal: &Goal) -> anyhow::Result<Option<AppStatus>> {
    let (began, mut shown) = (Instant::now(), None);
    let mut next_report = began;
    loop {
        match status::read(&session.client, &[&goal.app], Detail::Counts).await {
            Ok(apps) => match apps.into_iter().find(|app| app.id == goal.app) {
                Some(app) if app.canary.is_some() && app.version == goal.version => {
                    app.problem
                        .iter()
                        .filter(|_| Instant::now() >= next_report)
                        .for_each(|it| session.warn(&it.cause));
                }
                decided => return Ok(decided),
            },
            Err(error) if error.is::<RunError>() => {
                session.warn_once("no scheduler answers; trying again")
            }
            Err(error) => return Err(error),
        }
        if Instant::now() >= next_report {
            next_report =
                Instant::now() + (began.elapsed() / 5).clamp(MIN_REPORT_PAUSE, MAX_REPORT_PAUSE);
            let new =
                figures(&session.client, &goal.app).await.filter(|new| shown.as_ref() != Some(new));
            match &new {
                Some(new) if session.is_json() => print_event("canary", new),
                Some(new) => render::print_result(&format!("\n{}", text(new)))?,
                None => {}
            }
            shown = new.or(shown);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// `None` if the app has no canary, or the cluster no balancer.
pub async fn figures(client: &ApiClient, app: &str) -> Option<CanaryFigures> {
    client.ask(ShowCanary.at(&[app])).await.ok()
}

pub fn text(figures: &CanaryFigures) -> String {
    let mut table = Table::new(&["", "VERSION", "REQUESTS", "ERRORS", "MEDIAN", "99%"]);
    for (name, of_version) in [("stable", &figures.stable), ("canary", &figures.canary)] {
        let VersionFigures { version, requests, errors, median_millis, p99_millis } = of_version;
        let errors = match errors {
            0 => "0".to_owned(),
            _ => format!("{errors} ({:.1}%)", 100.0 * *errors as f64 / *requests as f64),
        };
        let [median, p99] =
            [median_millis, p99_millis].map(|time| time.map_or("-".to_owned(), duration));
        table.row(vec![
            name.to_owned(),
            version.clone(),
            requests.to_string(),
            errors,
            median,
            p99,
        ]);
    }
    let notices: String = figures.notices.iter().map(|notice| one_line(notice) + "\n").collect();
    table.text(render::width()) + &notices
}
