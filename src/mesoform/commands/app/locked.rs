//! Explains why a running deployment refuses a change.

use super::status::{self, Detail, readiness};
use crate::commands::session::{Locked, Session};
use crate::render::one_line;
use anyhow::anyhow;

/// The number of apps that the message names.
const MAX_BLOCKERS: usize = 5;

/// Other errors stay as they are.
pub async fn explain(session: &Session, error: anyhow::Error) -> anyhow::Error {
    let Some(Locked(deployments)) = error.downcast_ref() else { return error };
    let mut apps = status::read(&session.client, &[], Detail::Counts).await.unwrap_or_default();
    apps.retain(|app| {
        app.blocked_by.is_empty()
            && app.deployment.as_ref().is_some_and(|id| deployments.contains(id))
    });
    apps.sort_by_key(|app| (app.problem.is_none(), app.trouble().is_none()));
    let mut text = error.to_string();
    for app in apps.iter().take(MAX_BLOCKERS) {
        let cause = app
            .pre_deploy
            .as_deref()
            .or(app.trouble())
            .map_or_else(|| readiness(app), str::to_owned);
        text += &format!("\n  it waits for {}", one_line(&format!("{}: {cause}", app.id)));
    }
    if apps.iter().any(|app| app.pre_deploy.is_some()) {
        return anyhow!("{text}\ntry again when that has ended");
    }
    if let Some(app) = apps.iter().find(|app| app.canary.is_some()) {
        let choice = super::canary::choice(session, &one_line(&app.id));
        return anyhow!("{text}\n{choice}, or replace the canary with `--canary PERCENT --force`");
    }
    let undo = apps
        .iter()
        .find(|app| app.version.is_some())
        .map(|app| session.command(&format!("rollback {}", one_line(&app.id))));
    let undo = undo.map(|undo| format!(", or undo that deployment with {undo}"));
    anyhow!("{text}\nadd --force to make this change anyway{}", undo.unwrap_or_default())
}
