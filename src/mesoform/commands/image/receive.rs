//! Lets the engine push an image to an [`Endpoint`], without the layers that the cluster has.

use super::archive::{ArchivedImage, Layer};
use super::endpoint::{Endpoint, Skip};
use super::engine::LocalImage;
use anyhow::{Context as _, bail, ensure};
use mesoform_oci::{Descriptor, Digest, Manifest};
use std::collections::{BTreeMap, BTreeSet};

/// `None` if the engine does not reach this machine's loopback. `stored` has the cluster's layers by their diff ids.
pub async fn receive(
    image: &LocalImage,
    stored: &BTreeMap<Digest, Descriptor>,
) -> anyhow::Result<Option<ArchivedImage>> {
    let endpoint = Endpoint::start().await?;
    image.probe(&endpoint.name).await;
    if !endpoint.was_reached() {
        return Ok(None);
    }
    let id = Digest::from_hex(image.id.trim_start_matches("sha256:")).context("invalid id")?;
    let mut skipped = BTreeSet::from_iter(stored.iter().flat_map(|(id, it)| [*id, it.digest]));

    // Docker's classic store asks for a layer by the digest from its last pull or push, which only its manifest explains.
    // So the first push gets only the layers that are new to the engine. That is usually enough.
    if !image.has_descriptor() && image.diff_ids().any(|it| stored.contains_key(&it)) {
        let wanted = image.diff_ids().filter(|it| !stored.contains_key(it)).chain([id]).collect();
        if let Some(first) = push(image, id, &endpoint, Skip::AllExcept(wanted)).await? {
            if is_complete(&first, stored) {
                return Ok(Some(first));
            }
            let known = skipped_layers(&first).filter(|(diff_id, _)| stored.contains_key(diff_id));
            skipped.extend(known.map(|(_, digest)| digest));
        }
    }
    match push(image, id, &endpoint, Skip::Only(skipped)).await? {
        Some(received) if is_complete(&received, stored) => Ok(Some(received)),
        _ => bail!("the engine has left out a part of the image"),
    }
}

/// `None` if a configuration was skipped.
async fn push(
    image: &LocalImage,
    id: Digest,
    endpoint: &Endpoint,
    skip: Skip,
) -> anyhow::Result<Option<ArchivedImage>> {
    endpoint.expect_push(skip);
    image.push(&endpoint.name, endpoint.failed()).await?;
    let (root, blobs) = endpoint.received().context("the engine's push has failed")?;
    let manifest = blobs.get(&root).context("the manifest is missing")?.content()?;
    let config = Manifest::parse(&manifest).map_err(anyhow::Error::msg)?.config;
    // An engine that names images by their configuration keeps their layers unpacked.
    let is_unpacked = config.is_some_and(|config| config.digest == id);
    // If containerd's store lacks a platform, it pushes only one of the others, while its archive has them all.
    ensure!(is_unpacked || root == id, "the engine has pushed another manifest than the image's");
    let layer = |digest| match blobs.get(&digest).cloned() {
        Some(blob) if !is_unpacked => Layer::Exported(blob),
        Some(blob) if blob.is_gzip() => Layer::CompressedForPush(blob),
        _ => Layer::Skipped(digest),
    };
    Ok(ArchivedImage::of_blobs(root, &blobs, layer).ok())
}

fn is_complete(image: &ArchivedImage, stored: &BTreeMap<Digest, Descriptor>) -> bool {
    skipped_layers(image).all(|(diff_id, _)| stored.contains_key(&diff_id))
}

/// The diff id of each, and the engine's digest.
fn skipped_layers(image: &ArchivedImage) -> impl Iterator<Item = (Digest, Digest)> {
    let layers = image.variants.iter().flat_map(|it| it.config.diff_ids().iter().zip(&it.layers));
    layers.filter_map(|(diff_id, layer)| match layer {
        Layer::Skipped(digest) => Some((*diff_id, *digest)),
        _ => None,
    })
}
