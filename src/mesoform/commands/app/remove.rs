//! `mesoform app remove`.

use super::goal::Goal;
use super::lookup::{absolute, is_at, not_found};
use super::status::{self, Detail};
use super::{volumes, wait};
use crate::cli::ChangeOptions;
use crate::commands::api::ApiClient;
use crate::commands::session::Session;
use crate::exit::{CommandError, Exit};
use crate::render::count;
use anyhow::bail;
use axum::http::Method;
use mesoform_api::Route as _;
use mesoform_api::apps::AppStatus;
use mesoform_api::routes::RemoveApp;
use serde::Deserialize;
use std::collections::BTreeSet;

#[derive(Deserialize)]
struct Group {
    id: String,
    groups: Vec<Group>,
}

impl Group {
    fn contains(&self, path: &str) -> bool {
        self.id == path || self.groups.iter().any(|group| group.contains(path))
    }
}

pub async fn run(
    session: &Session,
    ids: &[String],
    is_confirmed: bool,
    options: &ChangeOptions,
) -> anyhow::Result<Exit> {
    let all: BTreeSet<String> = ids.iter().map(|id| absolute(id)).collect();
    // An empty variable in a script must not remove all apps.
    if all.contains("/") {
        bail!(CommandError::Usage("the root group cannot be removed; name apps or groups".into()));
    }
    let is_in_other = |path: &str| all.iter().any(|other| other != path && is_at(path, other));
    let paths: Vec<&str> = all.iter().map(String::as_str).filter(|it| !is_in_other(it)).collect();
    let mut apps = status::read(&session.client, &paths, Detail::Counts).await?;
    apps.retain(|app| app.version.is_some() && paths.iter().any(|path| is_at(&app.id, path)));
    let describe = |app: &AppStatus| format!("{} with {}", app.id, count(app.running, "instance"));
    let mut lines: Vec<String> = apps.iter().map(describe).collect();
    let mut goals: Vec<Goal> = apps.iter().map(|app| Goal::removed(&app.id)).collect();
    for path in paths.iter().filter(|path| !apps.iter().any(|app| is_at(&app.id, path))) {
        check_group(&session.client, path).await?;
        lines.push(format!("the empty group {path}"));
        goals.push(Goal::removed(path));
    }
    if !is_confirmed {
        lines.extend(volumes::after_removal(&session.client, &goals).await?);
        session.confirm_removal(lines).await?;
    }
    let mut deployment = None;
    for path in paths {
        // As in Marathon, the removal of a single app always replaces its deployment.
        let started = match apps.iter().any(|app| app.id == path) {
            true => session.change(RemoveApp.at(&[path])).await?,
            false => {
                let target = format!("/v2/groups{path}?force={}", options.force);
                session.change_at(Method::DELETE, &target, None).await?
            }
        };
        deployment = Some(started.deployment_id);
    }
    wait::finish(session, deployment.as_deref(), &goals, options.wait).await
}

async fn check_group(client: &ApiClient, path: &str) -> anyhow::Result<()> {
    let root: Group = client.get("/v2/groups?embed=group.groups").await?;
    if root.contains(path) { Ok(()) } else { Err(not_found(client, path).await) }
}
