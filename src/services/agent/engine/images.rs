//! Removes unused images that mesoform has pulled.

use super::{Engine, EngineError, REQUEST_TIMEOUT, SLOW_REQUEST_TIMEOUT, lenient};
use crate::disk::{self, DiskError, Stored};
use bollard::query_parameters::{ListContainersOptionsBuilder, RemoveImageOptions};
use mesoform_oci::Digest;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Images are kept at least this long after their last use: the container for a new image may not exist yet.
const MIN_AGE: Duration = Duration::from_secs(15 * 60);
/// The folder in the agent's work folder that has a [`PulledImage`] for each image that it holds for a failover.
pub const SPARE_IMAGES: &str = "spare-images";

/// `pulled.json` in a task's folder: an image that its executor has pulled. The agent adds it to `images.json`, and
/// removes the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PulledImage {
    pub format: u32,
    /// Includes the tag or digest.
    pub name: String,
    pub id: String,
    /// Whether the engine had no image with this name before.
    pub is_new: bool,
}

impl PulledImage {
    pub fn path(dir: &Path) -> PathBuf {
        dir.join("pulled.json")
    }

    /// Leaves this record in `folder` for the next clean-up, which counts it as a use of the image.
    /// # Errors
    /// The file cannot be written.
    pub fn note_as_spare(&self, folder: &Path) -> Result<(), DiskError> {
        let path = folder.join(format!("{}.json", Digest::of(self.name.as_bytes()).short()));
        // Only the first record says that mesoform has pulled the image.
        if path.exists() {
            return Ok(());
        }
        let _ = std::fs::create_dir_all(folder);
        disk::write(&path, self)
    }
}

impl Stored for PulledImage {
    const FORMAT: u32 = 1;
}

/// `images.json`: the images that mesoform has pulled, by id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Images {
    format: u32,
    images: BTreeMap<String, TrackedImage>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct TrackedImage {
    /// The name under which mesoform has pulled the image first.
    name: String,
    /// Other names under which mesoform has pulled the same image.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    other_names: BTreeSet<String>,
    /// The last use, in milliseconds since 1970.
    used_ms: u64,
}

impl TrackedImage {
    fn names(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.name).chain(&self.other_names)
    }
}

impl Default for Images {
    fn default() -> Self {
        Self { format: Self::FORMAT, images: BTreeMap::new() }
    }
}

impl Stored for Images {
    const FORMAT: u32 = 1;
}

impl Images {
    /// Adds a pulled image. If the engine already had an image with this name that mesoform had not pulled, the image
    /// is not added, and so never removed: other users of the engine may need the image.
    fn add(&mut self, image: PulledImage, now_ms: u64) {
        let PulledImage { name, id, is_new, .. } = image;
        if !is_new
            && !self.images.values().flat_map(TrackedImage::names).any(|tracked| *tracked == name)
        {
            return;
        }
        let tracked = self.images.entry(id).or_insert_with(|| TrackedImage {
            name: name.clone(),
            other_names: BTreeSet::new(),
            used_ms: now_ms,
        });
        tracked.used_ms = now_ms;
        if tracked.name != name {
            tracked.other_names.insert(name);
        }
    }

    fn mark_used(&mut self, ids: &BTreeSet<String>, now_ms: u64) {
        for (_, tracked) in
            self.images.iter_mut().filter(|(id, _)| ids.contains(without_algorithm(id)))
        {
            tracked.used_ms = now_ms;
        }
    }

    /// The ids of images that were not used for `max_age`.
    fn unused_for(&self, max_age: Duration, now_ms: u64) -> Vec<String> {
        let max_age = max_age.max(MIN_AGE).as_millis();
        let is_old =
            |tracked: &TrackedImage| u128::from(now_ms.saturating_sub(tracked.used_ms)) >= max_age;
        self.images
            .iter()
            .filter(|(_, tracked)| is_old(tracked))
            .map(|(id, _)| id.clone())
            .collect()
    }
}

/// Records the images that executors have pulled in `images.json`, and removes images that were not
/// used for `max_age`.
/// # Errors
/// The engine does not respond, or `images.json` cannot be read or written.
pub async fn clean(
    engine: &Engine,
    work_dir: &Path,
    max_age: Duration,
    now_ms: u64,
) -> Result<(), CleanError> {
    let path = work_dir.join("images.json");
    let mut images: Images = disk::read(&path)?.unwrap_or_default();
    let before = images.clone();
    let pulled = read_pulled(work_dir);
    for (_, image) in &pulled {
        images.add(image.clone(), now_ms);
    }
    if !images.images.is_empty() {
        images.mark_used(&images_of_containers(engine).await?, now_ms);
    }
    // Continue after an error: the disk may be full, and the removal of images frees space.
    let stored = if images == before { Ok(()) } else { disk::write(&path, &images) };
    // Remove `pulled.json` even if its image was not added. Otherwise, the next clean-up would add that image if
    // mesoform has pulled another image with the same name by then.
    for (path, _) in pulled.iter().filter(|_| stored.is_ok()) {
        let _ = std::fs::remove_file(path);
    }
    let old = images.unused_for(max_age, now_ms);
    for id in &old {
        let Some(image) = images.images.get(id) else { continue };
        if remove(engine, id, image).await? {
            images.images.remove(id);
        }
    }
    if !old.is_empty() {
        disk::write(&path, &images)?;
    }
    Ok(stored?)
}

/// Why the clean-up of images has failed.
#[derive(Debug, thiserror::Error)]
pub enum CleanError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Disk(#[from] DiskError),
}

/// The records of all tasks and of spare images, in the order of the pulls. The order matters, since
/// whether [`Images::add`] adds an image depends on the images that were pulled before.
fn read_pulled(work_dir: &Path) -> Vec<(PathBuf, PulledImage)> {
    let list = |name| std::fs::read_dir(work_dir.join(name)).into_iter().flatten().flatten();
    let of_tasks = list("tasks").map(|task| PulledImage::path(&task.path()));
    let mut paths = Vec::from_iter(of_tasks.chain(list(SPARE_IMAGES).map(|file| file.path())));
    paths.sort_by_cached_key(|path| path.metadata().and_then(|file| file.modified()).ok());
    paths.into_iter().filter_map(|path| Some((path.clone(), disk::read(&path).ok()??))).collect()
}

/// The ids of the images that containers use, without the hash algorithm.
async fn images_of_containers(engine: &Engine) -> Result<BTreeSet<String>, EngineError> {
    let options = ListContainersOptionsBuilder::default().all(true).build();
    let list = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        lenient::list(docker.list_containers(Some(options)).await)
    });
    let ids = list.await?.into_iter().filter_map(|container| container.image_id);
    Ok(ids.map(|id| without_algorithm(&id).to_owned()).collect())
}

/// The id without the hash algorithm, which some responses omit.
fn without_algorithm(id: &str) -> &str {
    id.strip_prefix("sha256:").unwrap_or(id)
}

/// Removes an image, but keeps tags that mesoform has not pulled, since users may need them. Returns false if the
/// engine refuses, for example because a container uses the image.
async fn remove(engine: &Engine, id: &str, image: &TrackedImage) -> Result<bool, EngineError> {
    match remove_tags(engine, id, image).await {
        Ok(()) => Ok(true),
        // The next clean-up tries again.
        Err(error) if error.is_response() => {
            tracing::debug!(name = image.name, %error, "cannot remove an old image yet");
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

/// Removes the tags that mesoform has pulled. Removing the last tag also removes the image.
async fn remove_tags(engine: &Engine, id: &str, image: &TrackedImage) -> Result<(), EngineError> {
    for name in image.names() {
        let found = engine.find_image(name).await?;
        if found.is_some_and(|found| found.id.as_deref() == Some(id)) {
            delete(engine, name).await?;
        }
    }
    // If the tags have moved to newer images, the image may be left dangling. Only delete it by id if it has no tags,
    // since engines would delete a tagged image, too.
    let remaining = engine.find_image(id).await?;
    if remaining.is_some_and(|remaining| remaining.repo_tags.unwrap_or_default().is_empty()) {
        delete(engine, id).await?;
    }
    Ok(())
}

/// Removes a tag, or an image by its id.
async fn delete(engine: &Engine, image: &str) -> Result<(), EngineError> {
    let removed = engine.send_request(SLOW_REQUEST_TIMEOUT, |docker| async move {
        docker.remove_image(image, None::<RemoveImageOptions>, None).await
    });
    match removed.await {
        Ok(_) => tracing::info!(image, "removed an unused image"),
        Err(EngineError::NotFound { .. }) => {}
        Err(error) => return Err(error),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    const MINUTE: u64 = 60_000;
    /// Values of `is_new`.
    const NEW: bool = true;
    const ALREADY_THERE: bool = false;

    fn pulled(name: &str, id: &str, is_new: bool) -> PulledImage {
        PulledImage { format: 1, name: name.into(), id: id.into(), is_new }
    }

    #[test]
    fn only_images_that_mesoform_pulled_are_removed() {
        let mut images = Images::default();
        images.add(pulled("theirs:latest", "a", ALREADY_THERE), 0);
        images.add(pulled("ours:latest", "b", NEW), 0);
        images.add(pulled("ours:latest", "c", ALREADY_THERE), 0);
        assert_eq!(images.unused_for(Duration::ZERO, 20 * MINUTE), ["b", "c"]);
    }

    #[test]
    fn all_names_of_an_image_are_tracked() {
        let mut images = Images::default();
        for name in ["app:1", "app:latest", "app:1"] {
            images.add(pulled(name, "a", NEW), 0);
        }
        images.add(pulled("app:1", "b", ALREADY_THERE), 0);
        let names = |id: &str| images.images[id].names().cloned().collect::<Vec<_>>();
        assert_eq!(names("a"), ["app:1", "app:latest"]);
        assert_eq!(names("b"), ["app:1"]);
    }

    #[test]
    fn pulls_are_read_in_their_order() {
        let work_dir = tempfile::tempdir().unwrap();
        for (task, second) in [("a", 3), ("b", 1), ("c", 2)] {
            let folder = work_dir.path().join("tasks").join(task);
            std::fs::create_dir_all(&folder).unwrap();
            let path = PulledImage::path(&folder);
            disk::write(&path, &pulled("app:1", task, NEW)).unwrap();
            let file = std::fs::File::options().write(true).open(path).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(second)).unwrap();
        }
        for id in ["spare", "asked again"] {
            pulled("app:2", id, NEW).note_as_spare(&work_dir.path().join(SPARE_IMAGES)).unwrap();
        }
        let ids = read_pulled(work_dir.path()).into_iter().map(|(_, image)| image.id);
        assert_eq!(ids.collect::<Vec<_>>(), ["b", "c", "a", "spare"]);
    }

    #[test]
    fn images_stay_while_they_are_used_and_for_some_time_after() {
        let mut images = Images::default();
        images.add(pulled("x:1", "a", NEW), 0);
        assert_eq!(images.unused_for(Duration::ZERO, 10 * MINUTE), Vec::<String>::new());
        images.mark_used(&BTreeSet::from(["a".to_owned()]), 60 * MINUTE);
        let day = Duration::from_secs(86_400);
        assert_eq!(images.unused_for(day, 100 * MINUTE), Vec::<String>::new());
        assert_eq!(images.unused_for(day, 1500 * MINUTE), ["a"]);
    }
}
