use crate::engine_api::Engine;
use crate::{Host, Result};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The agent's data folder. Its file `images.json` lists the images that mesoform has pulled. An
/// image that is not in that list yet is recorded in the `pulled.json` of its task.
const AGENT_DIR: &str = "/var/lib/mesoform/agent";
/// Maximum size of `images.json` and `pulled.json`, in bytes.
const MAX_SIZE: u64 = 16 * 1024 * 1024;

/// `images.json`: the pulled images, by id.
#[derive(Deserialize)]
struct ImageList {
    images: BTreeMap<String, ListedImage>,
}

#[derive(Deserialize)]
struct ListedImage {
    name: String,
    #[serde(default)]
    other_names: BTreeSet<String>,
}

/// `pulled.json`, which records the image that was pulled for a task.
#[derive(Deserialize)]
struct PulledImage {
    name: String,
    id: String,
    /// Whether the engine had no image with this name before.
    is_new: bool,
}

/// An image as the engine describes it.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Image {
    id: String,
    repo_tags: Option<Vec<String>>,
}

/// Removes the images that mesoform has pulled, if `folder` contains the agent's data. The caller
/// removes `folder` next. Keeps images that mesoform did not pull, and images that containers use.
pub fn remove_pulled(host: &Host, folder: &Path) -> Result<()> {
    if !Path::new(AGENT_DIR).starts_with(folder) {
        return Ok(());
    }
    let images = pulled_images(host)?;
    for engine in host.engines() {
        let inspect = |image: &str| engine.get::<Image>(&format!("/images/{image}/json")).ok();
        for (id, names) in &images {
            // The tag may have moved to another image.
            for name in names {
                if inspect(name)
                    .is_some_and(|found| without_algorithm(&found.id) == without_algorithm(id))
                {
                    remove(&engine, name);
                }
            }
            // The image is dangling if all its tags have moved to newer images.
            if inspect(id).is_some_and(|found| found.repo_tags.is_none_or(|tags| tags.is_empty())) {
                remove(&engine, id);
            }
        }
    }
    Ok(())
}

/// Returns the tags of each pulled image, by image id.
fn pulled_images(host: &Host) -> Result<BTreeMap<String, BTreeSet<String>>> {
    let agent = Path::new(AGENT_DIR);
    let mut images: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    if let Some(listed) = read::<ImageList>(host, &agent.join("images.json"))? {
        for (id, ListedImage { name, other_names }) in listed.images {
            images.entry(id).or_default().extend(other_names.into_iter().chain([name]));
        }
    }
    let tasks = agent.join("tasks");
    for task in host.tree.names(&tasks)? {
        let pulled = read::<PulledImage>(host, &tasks.join(task).join("pulled.json"))?;
        if let Some(image) = pulled.filter(|image| image.is_new) {
            images.entry(image.id).or_default().insert(image.name);
        }
    }
    Ok(images)
}

/// `None` if there is no such file, or if it is damaged.
fn read<T: DeserializeOwned>(host: &Host, path: &Path) -> Result<Option<T>> {
    let text = host.tree.text(path, MAX_SIZE)?;
    Ok(text.and_then(|text| serde_json::from_str(&text).ok()))
}

/// Ignores errors, since the engine refuses to remove an image that a container uses.
fn remove(engine: &Engine, image: &str) {
    let _ = engine.call("DELETE", &format!("/images/{image}"), None);
}

/// The id without the name of the hash algorithm, which Podman omits.
fn without_algorithm(id: &str) -> &str {
    id.strip_prefix("sha256:").unwrap_or(id)
}
