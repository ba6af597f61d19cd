//! Tells the scheduler the host name and the image of containers for which it has no record of them: those that version
//! 0.4 has started, and those that are newer than a restored backup.

use crate::container::ImageName;
use crate::engine::Engine;
use crate::engine::containers::container_name;
use crate::live_task::LiveTask;
use mesoform_api::labels::NAMES;
use mesoform_endpoints::{ContainerFacts, Feed};
use std::path::Path;

pub async fn report_unnamed(feed: &Feed, tasks: &[LiveTask], socket: &Path) {
    let table = feed.tables.borrow().clone().unwrap_or_default();
    let lacks_name = |task: &&LiveTask| {
        let id = task.key.task.to_string();
        let app = table.app_of_task(&id).filter(|(app, _)| app.labels.contains_key(NAMES.name));
        app.and_then(|(app, _)| table.apps.get(&app.id)?.instances.get(id.as_str()))
            .is_some_and(|it| it.names.is_empty())
    };
    let unnamed =
        Vec::from_iter(tasks.iter().filter(lacks_name).take(ContainerFacts::MAX_PER_REPORT));
    let found =
        futures::future::join_all(unnamed.into_iter().map(|task| inspect(socket, task))).await;
    feed.containers.send_replace(found.into_iter().flatten().collect());
}

async fn inspect(socket: &Path, LiveTask { key, .. }: &LiveTask) -> Option<ContainerFacts> {
    let engine = Engine::connect(socket).await.ok()?;
    let container = engine.inspect(&container_name(&key.short_name())).await.ok()?;
    let (config, image) = (container.config?, engine.find_image(&container.image?).await.ok()?);
    let digest =
        image.and_then(|it| ImageName::parse(&config.image?).ok()?.digest_among(&it.repo_digests?));
    Some(ContainerFacts { task_id: key.task.to_string(), host_name: config.hostname?, digest })
}
