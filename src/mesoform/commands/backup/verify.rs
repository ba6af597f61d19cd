//! `mesoform backup verify`. This machine decrypts the files, so the cluster never gets the key.

use crate::cli::VerifyArgs;
use crate::commands::app::lookup::{absolute, is_at};
use crate::commands::app::volumes;
use crate::commands::backup_source::Source;
use crate::commands::image::upload::{Blob, size};
use crate::commands::session::Session;
use crate::commands::volume::import::{archive_bytes, parts_of, upload};
use crate::commands::volume::{Answer, Remarks};
use crate::exit::Exit;
use crate::render::count;
use anyhow::{Context as _, anyhow, ensure};
use mesoform_api::backups::{
    Backup, CLUSTER_PART, PartState, STARTED_WITH_FILES, SavedVolume, Verification,
};
use mesoform_api::routes::{RecordVerification, ShowBackups, VerifyVolume};
use mesoform_api::volumes::lineage;
use mesoform_api::{Route as _, Timestamp};
use mesoform_backups::{QUORUM_FILE, SECRETS_FILE, content_file, file_of};
use serde_json::json;
use std::io;
use tokio::task::spawn_blocking;

/// What was done with one part of a backup.
enum Checked {
    Whole(String),
    /// With the reason why it was not restored.
    OnlyRead(String),
}

pub async fn run(session: &Session, args: &VerifyArgs) -> anyhow::Result<Exit> {
    let source = &Source::of_cluster(session, args.location.as_deref(), &args.backup)
        .await?
        .context("add --backup-key FILE")?;
    let status = session.client.ask(ShowBackups.call()).await?;
    let running = status.running_since;
    let backup = source.catalog.0.iter().rfind(|it| Some(it.time) != running).context(
        "there is no finished backup up to that time; `mesoform backup list` shows them",
    )?;
    // A wrong key says nothing about the backup.
    ensure!(
        backup.recipient.as_ref().is_none_or(|it| *it == source.recipient()),
        "the backup of {} was encrypted for another key",
        backup.time
    );
    let group = absolute(args.app.as_deref().unwrap_or_default());
    let group = volumes::name_of_owner(&session.client, &group).await?;
    let saved = Vec::from_iter(backup.volumes.iter().filter(|it| is_at(&it.app, &group)));
    ensure!(
        args.app.is_none()
            || !saved.is_empty()
            || backup.unsaved.iter().any(|it| is_at(&it.app, &group)),
        "the backup of {} has no volume of {group}",
        backup.time
    );

    let mut result = Verification {
        time: Timestamp::now(),
        is_partial: args.app.is_some(),
        ..Verification::default()
    };
    let mut report = |id: &str, part: String, checked: &anyhow::Result<Checked>| {
        let (state, word, text) = match checked {
            Ok(Checked::Whole(text)) => (PartState::Loaded, "ok", text.clone()),
            Ok(Checked::OnlyRead(reason)) => (
                PartState::OnlyRead,
                "only read",
                format!("its file is whole, but was not restored: {reason}"),
            ),
            Err(error) => (PartState::Failed, "failed", format!("{error:#}")),
        };
        result.add(id, state, &text);
        session.say(
            &format!("{part}: {word}: {text}"),
            "verified",
            json!({ "part": part, "state": word, "message": text }),
        )
    };
    if backup.has_quorum && args.app.is_none() {
        report(CLUSTER_PART, "the cluster".to_owned(), &check_cluster(source, backup).await)?;
    }
    // A database may need all volumes of its instance.
    let belong_together = |one: &&SavedVolume, other: &&SavedVolume| {
        one.instance == other.instance
            && one.container_path.is_some() == other.container_path.is_some()
    };
    for volumes in saved.chunk_by(belong_together) {
        let checked = check_volumes(session, source, backup.time, volumes).await;
        for volume in volumes {
            let damage = volume.changed_database.as_ref().map(|file| {
                Err(anyhow!("{file} is a file of a database, and has changed during the live copy"))
            });
            let part = format!("{} of {}", volume.unsaved().name(), volume.app);
            report(&volume.app, part, damage.as_ref().unwrap_or(&checked))?;
        }
    }
    for volume in backup.unsaved.iter().filter(|it| is_at(&it.app, &group)) {
        report(
            &volume.app,
            format!("{} of {}", volume.name(), volume.app),
            &Err(anyhow!("the backup lacks it")),
        )?;
    }
    if args.app.is_none() {
        super::warn_of_omissions(session, &status);
    }
    let record = RecordVerification.call().with("time", backup.time).body(&result);
    // Version 0.5 would take the result of one app for that of all.
    if (args.app.is_none() || result.failures > 0 || status.volumes.is_some())
        && let Err(error) = session.client.ask(record).await
    {
        session.warn(&format!("the result is not stored: {error:#}"));
    }
    let summary = format!(
        "the backup of {}: {}, {} only read",
        backup.time,
        count(result.failures, "failure"),
        result.only_read
    );
    session.say(&summary, "summary", &result)?;
    Ok(if result.failures + result.only_read == 0 { Exit::Success } else { Exit::HostFailed })
}

async fn check_cluster(source: &Source, backup: &Backup) -> anyhow::Result<Checked> {
    for name in [QUORUM_FILE, SECRETS_FILE] {
        read_whole(source, &file_of(backup.time, name)).await?;
    }
    let digests = source.index(backup.time).await?.content;
    for digest in &digests {
        let mut content = source.read(&content_file(digest)).await?;
        let blob =
            spawn_blocking(move || Blob::write(|file| io::copy(&mut content, file).map(drop)))
                .await?;
        ensure!(
            blob.is_ok_and(|it| it.digest.to_string() == *digest),
            "{} is damaged, or TMPDIR has no room for it",
            content_file(digest)
        );
    }
    ensure!(backup.omissions.is_empty(), "the backup lacks {}", backup.omissions.join(", "));
    Ok(Checked::Whole(format!(
        "the quorum, the secrets and {} of images and files were read, and their checksums match",
        count(digests.len(), "part")
    )))
}

/// `volumes` are the dump of an instance, or its archives.
async fn check_volumes(
    session: &Session,
    source: &Source,
    time: Timestamp,
    volumes: &[&SavedVolume],
) -> anyhow::Result<Checked> {
    let (first, saved) = (
        volumes.first().context("there is no volume")?,
        Vec::from_iter(volumes.iter().map(|it| (time, *it))),
    );
    let mut instances = volumes::read(&session.client, &first.app).await?;
    instances.retain(|it| it.app == first.app && it.is_current());
    let answer =
        match instances.iter().max_by_key(|it| lineage(&it.instance) == lineage(&first.instance)) {
            Some(volume) => {
                let call =
                    VerifyVolume.at(&[&volume.instance]).with("bytes", archive_bytes(&saved));
                upload(session, call, parts_of(source, &saved), Remarks::OnlyCollect).await?
            }
            None => Answer {
                data: Some("the cluster has no such app with volumes".to_owned()),
                ..Answer::default()
            },
        };
    if let Some(obstacle) = answer.data {
        for volume in volumes {
            read_whole(source, &file_of(time, &volume.file)).await?;
        }
        return Ok(Checked::OnlyRead(obstacle));
    }
    let bytes = size(volumes.iter().map(|volume| volume.bytes).sum());
    let has_started = answer.remarks.iter().any(|remark| remark == STARTED_WITH_FILES);
    let start = if has_started { STARTED_WITH_FILES } else { "the app was not started with them" };
    let all =
        if volumes.len() > 1 { format!(" of {} volumes", volumes.len()) } else { String::new() };
    Ok(Checked::Whole(match first.container_path {
        Some(_) => format!("{bytes}{all} were unpacked into a scratch volume; {start}"),
        None => format!("{bytes} were loaded without an error by a scratch instance"),
    }))
}

async fn read_whole(source: &Source, file: &str) -> anyhow::Result<()> {
    let mut content = source.read(file).await?;
    spawn_blocking(move || io::copy(&mut content, &mut io::sink()))
        .await?
        .map(drop)
        .with_context(|| format!("cannot read {file}"))
}
