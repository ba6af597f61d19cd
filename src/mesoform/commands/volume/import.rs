use super::{Answer, Remarks, confirm_switch, find_instance, find_path, follow, open, progress};
use crate::cli::ImportArgs;
use crate::commands::app::lookup::absolute;
use crate::commands::app::status::{age, short_name};
use crate::commands::app::volumes::name_of_owner;
use crate::commands::backup_source::Source;
use crate::commands::image::upload::size;
use crate::commands::session::Session;
use anyhow::{Context as _, bail, ensure};
use futures::future::BoxFuture;
use mesoform_api::backups::{MISSING_OBJECT, PartState, SavedVolume, Verification};
use mesoform_api::labels::PRE_DEPLOY;
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_api::routes::{ImportVolumes, ListCommands, RecordVerification, Release, ShowBackups};
use mesoform_api::volumes::{Volume, lineage};
use mesoform_api::{Call, Route, Timestamp};
use mesoform_backups::file_of;
use mesoform_streams::transfer::{CHUNK_SIZE, Channel};
use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::Path;

/// The path of a volume, or none for a dump, and its content. That is opened in its turn, since servers close idle downloads.
pub type Part<'a> = (Option<String>, BoxFuture<'a, io::Result<Box<dyn Read + Send>>>);

pub async fn run(session: &Session, args: ImportArgs) -> anyhow::Result<()> {
    let (first, all) =
        find_instance(session, &args.volume.id, args.volume.instance.as_deref()).await?;
    let (path, backups) = (
        args.volume.path.as_deref(),
        Source::of_cluster(session, args.source.as_deref(), &args.backup).await?,
    );
    let call = ImportVolumes.at(&[&first.instance]).with_each("to", args.to.as_deref());
    match &backups {
        Some(source) => {
            let mut from = args.from.clone();
            // It may also be the name of an instance.
            if let Some(name) = from.as_mut().filter(|name| name.contains('/')) {
                *name = name_of_owner(&session.client, &absolute(name)).await?;
            }
            let mut saved = choose_backup(source, &first, from.as_deref())?;
            let paths = Vec::from_iter(
                saved
                    .iter()
                    .flat_map(|(_, it)| it.container_path.iter().chain(&it.covers))
                    .cloned(),
            );
            saved.retain(|(_, it)| {
                path.is_none_or(|path| {
                    it.container_path.iter().chain(&it.covers).any(|it| it == path)
                })
            });
            let time = saved.iter().map(|(time, _)| *time).max().with_context(|| {
                format!("the backup has no volume with this --path; it has {paths:?}")
            })?;
            if let Some(place) = &args.source {
                let line = format!("reading the backups in {}", place.display());
                session.say(&line, "step", serde_json::json!({ "message": line }))?;
            }
            show_choice(session, source, &saved, args.backup.at.is_some()).await?;
            let renamed = with_own_paths(&saved, &all)?;
            let saved = Vec::from_iter(renamed.iter().map(|(time, volume)| (*time, volume)));
            let origin = format!("the backup of {time}");
            confirm_switch(session, &first.app, &origin, args.yes).await?;
            let other_app =
                saved.iter().map(|(_, volume)| &volume.app).find(|app| **app != first.app);
            send_backup(
                session,
                call.with("origin", origin).with_each("from", other_app),
                source,
                &saved,
            )
            .await?;
            _ = name_later_migrations(session, &first.app, time).await;
            Ok(())
        }
        None => {
            let (file, path) = (
                args.source.unwrap_or_default(),
                (!args.dump).then(|| find_path(&all, path)).transpose()?,
            );
            let content = open_file(&file, args.dump)
                .with_context(|| format!("cannot read {}", file.display()))?;
            let origin = format!("the file {}", file.display());
            confirm_switch(session, &first.app, &origin, args.yes).await?;
            let parts = vec![(path, Box::pin(async { Ok(content) }) as _)];
            send(session, call.with("origin", origin).with("mounted", true), parts).await.map(drop)
        }
    }
}

/// The only volume of another app may have another name. Compose keeps the data in a folder of its volumes, so both must
/// be of Compose, or neither.
fn with_own_paths(
    saved: &[(Timestamp, &SavedVolume)],
    own: &[Volume],
) -> anyhow::Result<Vec<(Timestamp, SavedVolume)>> {
    let is_of_compose = |path: &str| {
        ["volume.", "folder.", "file.", "path."].iter().any(|kind| path.starts_with(kind))
    };
    let paths = Vec::from_iter(
        own.iter()
            .filter(|volume| !volume.is_anchor() && volume.host_path().is_none())
            .map(|volume| volume.container_path.as_str()),
    );
    let mut renamed =
        Vec::from_iter(saved.iter().map(|(time, volume)| (*time, SavedVolume::clone(volume))));
    for (_, SavedVolume { app, container_path, .. }) in &mut renamed {
        let Some(path) = container_path else { continue };
        match paths[..] {
            _ if own.iter().any(|volume| volume.container_path == *path) => {}
            [only] if saved.len() == 1 && is_of_compose(only) == is_of_compose(path) => {
                only.clone_into(path)
            }
            _ => bail!(
                "the backup of {app} has the volume {path}, and this app has {}; nothing was changed. Give it a volume of that name, or use `mesoform volume export` and import the archive, or save a dump",
                paths.join(", ")
            ),
        }
    }
    Ok(renamed)
}

/// Does not repeat them, since the import may be meant to undo one.
async fn name_later_migrations(
    session: &Session,
    app: &str,
    saved_at: Timestamp,
) -> anyhow::Result<()> {
    let group = app.rsplit_once('/').map_or("", |(group, _)| group);
    let found: serde_json::Value =
        session.client.get(&format!("/v2/apps?label={PRE_DEPLOY}")).await?;
    let ids = found["apps"].as_array().into_iter().flatten().filter_map(|it| it["id"].as_str());
    for id in ids.filter(|id| id.rsplit_once('/').is_some_and(|(parent, _)| parent == group)) {
        let runs = session.client.ask(ListCommands.at(&[id])).await?.commands;
        if runs.iter().any(|it| it.is_migration && it.ended_at > Some(saved_at)) {
            let [repeat, undo] = [format!("run {id} --migration"), format!("rollback {id}")]
                .map(|it| session.command(&it));
            session.warn(&format!("the migration of {id} has run since this backup, so the app may fail with this data; {repeat} repeats it, and {undo} returns to earlier code"));
        }
    }
    Ok(())
}

/// Prints the age and the size of each copy, beside those of its predecessors.
pub async fn show_choice(
    session: &Session,
    source: &Source,
    saved: &[(Timestamp, &SavedVolume)],
    has_time: bool,
) -> anyhow::Result<()> {
    let describe = |(time, it): (Timestamp, &SavedVolume)| {
        let time = it.retried_at.unwrap_or(time);
        format!(
            "{} of {time} ({} ago)",
            size(it.bytes),
            age(time.seconds_until(Timestamp::now()) as u64)
        )
    };
    let mut risks = Vec::new();
    for &(time, chosen) in saved {
        let earlier = || {
            source.catalog.copies().rev().filter(|(other, it)| {
                *other < time && it.app == chosen.app && it.container_path == chosen.container_path
            })
        };
        let (name, others) = (
            chosen.unsaved().name(),
            String::from_iter(earlier().take(2).map(|it| format!("; before: {}", describe(it)))),
        );
        let line = format!("{name}: {}{others}", describe((time, chosen)));
        session.say(&line, "step", serde_json::json!({ "message": line }))?;
        let has_dump = |(other, it): &(Timestamp, &SavedVolume)| {
            *other < time
                && it.app == chosen.app
                && chosen.container_path.as_ref().is_some_and(|path| it.covers.contains(path))
        };
        if let Some(file) = &chosen.changed_database {
            session.warn(&format!("{file} is a file of a database, and has changed during this live copy, so it may be damaged; --at takes an earlier backup"));
        }
        if !chosen.is_snapshot
            && let Some((dumped_at, _)) = source.catalog.copies().rfind(has_dump)
        {
            session.warn(&format!("this backup has files and no dump, as when the database was stopped. They have its passwords of that time, and any damage; --at {dumped_at} takes the last dump"));
        }
        if let Some(large) =
            earlier().find(|(_, it)| Some(it.bytes) == chosen.shrunk_from && !has_time)
        {
            risks.push(Risk::new(
                RiskKind::ShrunkenBackup,
                format!(
                    "{name} has only {} in the last backup, after {}",
                    size(chosen.bytes),
                    describe(large)
                ),
                format!("Add --at {}", large.0),
            ));
        }
    }
    if risks.is_empty() {
        return Ok(());
    }
    let safeguards =
        session.client.dry_run(Release.call().body(&Default::default())).await?.safeguards;
    session.consent.decide(OpenRisks { risks, safeguards }, session.output).await
}

fn open_file(file: &Path, is_dump: bool) -> anyhow::Result<Box<dyn Read + Send>> {
    let source: Box<dyn Read + Send> =
        if file == "-" { Box::new(io::stdin()) } else { Box::new(std::fs::File::open(file)?) };
    let mut source = BufReader::new(source);
    match source.fill_buf()? {
        [] => bail!("it is empty"),
        [0x1f, 0x8b, ..] => Ok(Box::new(flate2::bufread::MultiGzDecoder::new(source))),
        start if start.starts_with(b"age-encryption.org/") => {
            bail!(
                "it is an encrypted file of a backup; name the folder of the backups and --backup-key, or decrypt it with `age -d -i KEY`"
            )
        }
        start if is_dump || start.get(257..262).is_none_or(|magic| magic == b"ustar") => {
            Ok(Box::new(source))
        }
        _ => bail!(
            "it is no tar archive, with or without gzip; decompress it, or add --dump for the dump of a database"
        ),
    }
}

/// The instance's own backup, or else the only one of its app. A new instance has none, for example after a wipe.
fn choose_backup<'a>(
    source: &'a Source,
    volume: &Volume,
    from: Option<&str>,
) -> anyhow::Result<Vec<(Timestamp, &'a SavedVolume)>> {
    let own = source.catalog.last_of(&volume.instance);
    if from.is_none() && !own.is_empty() {
        return Ok(own);
    }
    let wanted = from.unwrap_or(&volume.app);
    let saved = source.catalog.0.iter().flat_map(|backup| &backup.volumes);
    let saved = saved.filter(|it| it.app == absolute(wanted) || short_name(&it.instance) == wanted);
    let instances =
        BTreeMap::from_iter(saved.map(|it| (lineage(&it.instance), short_name(&it.instance))));
    ensure!(
        instances.len() < 2,
        "several instances of {wanted} have backups; choose one with --from: {}",
        Vec::from_iter(instances.into_values()).join(", ")
    );
    instances.keys().next().map(|it| source.catalog.last_of(it)).with_context(|| {
        format!("there is no backup of {wanted} up to that time; `mesoform backup list` shows them")
    })
}

/// The size of the archives. That of a dump says little about the files that it gives.
pub fn archive_bytes(saved: &[(Timestamp, &SavedVolume)]) -> u64 {
    saved
        .iter()
        .filter(|(_, volume)| volume.container_path.is_some())
        .map(|(_, volume)| volume.bytes)
        .sum()
}

/// A success shows that the backup can be loaded. A failure may have other causes, which a verification tells apart.
pub async fn send_backup(
    session: &Session,
    call: Call<ImportVolumes>,
    source: &Source,
    saved: &[(Timestamp, &SavedVolume)],
) -> anyhow::Result<()> {
    let call = call.with("bytes", archive_bytes(saved));
    let answer = send(session, call, parts_of(source, saved)).await?;
    let Some(&(time, volume)) = saved.first() else { return Ok(()) };
    let mut result =
        Verification { time: Timestamp::now(), is_partial: true, ..Verification::default() };
    for object in answer.remarks.iter().filter(|remark| remark.starts_with(MISSING_OBJECT)) {
        result.add(&volume.app, PartState::Failed, object);
    }
    result.add(&volume.app, PartState::Loaded, "");
    let backup = source.catalog.0.iter().find(|backup| backup.time == time);
    let of_app =
        backup.iter().flat_map(|backup| &backup.volumes).filter(|other| other.app == volume.app);
    // A restored cluster may not write to the bucket yet, and version 0.5 would take this for the result of all parts.
    if saved.iter().filter(|(other, _)| *other == time).count() == of_app.count()
        && session.client.ask(ShowBackups.call()).await.is_ok_and(|status| status.volumes.is_some())
    {
        _ = session.client.ask(RecordVerification.call().with("time", time).body(&result)).await;
    }
    Ok(())
}

pub fn parts_of<'a>(source: &'a Source, saved: &[(Timestamp, &SavedVolume)]) -> Vec<Part<'a>> {
    let read = |file: String| Box::pin(async move { source.read(&file).await }) as _;
    saved
        .iter()
        .map(|(time, it)| (it.container_path.clone(), read(file_of(*time, &it.file))))
        .collect()
}

async fn send(
    session: &Session,
    call: Call<ImportVolumes>,
    mut parts: Vec<Part<'_>>,
) -> anyhow::Result<Answer> {
    if let Some((None, content)) = parts.last_mut() {
        // The app is out of service while it reads a dump, so it must not wait for the bucket then.
        let copy =
            crate::commands::backup_source::to_temporary_file(content.as_mut().await?).await?;
        *content = Box::pin(async { Ok(Box::new(copy.into_file()) as _) });
    }
    upload(session, call, parts, Remarks::Print).await
}

pub async fn upload<R: Route>(
    session: &Session,
    call: Call<R>,
    parts: Vec<Part<'_>>,
    remarks: Remarks,
) -> anyhow::Result<Answer> {
    let is_dump = parts.iter().any(|(path, _)| path.is_none());
    let call = call.with_each("path", parts.iter().flat_map(|(path, _)| path));
    let Channel { sender, mut receiver } =
        open(session, &call.with("dump", is_dump).target).await?;
    let bar = progress(session)?;
    let upload = async {
        for (_, content) in parts {
            let (mut content, sender) = (
                BufReader::with_capacity(CHUNK_SIZE, bar.wrap_read(content.await?)),
                sender.clone(),
            );
            // If this fails, the scheduler names the cause.
            let _ = tokio::task::spawn_blocking(move || {
                sender.write_stream(|output| io::copy(&mut content, output).map(drop))
            })
            .await;
        }
        std::future::pending().await
    };
    tokio::select! {
        result = follow(session, &mut receiver, &bar, remarks) => result,
        failure = upload => failure,
    }
}
