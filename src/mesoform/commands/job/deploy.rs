//! `mesoform job deploy`.

use super::status;
use crate::cli::{ApiOptions, RiskOptions};
use crate::commands::definitions::diff;
use crate::commands::definitions::export;
use crate::commands::definitions::files::LocalFiles;
use crate::commands::definitions::{Definition, Files, Mistake};
use crate::commands::definitions::{mistakes_in, report, values, variables, warn};
use crate::commands::risks::Consent;
use crate::commands::session::{Session, print_event, print_warning};
use crate::exit::Exit;
use crate::render::{self, count, one_line};
use mesoform_api::Route as _;
use mesoform_api::deploy::Action;
use mesoform_api::jobs::{JobPlan, JobPlanList, JobState};
use mesoform_api::routes::DeployJobs;
use serde_json::json;
use std::path::PathBuf;

/// With more jobs, the output does not say when each runs next.
const MAX_DESCRIBED: usize = 20;

pub async fn run(
    api: &ApiOptions,
    paths: &[PathBuf],
    check: bool,
    suspended: bool,
    risks: &RiskOptions,
) -> anyhow::Result<Exit> {
    let Files { mut definitions, mut mistakes, mut warnings, .. } = Files::read_jobs(paths);
    warnings.extend(variables::warnings(&mut definitions));
    warnings.iter().for_each(|warning| print_warning(api.output, &warning.to_string()));
    if suspended {
        export::disable(&mut definitions);
    }
    let session = match Session::new(api).await {
        Ok(session) => session.with_consent(Consent::new(risks, false)),
        Err(error) => {
            return Err(if mistakes.is_empty() { error } else { report(api.output, mistakes) });
        }
    };
    let mut files = LocalFiles::default();
    files.attach(&session, &mut definitions);
    mistakes.append(&mut files.mistakes);
    if !mistakes.is_empty() {
        // The scheduler finds the mistakes in the readable files, if it can be reached.
        if !definitions.is_empty()
            && let Ok(Err(others)) = send(&session, &definitions, true).await
        {
            mistakes.extend(others);
        }
        return Err(report(api.output, mistakes));
    }
    if suspended && !check {
        export::refuse_to_disable(
            &send(&session, &definitions, true).await?.map_err(|it| report(api.output, it))?,
        )?;
    }
    files.upload(&session, check).await?;
    let changes =
        send(&session, &definitions, check).await?.map_err(|it| report(api.output, it))?;
    show(&session, &changes, check, check).await
}

/// Prints what has changed, or with `check` what would.
pub async fn show(
    session: &Session,
    changes: &[JobPlan],
    check: bool,
    needs_secrets: bool,
) -> anyhow::Result<Exit> {
    let missing = Vec::from_iter(
        changes
            .iter()
            .flat_map(|job| job.missing_secrets.iter().map(|it| format!("{}: {it}", job.name))),
    );
    missing.iter().for_each(|cause| session.warn(cause));
    let exit = if needs_secrets && !missing.is_empty() { Exit::HostFailed } else { Exit::Success };
    let changed = changes.iter().filter(|job| job.change != Action::None).count();
    if changes.iter().any(|job| job.change != Action::None && job.runs_at_once.is_none()) {
        session.warn(
            "this scheduler does not say whether a job runs at once; `mesoform up` upgrades it",
        );
    }
    if session.is_json() {
        changes.iter().for_each(|job| print_event("change", job));
        print_event("summary", json!({ "check": check, "changed": changed }));
        return Ok(exit);
    }
    let mut text = String::new();
    for JobPlan { name, change, announcement, differences, .. } in changes {
        let verb = match (change, check) {
            (Action::Create, true) => "would be created",
            (Action::Create, false) => "was created",
            (Action::None, _) => "is unchanged",
            (_, true) => "would be updated",
            (_, false) => "was updated",
        };
        let next = match check || changes.len() > MAX_DESCRIBED {
            true => None,
            false => next_run(session, name).await,
        };
        let run = announcement.as_ref().map(|text| format!("; {text}")).unwrap_or_default();
        text += &(one_line(&format!("{name} {verb}{run}{}", next.unwrap_or_default())) + "\n");
        text += &diff(differences, session.style);
    }
    if check {
        text += &format!("{} would be made; nothing was changed\n", count(changed, "change"));
    }
    render::print_result(&text)?;
    Ok(exit)
}

/// The changes, or the mistakes in the definitions. Prints the warnings.
async fn send(
    session: &Session,
    definitions: &[Definition],
    check: bool,
) -> anyhow::Result<Result<Vec<JobPlan>, Vec<Mistake>>> {
    let (client, call) = (&session.client, DeployJobs.call().body(&values(definitions).into()));
    let result = if check { client.dry_run(call).await } else { session.change(call).await };
    match result {
        Ok(JobPlanList { jobs, warnings }) => {
            warn(session, definitions, &warnings);
            Ok(Ok(jobs))
        }
        Err(error) => mistakes_in(error, session, definitions).map(Err),
    }
}

async fn next_run(session: &Session, name: &str) -> Option<String> {
    let job = status::find(&session.client, name).await.ok()?;
    Some(match job.next_runs.first() {
        Some(next) => format!("; next run: {}", next.local),
        None if job.row.state == JobState::Disabled => "; it is disabled".to_owned(),
        None if job.row.parents.is_empty() => return None,
        None => format!("; it runs {}", status::trigger(&job.row)),
    })
}
