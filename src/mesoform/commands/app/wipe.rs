//! `mesoform app wipe`.

use super::lookup::absolute;
use super::session::{Session, print_event};
use super::status::short_name;
use super::volumes::{self, Volume};
use crate::cli::WipeArgs;
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::bail;
use axum::http::Method;
use serde::de::IgnoredAny;

pub async fn run(session: &Session, args: &WipeArgs) -> anyhow::Result<Exit> {
    let app = absolute(&args.id);
    let mut volumes = volumes::read(&session.client, &app).await?;
    volumes.retain(|volume| volume.app == app);
    let list = session.command("volumes");
    if volumes.is_empty() {
        bail!("{app} has no persistent volumes; {list} shows all volumes");
    }
    let mut names = args.instances.iter();
    if let Some(name) = names.find(|name| !volumes.iter().any(|volume| has_name(volume, name))) {
        bail!(
            "{app} has no instance {name:?} with volumes; nothing was deleted; {list} shows them"
        );
    }
    if !args.instances.is_empty() {
        volumes.retain(|volume| args.instances.iter().any(|name| has_name(volume, name)));
    }
    if !args.yes {
        let line = |volume: &Volume| match volume.task {
            Some(_) => format!("{} with its data, and the task that uses it", volume.describe()),
            None => format!("{} with its data", volume.describe()),
        };
        session.confirm_removal(volumes.iter().map(line).collect()).await?;
    }
    // The scheduler deletes all volumes of an instance together, and lists them one after the other.
    for of_instance in volumes.chunk_by(|a, b| a.instance == b.instance) {
        let [first, ..] = of_instance else { continue };
        let path = match &first.task {
            Some(task) => {
                format!("/mesoform/apps{app}/tasks/{task}?wipe=true&force={}", args.force)
            }
            None => format!("/mesoform/volumes/{}?force={}", first.instance, args.force),
        };
        session.change::<IgnoredAny>(Method::DELETE, &path, None).await?;
        for volume in of_instance {
            match session.is_json() {
                true => print_event("wiped", volume),
                false => {
                    render::print_result(&format!("deleting {}\n", one_line(&volume.describe())))?
                }
            }
        }
    }
    Ok(Exit::Success)
}

/// Only whole names match, so that a typing error deletes nothing.
fn has_name(volume: &Volume, name: &str) -> bool {
    name == volume.instance
        || name == short_name(&volume.instance)
        || Some(name) == volume.task.as_deref()
}
