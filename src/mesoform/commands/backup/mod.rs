//! `mesoform backup`: the subcommands for scheduled backups, and `quorum` for a file on this machine.

mod quorum;
mod verify;

use super::api::ErrorResponse;
use super::app::status::age;
use super::backup_source::{location, read_key};
use super::image::upload::size;
use super::risks::Consent;
use super::risks::Declined;
use super::session::{Session, print_event};
use crate::cli::{BackupAction, BackupArgs, ScheduleArgs, VolumesOption};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use anyhow::Context as _;
use mesoform_api::backups::{BACKUP_SECRET, Backup, BackupSettings, BackupStatus, VolumeSelection};
use mesoform_api::monitoring::Kind;
use mesoform_api::risks::OpenRisks;
use mesoform_api::routes::{
    AcceptShrink, ConfirmRestore, PruneBackups, RemoveSecret, ScheduleBackups, ShowBackups,
    StartBackup,
};
use mesoform_api::{Route as _, Timestamp};
use mesoform_backups::Key;
use serde_json::json;
use std::collections::BTreeSet;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// After this many answers without a running backup, a new leader may not know the request.
const MAX_IDLE_POLLS: u32 = 20;

pub async fn run(mut args: BackupArgs) -> anyhow::Result<Exit> {
    let Some(action) = args.action.take() else { return quorum::run(args).await };
    let session =
        &Session::new(action.api()).await?.with_consent(Consent::new(&action.risks(), false));
    let result = match action {
        BackupAction::List(_) => {
            return print(
                session,
                &session.client.ask(ShowBackups.call().with("refresh", true)).await?,
            );
        }
        BackupAction::Now(_) => return now(session).await,
        BackupAction::Schedule(args) => schedule(session, args).await?,
        BackupAction::Verify(args) => return verify::run(session, &args).await,
        BackupAction::Accept { id, .. } => {
            session.client.ask(AcceptShrink.call().with("app", &id)).await?;
            format!(
                "the last backup and the last import of {id} count as good; earlier backups are pruned as usual"
            )
        }
        BackupAction::Prune { keep, check, .. } => {
            let times = session
                .change(PruneBackups.call().with_each("keep", keep).with("dryRun", check))
                .await?
                .times;
            let period = times
                .first()
                .zip(times.last())
                .map(|(first, last)| format!(", from {first} to {last}"))
                .unwrap_or_default();
            format!(
                "{} {}{period}; the last good copy of each volume stays",
                if check { "would prune" } else { "pruned" },
                render::count(times.len(), "backup")
            )
        }
        BackupAction::Confirm { .. } => {
            let risks =
                Vec::from_iter(super::rotate::risk_of_former_schedule(&session.client).await?);
            session.consent.decide(OpenRisks { risks, safeguards: true }, session.output).await?;
            session.change(ConfirmRestore.call()).await?;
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
    let location = location(&args.location, &args.s3);
    anyhow::ensure!(
        location.session_token.is_none(),
        "keys with AWS_SESSION_TOKEN expire, and the backups would stop; use lasting keys for the schedule"
    );
    let is_older_cluster = session.client.ask(ShowBackups.call()).await?.writer.is_none();
    anyhow::ensure!(
        !is_older_cluster || args.cron.is_some() && args.keep.is_some() && args.thin.is_none(),
        "the cluster's scheduler is too old to keep omitted options, and for --thin; give --cron and --keep, or run `mesoform up`"
    );
    let (file, name) = (&args.backup_key, args.backup_key.display());
    let is_new_key = file.symlink_metadata().is_err();
    if is_new_key {
        mesoform_files::hide_from_git(file)
            .and_then(|()| {
                mesoform_files::write_durable(file, Key::generate().to_text().as_bytes(), 0o600)
            })
            .with_context(|| format!("cannot write {name}"))?;
    }
    let recipient = read_key(file)?.recipient();
    let settings = BackupSettings {
        location,
        recipient,
        schedule: args.cron,
        keep_seconds: args.keep,
        thin_seconds: args.thin,
        volumes: args.volumes.map(|volumes| match volumes {
            VolumesOption::All => VolumeSelection::All,
            VolumesOption::Labelled => VolumeSelection::Labelled,
        }),
    };
    let result = session.change(ScheduleBackups.call().body(&settings)).await;
    // After any other error, the cluster may have taken the key.
    let is_refused = result.as_ref().is_err_and(|error| {
        error.is::<Declined>()
            || error.downcast_ref::<ErrorResponse>().is_some_and(|it| it.status.is_client_error())
    });
    if is_new_key && is_refused {
        _ = std::fs::remove_file(file);
    } else if is_new_key {
        session.warn(&format!("{name} is a new key; keep a copy away from this machine, since nothing else opens the backups"));
    }
    let status = result?;
    anyhow::ensure!(
        status.volumes.is_some() || settings.volumes != Some(VolumeSelection::All),
        "the schedule saves only volumes with a label, since the cluster's scheduler is too old for --volumes; run `mesoform up`, and repeat the command"
    );
    warn_of_omissions(session, &status);
    let times = describe_schedule(&status).map(|it| format!(" at {it}")).unwrap_or_default();
    Ok(format!(
        "backups go to {}{times}; `mesoform backup list` shows them",
        status.url.unwrap_or_default()
    ))
}

fn describe_schedule(status: &BackupStatus) -> Option<String> {
    let (schedule, retention) = status.schedule.as_ref().zip(status.retention)?;
    let thin = retention
        .thin_seconds
        .filter(|it| *it < retention.keep_seconds)
        .map(|it| format!(", after {} one a day", age(it)));
    let volumes = if status.volumes == Some(VolumeSelection::All) {
        "all volumes"
    } else {
        "the labelled volumes"
    };
    Some(format!(
        "{schedule:?} (UTC), kept for {}{}, with {volumes}",
        age(retention.keep_seconds),
        thin.unwrap_or_default()
    ))
}

/// Each with what the backup lacks of it.
fn apps_of(backup: &Backup, is_running: bool) -> String {
    let all =
        backup.volumes.iter().map(|it| &it.app).chain(backup.unsaved.iter().map(|it| &it.app));
    let describe = |app: &String| {
        let lacking = Vec::from_iter(
            backup
                .unsaved
                .iter()
                .filter(|it| it.app == *app)
                .map(|it| it.container_path.as_deref().unwrap_or("dump")),
        );
        let may_be_damaged =
            backup.volumes.iter().any(|it| it.app == *app && it.changed_database.is_some());
        let state = if backup.failed_apps.contains(app) {
            "failed"
        } else if lacking.is_empty() && may_be_damaged {
            "inconsistent"
        } else if lacking.is_empty() {
            return app.clone();
        } else if is_running {
            "running"
        } else {
            "not saved"
        };
        format!("{app} ({})", format!("{} {state}", lacking.join(", ")).trim())
    };
    Vec::from_iter(BTreeSet::from_iter(all.chain(&backup.failed_apps)).into_iter().map(describe))
        .join(", ")
}

fn verification_of(backup: &Backup) -> String {
    let Some(result) = &backup.verification else { return "never".to_owned() };
    let remark = match (result.failures, result.only_read) {
        (0, 0) if result.is_partial => " (in part)",
        (0, 0) => "",
        (0, _) => return "no (in part only read)".to_owned(),
        _ => " (failed)",
    };
    format!("{} ago{remark}", age(result.time.seconds_until(Timestamp::now()) as u64))
}

async fn now(session: &Session) -> anyhow::Result<Exit> {
    let (requested, mut idle_polls) = (session.client.ask(StartBackup.call()).await?, 0);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let mut status = session.client.ask(ShowBackups.call()).await?;
        if status.last_attempt >= Some(requested) {
            status.backups.retain(|backup| backup.time >= requested);
            // It concerns an earlier backup, and this one may be its cure.
            status.problems.retain(|problem| problem.kind != Kind::Verification);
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
    status.warnings.iter().for_each(|it| session.warn(it));
    if !status.omitted_apps.is_empty() {
        let cure = match (&status.url, status.volumes) {
            (None, _) => "run `mesoform backup schedule`",
            (_, Some(_)) => "repeat `mesoform backup schedule` with `--volumes all`",
            (_, None) => {
                "run `mesoform up`, and repeat `mesoform backup schedule` with `--volumes all`"
            }
        };
        session.warn(&format!(
            "the volumes of {} are in no backup; {cure}, or set the label MESOFORM_BACKUP",
            status.omitted_apps.join(", ")
        ));
    }
}

fn print(session: &Session, status: &BackupStatus) -> anyhow::Result<Exit> {
    let exit = if status.problems.is_empty() { Exit::Success } else { Exit::HostFailed };
    if session.is_json() {
        print_event("backups", status);
        return Ok(exit);
    }
    let mut table = Table::new(&["TIME", "CLUSTER", "DATA", "VERIFIED", "VOLUMES OF"]);
    for backup in &status.backups {
        let (cluster, bytes) = (
            if backup.has_quorum { "saved" } else { "pruned" },
            backup.volumes.iter().map(|it| it.bytes).sum(),
        );
        table.row(vec![
            backup.time.to_string(),
            cluster.to_owned(),
            size(bytes),
            verification_of(backup),
            one_line(&apps_of(backup, status.running_since == Some(backup.time))),
        ]);
    }
    let mut lines = vec![status.url.as_ref().map_or(
        "no backups are scheduled; see `mesoform backup schedule --help`".to_owned(),
        |url| format!("location: {url}"),
    )];
    lines.extend(describe_schedule(status).map(|it| format!("schedule: {it}")));
    lines.extend(status.running_apps.iter().map(|app| format!("saving: {app}")));
    lines.extend(status.running_since.map(|time| format!("running since: {time}")));
    lines.extend(status.next_at.map(|time| format!("next: {time}")));
    lines.extend(status.problems.iter().map(|it| format!("problem: {}; {}", it.cause, it.cure)));
    let table = if status.backups.is_empty() { String::new() } else { table.text(render::width()) };
    render::print_result(&lines.iter().fold(table, |text, line| text + &one_line(line) + "\n"))?;
    warn_of_omissions(session, status);
    Ok(exit)
}
