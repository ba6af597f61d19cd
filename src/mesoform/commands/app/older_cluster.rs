//! For clusters that have not been upgraded yet: version 0.4 needs several requests for a release, and version 0.5 cannot
//! choose the version for a rollback.

use super::history::{History, definition};
use super::remove;
use crate::cli::{ChangeOptions, RollbackArgs, WaitOptions};
use crate::commands::definitions::Definition;
use crate::commands::image::upload::keep;
use crate::commands::job;
use crate::commands::session::Session;
use crate::exit::Exit;
use anyhow::{anyhow, bail, ensure};
use mesoform_api::apps::AppStatus;
use mesoform_api::deploy::DeployPlan;
use mesoform_api::releases::ReleaseRequest;
use mesoform_api::routes::{Deploy, DeployJobs, SetSecret};
use mesoform_api::{Call, Route as _};
use mesoform_oci::{file_digest, image_digest};
use serde_json::Value;

pub async fn dry_run(
    session: &Session,
    call: Call<Deploy>,
    release: &ReleaseRequest,
    only_validates: bool,
) -> anyhow::Result<DeployPlan> {
    let call = if only_validates { Deploy.call() } else { call };
    let mut plan = session.client.dry_run(call.body(&release.apps.clone().into())).await?;
    if !release.jobs.is_empty() {
        let jobs =
            session.client.dry_run(DeployJobs.call().body(&release.jobs.clone().into())).await;
        plan.jobs = jobs
            .map_err(|error| {
                anyhow!("the jobs: {error}; `mesoform job deploy FILE --check` has the details")
            })?
            .jobs;
    }
    // The plan cannot know the secrets that are set first.
    plan.apps
        .iter_mut()
        .filter(|_| !release.secrets.is_empty())
        .for_each(|app| app.missing_secrets.clear());
    Ok(plan)
}

pub fn check(
    plan: &DeployPlan,
    release: &ReleaseRequest,
    canary_percent: Option<u8>,
    options: &ChangeOptions,
) -> anyhow::Result<()> {
    let too_old = |what| {
        format!(
            "the cluster's scheduler is too old for {what}; nothing was changed; run `mesoform up`"
        )
    };
    ensure!(canary_percent.is_none() || plan.canary.is_some(), too_old("--canary"));
    let has_migration = plan.apps.iter().any(|app| app.pre_deploy_task.is_some());
    ensure!(
        !(options.wait.no_wait && has_migration) || release.jobs.is_empty(),
        too_old("jobs and a migration with --no-wait")
    );
    Ok(())
}

pub async fn send(
    session: &Session,
    call: Call<Deploy>,
    release: &ReleaseRequest,
    options: &ChangeOptions,
    is_rollback: bool,
) -> anyhow::Result<DeployPlan> {
    for digest in
        Vec::from_iter(release.apps.iter().filter(|_| is_rollback).flat_map(stored_content))
    {
        ensure!(
            keep(session, &digest).await?,
            "the image or the files of this version were pruned; nothing was changed"
        );
    }
    for (name, value) in &release.secrets {
        session.client.ask(SetSecret.at(&[name]).body(value)).await?;
    }
    if !release.remove_first.is_empty() {
        let wait = WaitOptions { no_wait: false, ..options.wait };
        remove::run(
            session,
            &release.remove_first,
            true,
            &ChangeOptions { wait, ..options.clone() },
        )
        .await?;
    }
    session.change(call.body(&release.apps.clone().into())).await
}

pub async fn finish(
    session: &Session,
    release: &ReleaseRequest,
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    if !release.remove_last.is_empty() {
        remove::run(session, &release.remove_last, true, options).await?;
    }
    if release.jobs.is_empty() {
        return Ok(Exit::Success);
    }
    let plans = session.client.ask(DeployJobs.call().body(&release.jobs.clone().into())).await?;
    job::deploy::show(session, &plans.jobs, false, !options.force).await
}

/// The version that `args` name, or else the latest one that has other settings.
pub async fn earlier_version(
    session: &Session,
    id: &str,
    apps: &[AppStatus],
    args: &RollbackArgs,
) -> anyhow::Result<Definition> {
    let Some(app) = apps.iter().find(|app| app.id == id) else {
        bail!(
            "the cluster's scheduler is too old to roll back a group; name one of its apps, or run `mesoform up`"
        );
    };
    let (client, history) = (&session.client, History::read(&session.client, id).await?);
    let current = definition(client, id, app.version.as_deref().unwrap_or_default()).await?;
    let candidates = match &args.version {
        Some(start) => Vec::from_iter(history.versions().iter().filter(|it| it.starts_with(start))),
        None => history.usable_versions().collect(),
    };
    ensure!(
        args.version.is_none() || candidates.len() == 1,
        "name one of the versions of {id}:\n  {}",
        history.versions().join("\n  ")
    );
    for version in candidates {
        let mut earlier = definition(client, id, version).await?;
        let mut fields = earlier.as_object().into_iter().flatten();
        let ignored = ["version", "versionInfo", "instances", "scaling"];
        let differs =
            fields.any(|(name, it)| !ignored.contains(&name.as_str()) && current[name] != *it);
        if let Some(count) = earlier.get_mut("instances").filter(|_| args.keep_instances) {
            *count = app.wanted.into();
        }
        if differs || args.version.is_some() {
            return Ok(Definition::new(version, earlier));
        }
    }
    bail!(no_version(session, id))
}

pub fn no_version(session: &Session, app: &str) -> String {
    let [show, remove] = ["show", "remove"].map(|verb| session.command(&format!("{verb} {app}")));
    format!(
        "{app} has no earlier version that differs and became ready; {show} lists its versions, and \
         {remove} removes the app"
    )
}

/// The digests of the images and files in a definition that the cluster stores.
fn stored_content(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => {
            Vec::from_iter(image_digest(text).or(file_digest(text)).map(String::from))
        }
        Value::Array(items) => items.iter().flat_map(stored_content).collect(),
        Value::Object(fields) => fields.values().flat_map(stored_content).collect(),
        _ => Vec::new(),
    }
}
