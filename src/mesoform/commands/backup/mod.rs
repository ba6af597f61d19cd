//! `mesoform backup`: the subcommands for scheduled backups, and `quorum` for a file on this machine.

mod quorum;

use super::backup_source::{location, read_key};
use super::image::upload::size;
use super::session::{Session, print_event};
use crate::cli::{BackupAction, BackupArgs, ScheduleArgs};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use anyhow::Context as _;
use mesoform_api::Route as _;
use mesoform_api::backups::{BACKUP_SECRET, BackupSettings, BackupStatus};
use mesoform_api::routes::{
    ConfirmRestore, RemoveSecret, ScheduleBackups, ShowBackups, StartBackup,
};
use mesoform_backups::Key;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// After this many answers without a running backup, a new leader may not know the request.
const MAX_IDLE_POLLS: u32 = 20;

pub async fn run(mut args: BackupArgs) -> anyhow::Result<Exit> {
    let Some(action) = args.action.take() else { return quorum::run(args).await };
    let session = &Session::new(action.api()).await?;
    let result = match action {
        BackupAction::List(_) => {
            return print(session, &session.client.ask(ShowBackups.call()).await?);
        }
        BackupAction::Now(_) => return now(session).await,
        BackupAction::Schedule(args) => schedule(session, args).await?,
        BackupAction::Confirm(_) => {
            session.client.ask(ConfirmRestore.call()).await?;
            "the cluster runs its jobs, backups and notifications".to_owned()
        }
        BackupAction::Unschedule(_) => {
            session.client.ask(RemoveSecret.at(&[BACKUP_SECRET])).await?;
            "no further backups are made; the existing ones stay".to_owned()
        }
    };
    session.say(&result, "summary", json!({ "message": result })).map(|()| Exit::Success)
}

async fn schedule(session: &Session, args: ScheduleArgs) -> anyhow::Result<String> {
    let (file, name) = (&args.backup_key, args.backup_key.display());
    if file.symlink_metadata().is_err() {
        mesoform_files::write_durable(file, Key::generate().to_text().as_bytes(), 0o600)
            .with_context(|| format!("cannot write {name}"))?;
        session.warn(&format!("{name} is a new key; keep a copy away from this machine, since nothing else opens the backups"));
    }
    let (location, recipient) = (location(&args.location, &args.s3), read_key(file)?.recipient());
    let settings =
        BackupSettings { location, recipient, schedule: args.cron, keep_seconds: args.keep };
    let status = session.client.ask(ScheduleBackups.call().body(&settings)).await?;
    warn_of_omissions(session, &status);
    Ok(format!(
        "backups go to {} at {:?} (UTC); `mesoform backup list` shows them",
        status.url.unwrap_or_default(),
        settings.schedule
    ))
}

async fn now(session: &Session) -> anyhow::Result<Exit> {
    let (requested, mut idle_polls) = (session.client.ask(StartBackup.call()).await?, 0);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let mut status = session.client.ask(ShowBackups.call()).await?;
        if status.last_attempt >= Some(requested) {
            status.backups.retain(|backup| backup.time >= requested);
            return print(session, &status);
        }
        idle_polls += u32::from(status.running_since.is_none());
        if idle_polls > MAX_IDLE_POLLS {
            idle_polls = 0;
            session.client.ask(StartBackup.call()).await?;
        }
    }
}

fn warn_of_omissions(session: &Session, status: &BackupStatus) {
    if !status.omitted_apps.is_empty() {
        session.warn(&format!("the volumes of {} are in no backup; set the label MESOFORM_BACKUP or MESOFORM_BACKUP_COMMAND", status.omitted_apps.join(", ")));
    }
}

fn print(session: &Session, status: &BackupStatus) -> anyhow::Result<Exit> {
    let exit = if status.problems.is_empty() { Exit::Success } else { Exit::HostFailed };
    if session.is_json() {
        print_event("backups", status);
        return Ok(exit);
    }
    let mut table = Table::new(&["TIME", "CLUSTER", "DATA", "VOLUMES OF"]);
    for backup in &status.backups {
        let failed = backup.failed_apps.iter().map(|app| format!("{app} (failed)"));
        let apps =
            BTreeSet::from_iter(backup.volumes.iter().map(|it| it.app.clone()).chain(failed));
        let (cluster, bytes) = (
            if backup.has_quorum { "saved" } else { "pruned" },
            backup.volumes.iter().map(|it| it.bytes).sum(),
        );
        table.row(vec![
            backup.time.to_string(),
            cluster.to_owned(),
            size(bytes),
            one_line(&Vec::from_iter(apps).join(", ")),
        ]);
    }
    let mut lines = vec![status.url.as_ref().map_or(
        "no backups are scheduled; see `mesoform backup schedule --help`".to_owned(),
        |url| format!("location: {url}"),
    )];
    lines.extend(status.running_since.map(|time| format!("running since: {time}")));
    lines.extend(status.next_at.map(|time| format!("next: {time}")));
    lines.extend(status.problems.iter().map(|it| format!("problem: {}; {}", it.cause, it.cure)));
    let table = if status.backups.is_empty() { String::new() } else { table.text(render::width()) };
    render::print_result(&lines.iter().fold(table, |text, line| text + &one_line(line) + "\n"))?;
    warn_of_omissions(session, status);
    Ok(exit)
}
