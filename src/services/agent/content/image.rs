//! Streams a stored image into the engine, as an archive of `docker save`. Unlike a pull, this needs neither a port
//! that tasks could reach, nor settings of the engine.

use super::download::{Downloader, Progress};
use crate::container::ImageName;
use crate::engine::{Engine, REQUEST_TIMEOUT};
use bollard::query_parameters::{ImportImageOptions, ListImagesOptions};
use bytes::Bytes;
use futures::channel::mpsc;
use futures::{SinkExt as _, TryStreamExt as _};
use mesoform_oci::{Config, Digest, Manifest, REGISTRY, architecture_of};
use serde_json::json;
use std::cmp::Reverse;
use std::path::Path;
use std::time::Duration;

/// From the first byte until the engine has unpacked all layers.
const LOAD_TIMEOUT: Duration = Duration::from_secs(3600);
/// The number of the engine's images whose layers are compared.
const MAX_COMPARED: usize = 10;
const BLOCK: u64 = 512;

struct Archive<'a> {
    name: String,
    manifest: Manifest,
    config: Vec<u8>,
    downloader: &'a Downloader,
    progress: &'a Progress,
}

/// The id of the image, if the engine has it.
pub async fn find(socket: &Path, image: &ImageName) -> Option<String> {
    id_of(&Engine::connect(socket).await.ok()?, &image.to_string()).await.ok()?
}

/// Returns the id of the image.
pub async fn load(
    socket: &Path,
    image: &ImageName,
    downloader: &Downloader,
    progress: &Progress,
) -> Result<String, String> {
    let engine = Engine::connect(socket).await.map_err(|error| error.to_string())?;
    let name = image.to_string();
    if let Some(id) = id_of(&engine, &name).await? {
        return Ok(id);
    }
    let root = image.stored_digest().ok_or("it is not stored in the cluster")?;
    let (manifest, config) = for_this_host(root, downloader, progress).await?;
    let present = present_layers(&engine, &image.base(), Config::parse(&config)?.diff_ids()).await;
    let archive = Archive { name, manifest, config, downloader, progress };
    // Only Docker's classic store takes an archive without the layers that it has.
    if present == 0 || archive.load(&engine, present).await.is_err() {
        archive.load(&engine, 0).await?;
    }
    id_of(&engine, &archive.name)
        .await?
        .ok_or_else(|| "the engine does not list it afterwards".to_owned())
}

async fn id_of(engine: &Engine, name: &str) -> Result<Option<String>, String> {
    Ok(engine.find_image(name).await.map_err(|error| error.to_string())?.and_then(|image| image.id))
}

/// The manifest and the configuration. An image for one other architecture may run in an emulator.
async fn for_this_host(
    root: Digest,
    downloader: &Downloader,
    progress: &Progress,
) -> Result<(Manifest, Vec<u8>), String> {
    let (own, mut digest) = (architecture_of(std::env::consts::ARCH), root);
    // Digests cannot form a cycle.
    loop {
        let manifest = Manifest::parse(&downloader.read(digest, progress).await?)?;
        if let Some(config) = &manifest.config {
            return downloader.read(config.digest, progress).await.map(|config| (manifest, config));
        }
        let mut all = manifest.manifests.iter();
        let found = all.find(|it| {
            it.platform.as_ref().is_none_or(|it| it.architecture == own && it.os == "linux")
        });
        digest = found.ok_or_else(|| format!("it is not built for linux/{own}"))?.digest;
    }
}

/// The number of lowest layers that an image from the store shares with `diff_ids`.
async fn present_layers(engine: &Engine, repository: &str, diff_ids: &[Digest]) -> usize {
    let list = engine.send_request(REQUEST_TIMEOUT, |docker| async move {
        docker.list_images(None::<ListImagesOptions>).await
    });
    let mut images = list.await.unwrap_or_default();
    images.retain(|image| image.repo_tags.iter().any(|tag| tag.starts_with(REGISTRY)));
    images.sort_by_key(|image| {
        Reverse((image.repo_tags.iter().any(|tag| tag.starts_with(repository)), image.created))
    });
    let mut most = 0;
    for image in images.iter().take(MAX_COMPARED) {
        let layers = engine
            .find_image(&image.id)
            .await
            .ok()
            .flatten()
            .and_then(|image| image.root_fs?.layers);
        let pairs = layers.into_iter().flatten().zip(diff_ids);
        most = most.max(pairs.take_while(|(own, wanted)| *own == wanted.to_string()).count());
    }
    most
}

impl Archive<'_> {
    async fn load(&self, engine: &Engine, omitted_layers: usize) -> Result<(), String> {
        let (sender, chunks) = mpsc::channel(8);
        let docker = engine.docker().clone().with_timeout(LOAD_TIMEOUT);
        let import = async {
            let steps = docker.import_image(
                ImportImageOptions::default(),
                bollard::body_stream(chunks),
                None,
            );
            steps
                .try_for_each(async |_| Ok(()))
                .await
                .map_err(|error| engine.error(&error).to_string())
        };
        let both = async { tokio::try_join!(self.write(sender, omitted_layers), import).map(drop) };
        tokio::time::timeout(LOAD_TIMEOUT, both)
            .await
            .map_err(|_| "the engine has not finished within an hour")?
    }

    /// If the engine stops reading, its answer has the cause.
    async fn write(
        &self,
        mut sender: mpsc::Sender<Bytes>,
        omitted_layers: usize,
    ) -> Result<(), String> {
        let layers = self.manifest.layers();
        let names = Vec::from_iter((0..layers.len()).map(|index| format!("{index}.tar")));
        let config_name = format!("{}.json", Digest::of(&self.config).hex());
        let index = json!([{ "Config": config_name, "RepoTags": [self.name], "Layers": names }])
            .to_string();
        for (name, content) in [("manifest.json", index.as_bytes()), (&config_name, &self.config)] {
            let size = content.len() as u64;
            _ = sender.send([&header(name, size)?, content, &padding(size)].concat().into()).await;
        }
        for (layer, name) in layers.iter().zip(&names).skip(omitted_layers) {
            let mut blob = self.downloader.open(layer.digest, self.progress).await?;
            _ = sender.send(header(name, layer.size)?.into()).await;
            while let Some(chunk) = blob.next().await? {
                if sender.send(chunk).await.is_err() {
                    return Ok(());
                }
            }
            _ = sender.send(padding(layer.size).into()).await;
        }
        _ = sender.send(vec![0; 2 * BLOCK as usize].into()).await;
        Ok(())
    }
}

fn header(name: &str, size: u64) -> Result<Vec<u8>, String> {
    let mut header = tar::Header::new_gnu();
    header.set_path(name).map_err(|error| error.to_string())?;
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o644);
    header.set_size(size);
    header.set_cksum();
    Ok(header.as_bytes().to_vec())
}

fn padding(size: u64) -> Vec<u8> {
    vec![0; (size.next_multiple_of(BLOCK) - size) as usize]
}
