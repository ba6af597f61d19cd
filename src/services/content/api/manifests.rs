use super::blobs::DIGEST_HEADER;
use crate::error::{ContentError, Result};
use crate::store::{Store, random_id};
use axum::Json;
use axum::body::to_bytes;
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures::stream;
use http::header::{CONTENT_TYPE, LOCATION};
use http::{Method, StatusCode};
use mesoform_api::Route as _;
use mesoform_api::images::StoredImage;
use mesoform_api::routes::{ListImages, RemoveImage, TagImage};
use mesoform_oci::{Digest, MAX_DOCUMENT_BYTES, Manifest, Tag};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;

/// `reference` is a tag or a digest.
pub async fn serve(
    store: &Arc<Store>,
    repository: &str,
    reference: &str,
    request: Request,
) -> Result<Response> {
    let digest = reference.parse::<Digest>().ok();
    let name =
        if digest.is_some() { repository.to_owned() } else { format!("{repository}:{reference}") };
    let tag = Tag::parse(&name)
        .ok_or_else(|| ContentError::Invalid(format!("{name} is not a valid name of an image")))?;
    let unknown = || ContentError::UnknownImage(format!("{repository}:{reference}"));
    let is_meant = |(own, image): &(Tag, StoredImage)| match digest {
        Some(_) => own.repository == tag.repository && image.digest == reference,
        None => *own == tag,
    };
    match request.method().clone() {
        Method::GET | Method::HEAD => {
            let digest = match digest {
                Some(digest) => digest,
                None => tags(store)
                    .await?
                    .into_iter()
                    .find(is_meant)
                    .and_then(|(_, it)| it.digest.parse().ok())
                    .ok_or_else(unknown)?,
            };
            let bytes = match store.document(digest).await {
                Err(ContentError::UnknownBlob(_)) => return Err(unknown()),
                found => found?,
            };
            let media_type =
                Manifest::parse(&bytes).map_err(|_| unknown())?.media_type().to_owned();
            Ok(([(CONTENT_TYPE, media_type), (DIGEST_HEADER, digest.to_string())], bytes)
                .into_response())
        }
        Method::PUT => {
            let (path, body) = (request.uri().path().to_owned(), request.into_body());
            let bytes = to_bytes(body, MAX_DOCUMENT_BYTES).await;
            let bytes = bytes.map_err(|error| {
                ContentError::Invalid(format!("the manifest cannot be read: {error}"))
            })?;
            let stored = put(store, bytes, digest, digest.is_none().then_some(&tag)).await?;
            Ok((StatusCode::CREATED, [(LOCATION, path), (DIGEST_HEADER, stored.to_string())])
                .into_response())
        }
        Method::DELETE => {
            let found = Vec::from_iter(tags(store).await?.into_iter().filter(is_meant));
            for (tag, _) in &found {
                store.peers.ask_leader(RemoveImage.call().with("name", tag)).await?;
            }
            found.first().map(|_| StatusCode::ACCEPTED.into_response()).ok_or_else(unknown)
        }
        _ => Err(ContentError::Unsupported),
    }
}

/// Sets the tag only when a majority has each part of the image.
async fn put(
    store: &Arc<Store>,
    bytes: Bytes,
    expected: Option<Digest>,
    tag: Option<&Tag>,
) -> Result<Digest> {
    let manifest = Manifest::parse(&bytes).map_err(ContentError::Invalid)?;
    for part in manifest.config.iter().chain(manifest.layers()).chain(&manifest.manifests) {
        store.confirm(part.digest).await?;
        if store.disk.size(part.digest) != Some(part.size) {
            return Err(ContentError::Invalid(format!(
                "the manifest has a wrong size for {}",
                part.digest
            )));
        }
    }
    let (digest, mut upload) =
        (expected.unwrap_or(Digest::of(&bytes)), store.disk.upload(random_id(), true)?);
    upload.append(stream::iter([Ok::<_, ()>(bytes)])).await?;
    upload.finish(digest).await?;
    let image = store.image(digest).await?;
    let bytes = image.blobs.iter().filter_map(|blob| store.disk.size(*blob)).sum();
    store.keep_all(image.blobs).await?;
    let Some(tag) = tag else { return Ok(digest) };
    let mut stored = StoredImage {
        name: tag.to_string(),
        digest: digest.to_string(),
        bytes,
        ..StoredImage::default()
    };
    for manifest in &image.platforms {
        if let Some((id, config)) = store.config_of(manifest).await {
            stored.ids.push(id.to_string());
            stored.architectures.push(config.platform.architecture);
        }
    }
    store.peers.ask_leader(TagImage.call().body(&stored)).await.map(|()| digest)
}

/// The tags of a repository, or else the repositories; each in one page.
pub async fn list(store: &Store, repository: Option<&str>) -> Result<Response> {
    let all = tags(store).await?.into_iter().map(|(tag, _)| tag);
    let Some(name) = repository else {
        return Ok(Json(
            json!({ "repositories": BTreeSet::from_iter(all.map(|tag| tag.repository)) }),
        )
        .into_response());
    };
    let wanted = Tag::parse(name).map(|tag| tag.repository);
    let tags =
        Vec::from_iter(all.filter(|tag| Some(&tag.repository) == wanted.as_ref()).map(|it| it.tag));
    match tags.is_empty() {
        true => Err(ContentError::UnknownImage(name.to_owned())),
        false => Ok(Json(json!({ "name": name, "tags": tags })).into_response()),
    }
}

async fn tags(store: &Store) -> Result<Vec<(Tag, StoredImage)>> {
    let images = store.peers.ask_leader(ListImages.call()).await?.images;
    Ok(images.into_iter().filter_map(|image| Some((Tag::parse(&image.name)?, image))).collect())
}
