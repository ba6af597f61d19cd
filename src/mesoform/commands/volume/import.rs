use super::{find_instance, find_path, follow, open, progress};
use crate::cli::ImportArgs;
use crate::commands::app::lookup::absolute;
use crate::commands::app::status::short_name;
use crate::commands::backup_source::Source;
use crate::commands::confirm::confirm_on_terminal;
use crate::commands::session::Session;
use anyhow::{Context as _, bail, ensure};
use futures::future::BoxFuture;
use mesoform_api::backups::SavedVolume;
use mesoform_api::routes::ImportVolumes;
use mesoform_api::volumes::{Volume, lineage};
use mesoform_api::{Call, Route as _, Timestamp};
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
    let (path, backups) =
        (args.volume.path.as_deref(), Source::open(&args.source, &args.backup).await?);
    let (origin, parts) = match &backups {
        Some(source) => {
            let (time, mut saved) = choose_backup(source, &first, args.from.as_deref())?;
            saved.retain(|it| path.is_none() || it.container_path.as_deref() == path);
            ensure!(
                !saved.is_empty(),
                "the backup of {time} has no archive of this path; leave out --path"
            );
            (format!("the backup of {time}"), parts_of(source, time, &saved))
        }
        None => {
            let (name, path) = (
                args.source.display().to_string(),
                (!args.dump).then(|| find_path(&all, path)).transpose()?,
            );
            let content = open_file(&args.source, args.dump)
                .with_context(|| format!("cannot read {name}"))?;
            (name, vec![(path, Box::pin(async { Ok(content) }) as _)])
        }
    };
    let plan = format!(
        "{} restarts with the data of {origin}; its present data is kept as an old copy",
        first.app
    );
    session.say(&plan, "step", serde_json::json!({ "message": plan }))?;
    ensure!(
        args.yes
            || confirm_on_terminal(vec![
                "Its clients no longer see what they have written since.".to_owned()
            ])
            .await,
        "not confirmed; nothing was changed"
    );
    let call = ImportVolumes.at(&[&first.instance]).with_each("to", args.to.as_deref());
    send(session, call.with("mounted", backups.is_none()), parts).await
}

fn open_file(file: &Path, is_dump: bool) -> anyhow::Result<Box<dyn Read + Send>> {
    let source: Box<dyn Read + Send> =
        if file == "-" { Box::new(io::stdin()) } else { Box::new(std::fs::File::open(file)?) };
    let mut source = BufReader::new(source);
    match source.fill_buf()? {
        [] => bail!("it is empty"),
        [0x1f, 0x8b, ..] => Ok(Box::new(flate2::bufread::MultiGzDecoder::new(source))),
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
) -> anyhow::Result<(Timestamp, Vec<&'a SavedVolume>)> {
    if let Some(own) = source.catalog.last_of(&volume.instance).filter(|_| from.is_none()) {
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
    instances.keys().find_map(|it| source.catalog.last_of(it)).with_context(|| {
        format!("there is no backup of {wanted} up to that time; `mesoform backup list` shows them")
    })
}

pub fn parts_of<'a>(source: &'a Source, time: Timestamp, saved: &[&SavedVolume]) -> Vec<Part<'a>> {
    let read = |file: String| Box::pin(async move { source.read(&file).await }) as _;
    saved.iter().map(|it| (it.container_path.clone(), read(file_of(time, &it.file)))).collect()
}

pub async fn send(
    session: &Session,
    call: Call<ImportVolumes>,
    mut parts: Vec<Part<'_>>,
) -> anyhow::Result<()> {
    let is_dump = parts.iter().any(|(path, _)| path.is_none());
    if let Some((_, content)) = parts.first_mut().filter(|_| is_dump) {
        // A dump is read only after the instance has left its data, so a damaged one must be noticed before.
        let copy =
            crate::commands::backup_source::to_temporary_file(content.as_mut().await?).await?;
        *content = Box::pin(async { Ok(Box::new(copy.into_file()) as _) });
    }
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
        result = follow(session, &mut receiver, &bar) => result,
        failure = upload => failure,
    }
}
