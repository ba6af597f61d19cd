//! What follows the deployment of a project.

use crate::commands::session::Session;
use mesoform_api::Route as _;
use mesoform_api::routes::{ChangeApp, ListSecrets, Overview, RemoveSecret};
use mesoform_compose::{Surroundings, Translation};
use mesoform_mesos::TaskState;
use serde_json::json;

/// The earlier contents of a config that stay for rollbacks.
const KEPT_CONTENTS: usize = 20;

pub async fn remove_old_configs(
    session: &Session,
    translation: &Translation,
) -> anyhow::Result<()> {
    let configs =
        translation.secrets.keys().filter(|name| name.split('/').nth(1) == Some("configs"));
    let configs = Vec::from_iter(configs.filter_map(|name| Some(name.rsplit_once('/')?.0)));
    if configs.is_empty() {
        return Ok(());
    }
    let mut unused = session.client.ask(ListSecrets.call()).await?.secrets;
    unused.retain(|it| it.apps.is_empty() && it.jobs.is_empty());
    unused.sort_by_key(|it| std::cmp::Reverse(it.changed_at));
    for config in configs {
        let own = unused
            .iter()
            .filter(|it| it.name.rsplit_once('/').is_some_and(|(name, _)| name == config));
        for old in Vec::from_iter(own.skip(KEPT_CONTENTS)) {
            session.client.ask(RemoveSecret.at(&[&old.name])).await?;
        }
    }
    Ok(())
}

/// Suspends the new services that Compose would leave ended, and that would otherwise repeat their work for ever.
pub async fn suspend_ended(
    session: &Session,
    before: &Surroundings,
    translation: &Translation,
) -> anyhow::Result<()> {
    let apps = session.client.ask(Overview.call()).await?.apps;
    let ends = Vec::from_iter(apps.into_iter().filter_map(|app| {
        app.last_failure.filter(|end| {
            end.state == TaskState::Finished || end.message.contains("exited with status")
        })
    }));
    for app in &translation.apps {
        let id = app.id.clone();
        let reason = match ends.iter().find(|end| end.app_id == id).map(|end| end.state) {
            Some(TaskState::Finished) if app.may_end => {
                "has ended with status 0, and is suspended; for a command that is to run once, add `restart: \"no\"`"
            }
            Some(TaskState::Failed) if app.never_restarts => {
                "has failed, and is suspended until the next deployment"
            }
            _ => continue,
        };
        if before.apps.get(&id).is_none_or(|it| it["instances"] == 0) {
            session
                .change(ChangeApp.at(&[&id]).with("force", true).body(&json!({ "instances": 0 })))
                .await?;
            session.warn(&format!("{}: {} {reason}", app.place, app.service));
        }
    }
    Ok(())
}
