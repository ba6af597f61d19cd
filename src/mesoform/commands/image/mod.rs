//! `mesoform image`.
//!
//! | file | job |
//! |---|---|
//! | `engine.rs`, `archive.rs` | get an image from Docker or Podman; read its archive |
//! | `receive.rs`, `endpoint.rs` | get only its missing layers, by a push of the engine |
//! | `push.rs` | decide which layers travel, and write the manifest |
//! | `upload.rs` | send one blob, and continue after a failure |

mod archive;
mod endpoint;
pub mod engine;
pub mod push;
mod receive;
pub mod upload;

use super::app::status::age;
use super::session::{Session, print_event};
use crate::cli::ImageAction;
use crate::exit::Exit;
use crate::render::{self, Table};
use archive::Archive;
use mesoform_api::images::PrunedHost;
use mesoform_api::routes::{ListImages, PruneContent, RemoveImage, RemoveUnusedTags, ShowStatus};
use mesoform_api::status::SchedulerStatus;
use mesoform_api::{Route as _, Timestamp};
use mesoform_oci::{Digest, Tag};
use push::Pusher;
use serde_json::json;
use upload::size;

pub async fn run(action: ImageAction) -> anyhow::Result<Exit> {
    let session = &Session::new(action.api()).await?;
    match action {
        ImageAction::Push { names, archive, force, .. } => {
            let pusher = Pusher::new(session, force).await?;
            match archive {
                Some(path) => pusher.push_archive(Archive::open(path).await?, &names).await?,
                None => pusher.push_all(&names).await?,
            }
        }
        ImageAction::List { .. } => list(session).await?,
        ImageAction::Remove { names, .. } => {
            let stored = session.client.ask(ListImages.call()).await?.images;
            let is_stored = |name: &&String| {
                Tag::parse(name)
                    .is_some_and(|tag| stored.iter().any(|it| it.name == tag.to_string()))
            };
            let (known, unknown): (Vec<_>, Vec<_>) = names.iter().partition(is_stored);
            for name in known {
                session.client.ask(RemoveImage.call().with("name", name)).await?;
                let line = format!(
                    "the tag {name} was removed; `mesoform image prune` deletes its layers once no app needs them"
                );
                session.say(&line, "removed", json!({ "name": name }))?;
            }
            let unknown = Vec::from_iter(unknown.into_iter().cloned()).join(", ");
            anyhow::ensure!(
                unknown.is_empty(),
                "the cluster has no image {unknown}; `mesoform image list` shows its images"
            );
        }
        ImageAction::Prune { older_than, unused_tags, check, .. } => {
            return prune(session, older_than, unused_tags, check).await;
        }
    }
    Ok(Exit::Success)
}

async fn list(session: &Session) -> anyhow::Result<()> {
    let images = session.client.ask(ListImages.call()).await?.images;
    if session.is_json() {
        images.iter().for_each(|image| print_event("image", image));
        return Ok(());
    }
    let mut table = Table::new(&["IMAGE", "DIGEST", "ARCHITECTURE", "SIZE", "PUSHED"]);
    for image in &images {
        table.row(vec![
            Tag::parse(&image.name).map(|tag| tag.for_definitions()).unwrap_or_default(),
            image.digest.parse().map(|digest: Digest| digest.short()).unwrap_or_default(),
            image.architectures.join(", "),
            size(image.bytes),
            age(image.pushed_at.seconds_until(Timestamp::now()) as u64) + " ago",
        ]);
    }
    let mut text = match images.is_empty() {
        true => "there are no images; `mesoform image push IMAGE` sends one\n".to_owned(),
        false => table.text(render::width()),
    };
    let status = session.client.get::<SchedulerStatus>(ShowStatus::PATH).await;
    if let Some(content) = status.ok().and_then(|status| status.content) {
        text.extend(
            content
                .incomplete
                .iter()
                .map(|user| format!("the content of {} is incomplete\n", render::one_line(user))),
        );
        text += &format!(
            "each master keeps at most {} of images and files\n",
            size(content.limit_bytes)
        );
    }
    Ok(render::print_result(&text)?)
}

async fn prune(
    session: &Session,
    min_age: u64,
    tag_age: Option<u64>,
    is_check: bool,
) -> anyhow::Result<Exit> {
    if let Some(age) = tag_age {
        let call = RemoveUnusedTags.call().with("tagAge", age).with("dryRun", is_check);
        for image in session.client.ask(call).await?.images {
            let line = format!(
                "the tag {} {} removed",
                image.name,
                if is_check { "would be" } else { "was" }
            );
            session.say(&line, "removed", json!({ "name": image.name, "check": is_check }))?;
        }
    }
    let hosts = session
        .client
        .ask(
            PruneContent
                .call()
                .with("minAge", min_age)
                .with_each("tagAge", tag_age)
                .with("dryRun", is_check),
        )
        .await?
        .hosts;
    for host in &hosts {
        let PrunedHost { address, freed_bytes, recent_bytes, error } = host;
        let freed = format!(
            "{address}: {} {} freed",
            size(*freed_bytes),
            if is_check { "would be" } else { "were" }
        );
        let line = match (error, recent_bytes) {
            (Some(error), _) => format!("{address}: nothing was deleted: {error}"),
            (None, 0) => freed,
            (None, _) => {
                format!("{freed}; {} are unused, but too new (--older-than)", size(*recent_bytes))
            }
        };
        session.say(&line, "pruned", host)?;
    }
    Ok(if hosts.iter().any(|host| host.error.is_some()) {
        Exit::Unreachable
    } else {
        Exit::Success
    })
}
