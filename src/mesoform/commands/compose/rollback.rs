//! `mesoform compose rollback`.

use super::project::Deployed;
use crate::cli::RollbackArgs;
use crate::commands::app::rollback::{Attempt, attempt};
use crate::commands::confirm::has_terminal;
use crate::exit::Exit;
use anyhow::bail;

const UNDONE: &str = "the last release has failed or was refused, and is not running";

/// After a failed release, a person wants to go further back, and a pipeline does not. So this asks, or fails.
pub async fn run(
    project: &Deployed,
    service: Option<&str>,
    mut args: RollbackArgs,
) -> anyhow::Result<Exit> {
    let session = &project.session;
    loop {
        let chosen = match attempt(session, &args.id, &args).await? {
            Attempt::Made(exit) => return Ok(exit),
            Attempt::AlreadyUndone(chosen) => chosen,
        };
        let mut message = format!("{UNDONE}; nothing was changed");
        if let Some(version) = chosen.version.filter(|_| args.version.is_none()) {
            if has_terminal() && !args.yes && chosen.kept.is_empty() {
                let line = format!(
                    "{} returns to {version}, before the running release; {UNDONE}",
                    args.id
                );
                session.confirm("rolls back on", vec![line]).await?;
                args.version = Some(version);
                continue;
            }
            let service = service.map(|name| format!(" {name}")).unwrap_or_default();
            let further = project.command(&format!("rollback{service} --to {version}"));
            message += &format!(". To go back before the running one, run {further}");
        }
        for (app, version) in &chosen.kept {
            let command = session.command(&format!("rollback {app} {version}"));
            message += &format!(
                ". {app} has kept its new version, and {command} returns it to the one before"
            );
        }
        bail!(message);
    }
}
