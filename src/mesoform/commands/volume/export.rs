use super::{find_instance, find_path, open, progress};
use crate::cli::ExportArgs;
use crate::commands::ctrl_c::ctrl_c;
use crate::commands::image::upload::size;
use crate::commands::session::Session;
use anyhow::{Context as _, bail};
use flate2::{Compression, write::GzEncoder};
use mesoform_api::Route as _;
use mesoform_api::routes::ExportVolume;
use mesoform_cluster::RunError;
use mesoform_files::{create_temp_sibling, persist_durable};
use serde_json::json;
use std::io::{self, IsTerminal as _, Write};

pub async fn run(
    session: &Session,
    ExportArgs { volume, file, stop, live, .. }: ExportArgs,
) -> anyhow::Result<()> {
    let (first, all) = find_instance(session, &volume.id, volume.instance.as_deref()).await?;
    let (path, name) = (find_path(&all, volume.path.as_deref())?, file.display().to_string());
    if first.task.is_some() && !stop && !live {
        bail!(
            "{} runs; add --stop to stop it meanwhile, or --live if its files need not be consistent",
            first.app
        );
    }
    if name == "-" && io::stdout().is_terminal()
        || file.symlink_metadata().is_ok_and(|it| !it.is_file())
    {
        bail!("{name} is no regular file; name a file, or use - with a pipe");
    }
    if [".zst", ".xz", ".bz2", ".zip"].iter().any(|ending| name.ends_with(ending)) {
        bail!(
            "{name} would be a plain tar archive; end its name with .tar or .tar.gz, or use - with a pipe"
        );
    }
    let partial = (name != "-")
        .then(|| create_temp_sibling(&file, 0o600))
        .transpose()
        .with_context(|| format!("cannot write {name}"))?;
    let mut output: Box<dyn Write + Send> = match &partial {
        Some(partial) => Box::new(partial.as_file().try_clone()?),
        None => Box::new(io::stdout()),
    };
    let mut channel = open(
        session,
        &ExportVolume
            .at(&[&first.instance])
            .with("path", &path)
            .with("live", live)
            .with("mounted", true)
            .target,
    )
    .await?;
    let (bar, is_compressed) =
        (progress(session)?, name.ends_with(".gz") || name.ends_with(".tgz"));
    let copying = tokio::task::spawn_blocking(move || {
        let mut archive = bar.wrap_read(channel.receiver.reader());
        let bytes = if is_compressed {
            let mut compressed = GzEncoder::new(output, Compression::fast());
            io::copy(&mut archive, &mut compressed)
                .and_then(|bytes| compressed.finish().map(|_| bytes))
        } else {
            io::copy(&mut archive, &mut output).and_then(|bytes| output.flush().map(|()| bytes))
        };
        drop(archive);
        bytes.map(|bytes| (bytes, channel.receiver.last_remark()))
    });
    let (bytes, warning) = tokio::select! {
        copied = copying => copied?.map_err(|error| RunError::Failed(format!("the export is incomplete: {error}")))?,
        _ = ctrl_c() => bail!(crate::exit::CommandError::Interrupted("interrupted; no archive was written".to_owned())),
    };
    warning.iter().for_each(|warning| session.warn(warning));
    let Some(partial) = partial else { return Ok(()) };
    persist_durable(partial, &file).with_context(|| format!("cannot write {name}"))?;
    session.say(
        &format!("{name}: the volume {path} of {}, {}", first.app, size(bytes)),
        "summary",
        json!({ "file": name, "bytes": bytes }),
    )
}
