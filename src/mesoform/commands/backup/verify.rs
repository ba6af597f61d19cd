//! `mesoform backup verify`. This machine decrypts the files, so the cluster never gets the key.

use crate::cli::VerifyArgs;
use crate::commands::app::lookup::{absolute, is_at};
use crate::commands::app::volumes;
use crate::commands::backup_source::Source;
use crate::commands::image::upload::{Blob, size};
use crate::commands::session::Session;
use crate::commands::volume::import::{parts_of, upload};
use crate::exit::Exit;
use crate::render::count;
use anyhow::{Context as _, anyhow, ensure};
use mesoform_api::backups::{Backup, SavedVolume, Verification};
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
    let saved = Vec::from_iter(backup.volumes.iter().filter(|it| is_at(&it.app, &group)));
    ensure!(
        args.app.is_none() || !saved.is_empty(),
        "the backup of {} has no volume of {group}",
        backup.time
    );

    let mut result = Verification { time: Timestamp::now(), ..Verification::default() };
    let mut report = |part: String, checked: anyhow::Result<Checked>| {
        let (state, text) = match checked {
            Ok(Checked::Whole(text)) => ("ok", text),
            Ok(Checked::OnlyRead(reason)) => {
                result.only_read += 1;
                ("only read", format!("its file is whole, but was not restored: {reason}"))
            }
            Err(error) => {
                result.failures += 1;
                ("failed", format!("{error:#}"))
            }
        };
        session.say(
            &format!("{part}: {state}: {text}"),
            "verified",
            json!({ "part": part, "state": state, "message": text }),
        )
    };
    if backup.has_quorum && args.app.is_none() {
        report("the cluster".to_owned(), check_cluster(source, backup).await)?;
    }
    for volume in saved {
        report(
            format!("{} of {}", volume.unsaved().name(), volume.app),
            check_volume(session, source, backup.time, volume).await,
        )?;
    }
    for volume in backup.unsaved.iter().filter(|it| is_at(&it.app, &group)) {
        report(
            format!("{} of {}", volume.name(), volume.app),
            Err(anyhow!("the backup lacks it")),
        )?;
    }
    if args.app.is_none() {
        super::warn_of_omissions(session, &status);
    }
    let record = RecordVerification.call().with("time", backup.time).body(&result);
    if (args.app.is_none() || result.failures > 0)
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
    Ok(if result.failures == 0 { Exit::Success } else { Exit::HostFailed })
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

async fn check_volume(
    session: &Session,
    source: &Source,
    time: Timestamp,
    saved: &SavedVolume,
) -> anyhow::Result<Checked> {
    let mut instances = volumes::read(&session.client, &saved.app).await?;
    instances.retain(|it| it.app == saved.app && it.is_current());
    let obstacle =
        match instances.iter().max_by_key(|it| lineage(&it.instance) == lineage(&saved.instance)) {
            Some(volume) => {
                upload(
                    session,
                    VerifyVolume.at(&[&volume.instance]),
                    parts_of(source, &[(time, saved)]),
                )
                .await?
            }
            None => Some("the cluster has no such app with volumes".to_owned()),
        };
    if let Some(obstacle) = obstacle {
        return read_whole(source, &file_of(time, &saved.file))
            .await
            .map(|()| Checked::OnlyRead(obstacle));
    }
    Ok(Checked::Whole(match saved.container_path {
        Some(_) => format!(
            "{} were unpacked into a scratch volume; the app was not started with them",
            size(saved.bytes)
        ),
        None => format!("{} were loaded without an error by a scratch instance", size(saved.bytes)),
    }))
}

async fn read_whole(source: &Source, file: &str) -> anyhow::Result<()> {
    let mut content = source.read(file).await?;
    spawn_blocking(move || io::copy(&mut content, &mut io::sink()))
        .await?
        .map(drop)
        .with_context(|| format!("cannot read {file}"))
}
