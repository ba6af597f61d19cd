//! `mesoform app rollback`.

use super::goal::Goal;
use super::history::{History, definition};
use super::lookup::find_app;
use super::release::{Mode, Release};
use super::wait;
use crate::cli::RollbackArgs;
use crate::commands::api::query_value;
use crate::commands::definitions::Definition;
use crate::commands::session::Session;
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::{Context as _, bail};
use axum::http::Method;
use mesoform_api::apps::{AppStatus, VersionOutcome};
use mesoform_api::deploy::Started;
use mesoform_api::risks::{Risk, RiskKind};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// How many versions are searched for an earlier rollback.
const RECENT_VERSIONS: usize = 10;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Deployment {
    id: String,
    affected_apps: Vec<String>,
    affected_pods: Vec<String>,
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    actions: Vec<Action>,
}

#[derive(Deserialize)]
struct Action {
    action: String,
    #[serde(alias = "pod")]
    app: String,
}

pub async fn run(session: &Session, args: &RollbackArgs) -> anyhow::Result<Exit> {
    let client = &session.client;
    let app = find_app(client, &args.id).await?;
    let history = History::read(client, &app.id).await?;
    if let (Some(deployment), None) = (&app.deployment, &args.version) {
        return undo_deployment(session, deployment, &history, args).await;
    }
    let current = definition(client, &app.id, app.version.as_deref().unwrap_or_default()).await?;
    let version = match &args.version {
        Some(start) => named(&app.id, history.versions(), start)?,
        None => previous(session, &app, &current, &history, args.keep_instances)
            .await?
            .with_context(|| no_version(session, &app.id))?,
    };
    let mut earlier = definition(client, &app.id, version).await?;

    if history.outcome(version) == VersionOutcome::NeverReady {
        session.warn(&format!("the version {version} never became ready"));
    }
    if args.version.is_none() && settings(&earlier, false) == settings(&current, false) {
        let command = session.command(&format!("rollback {} --keep-instances", app.id));
        session.warn(&format!(
            "this only undoes a scaling; {command} returns to the previous release"
        ));
    }
    if args.keep_instances {
        keep_count(&app, &current, &mut earlier);
    }
    if !session.is_json() {
        render::print_result(&format!("returning to the version {}\n", one_line(version)))?;
    }
    let mode = Mode::of_rollback(args);
    let is_guess = args.version.is_none() && settings(&earlier, false) != settings(&current, false);
    let mut release = Release::new(session, mode, vec![Definition::new(version, earlier)], 0);
    if is_guess {
        release.risks.extend(risk_of_repeating(session, &app.id, &current, &history).await?);
    }
    release.apply().await
}

pub fn keep_count(app: &AppStatus, current: &Value, earlier: &mut Value) {
    for path in ["/instances", "/scaling/instances"] {
        if let (Some(count), Some(kept)) = (earlier.pointer_mut(path), current.pointer(path)) {
            // The history does not follow an automatic number.
            *count = if app.is_autoscaled() { app.wanted.into() } else { kept.clone() };
        }
    }
}

pub async fn risk_of_repeating(
    session: &Session,
    app: &str,
    current: &Value,
    history: &History,
) -> anyhow::Result<Option<Risk>> {
    let loss = format!(
        "the last release of {app} has been undone already; this would leave the version that it has returned to"
    );
    let safe_way = format!("Name a version from {}", session.command(&format!("show {app}")));
    Ok(has_returned(session, app, current, history)
        .await?
        .then(|| Risk::new(RiskKind::SecondRollback, loss, safe_way)))
}

fn named<'a>(app: &str, versions: &'a [String], start: &str) -> anyhow::Result<&'a str> {
    let matching: Vec<&String> = versions.iter().filter(|it| it.starts_with(start)).collect();
    match matching[..] {
        [version] => Ok(version),
        [] => bail!("{app} has no version {start}; it has:\n  {}", versions.join("\n  ")),
        _ => bail!("several versions of {app} begin with {start}:\n  {}", versions.join("\n  ")),
    }
}

/// The latest ready version with another definition. A restart creates a version with the same one.
pub async fn previous<'a>(
    session: &Session,
    app: &AppStatus,
    current: &Value,
    history: &'a History,
    keep_instances: bool,
) -> anyhow::Result<Option<&'a str>> {
    let with_count = !keep_instances && !app.is_autoscaled();
    for version in history.rollback_candidates() {
        let earlier = definition(&session.client, &app.id, version).await?;
        if settings(&earlier, with_count) != settings(current, with_count) {
            return Ok(Some(version));
        }
    }
    Ok(None)
}

/// Whether the app had its `current` definition before, and another one since.
async fn has_returned(
    session: &Session,
    app: &str,
    current: &Value,
    history: &History,
) -> anyhow::Result<bool> {
    let mut all = vec![current.clone()];
    for version in history.versions().iter().skip(1).take(RECENT_VERSIONS) {
        all.push(definition(&session.client, app, version).await?);
    }
    let mut all = Vec::from_iter(all.iter().map(|it| settings(it, false)));
    all.dedup();
    Ok(is_return(&all))
}

/// `definitions` begins with the latest. A second attempt at a release that was undone is no return.
fn is_return<T: PartialEq>(definitions: &[T]) -> bool {
    definitions.split_first().is_some_and(|(latest, earlier)| {
        earlier.contains(latest) && !(earlier.get(1) == Some(latest) && is_return(earlier))
    })
}

fn no_version(session: &Session, app: &str) -> String {
    let [show, remove] = ["show", "remove"].map(|verb| session.command(&format!("{verb} {app}")));
    format!(
        "{app} has no earlier version that differs and became ready; {show} lists its versions, and \
         {remove} removes the app"
    )
}

/// The fields in which two versions of an app or a pod are compared.
pub fn settings(definition: &Value, with_count: bool) -> BTreeMap<&String, &Value> {
    let fields = definition.as_object().into_iter().flatten();
    let compared = fields.filter(|(name, _)| match name.as_str() {
        "version" | "versionInfo" => false,
        "instances" | "scaling" => with_count,
        _ => true,
    });
    compared.collect()
}

pub async fn undo_deployment(
    session: &Session,
    id: &str,
    history: &History,
    args: &RollbackArgs,
) -> anyhow::Result<Exit> {
    let running: Vec<Deployment> = session.client.get("/v2/deployments").await?;
    let deployment = running.into_iter().find(|deployment| deployment.id == id);
    let deployment = deployment.context("the deployment has just ended; nothing was changed")?;
    let affected = [&deployment.affected_apps[..], &deployment.affected_pods].concat();
    let actions = deployment.steps.iter().flat_map(|step| &step.actions);
    let created: Vec<&String> =
        actions.filter(|it| it.action.starts_with("Start")).map(|it| &it.app).collect();
    if let [app] = &affected[..]
        && created.is_empty()
        && history.rollback_candidates().is_empty()
    {
        bail!(no_version(session, app));
    }
    if args.keep_instances {
        session.warn("--keep-instances has no effect on the rollback of a running deployment");
    }
    if !created.is_empty() && !args.yes {
        let line = |app: &&String| format!("{app}, which the running deployment has created");
        let removed: Vec<Goal> = created.iter().map(|app| Goal::removed(app)).collect();
        let volumes = super::volumes::after_removal(&session.client, &removed).await?;
        session.confirm_removal(created.iter().map(line).chain(volumes).collect()).await?;
    } else if affected.len() > 1 && !args.yes {
        let line = format!(
            "This undoes the running deployment for all of its apps: {}",
            affected.join(", ")
        );
        anyhow::ensure!(
            crate::commands::confirm::confirm_on_terminal(vec![line]).await,
            "not confirmed; nothing was changed"
        );
    }
    let path = format!("/v2/deployments/{}", query_value(id));
    let started: Started = session.change_at(Method::DELETE, &path, None).await?;
    if !session.is_json() {
        let apps = one_line(&affected.join(", "));
        render::print_result(&format!("undoing the running deployment of {apps}\n"))?;
    }

    let goal = |app: &String| match created.contains(&app) {
        true => Goal::removed(app),
        false => Goal::running(app, &started.version),
    };
    let goals: Vec<Goal> = affected.iter().map(goal).collect();
    wait::finish(session, Some(&started.deployment_id), &goals, args.change.wait).await
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_second_attempt_can_be_rolled_back() {
        let histories: [&[u8]; 5] =
            [&[2, 1], &[1, 2, 1], &[2, 1, 2, 1], &[1, 2, 1, 2, 1], &[1, 3, 2, 1]];
        assert_eq!(histories.map(super::is_return), [false, true, false, true, true]);
    }
}
