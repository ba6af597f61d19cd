//! The tags of stored images. The crate `content` has their bytes.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::Command;
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use mesoform_api::images::{ImageList, StoredImage};
use mesoform_api::routes::{ListImages, ListUsedContent};
use mesoform_oci::{Digest, Tag};
use serde::Deserialize as _;

const MAX_RECORD_BYTES: usize = 32 << 10;

pub fn list(handle: &LeaderHandle) -> Response {
    reply::answer(
        ListImages,
        ImageList {
            images: handle.view().state.images.values().map(|it| (**it).clone()).collect(),
        },
    )
}

pub async fn used(handle: &LeaderHandle) -> Response {
    let view = handle.view();
    handle.responses.build(move || reply::answer(ListUsedContent, view.state.used_content())).await
}

pub async fn tag(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let image = StoredImage::deserialize(request.json()?)
        .map_err(|error| ErrorResponse::bad_json(&error))?;
    if image.digest.parse::<Digest>().is_err() || request.body.len() > MAX_RECORD_BYTES {
        return Err(ErrorResponse::new(
            StatusCode::BAD_REQUEST,
            "the digest is invalid, or the description too long",
        ));
    }
    let image = StoredImage { name: name(&image.name)?, ..image };
    handle
        .execute(request, Command::TagImage(Box::new(image)))
        .await
        .map(|_| StatusCode::NO_CONTENT.into_response())
}

pub async fn remove(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let name = name(request.param("name").unwrap_or_default())?;
    handle
        .execute(request, Command::RemoveImage { name })
        .await
        .map(|_| StatusCode::NO_CONTENT.into_response())
}

fn name(text: &str) -> Result<String, ErrorResponse> {
    let invalid = || {
        ErrorResponse::new(
            StatusCode::BAD_REQUEST,
            format!("{text:?} is not the name of an image, such as shop/web:1"),
        )
    };
    Tag::parse(text).map(|tag| tag.to_string()).ok_or_else(invalid)
}

/// The warning for an app or a job whose image changes between the cluster's own and that of a registry.
pub(super) fn change_of_source(
    user: impl std::fmt::Display,
    old: &str,
    new: &str,
) -> Option<String> {
    match [old, new].map(|image| mesoform_oci::image_digest(image).is_some()) {
        [false, true] => Some(format!(
            "{user}: the cluster's own image replaces {old} from a registry; `mesoform image list` shows its tags"
        )),
        [true, false] => Some(format!(
            "{user}: the cluster has no tag {new}, so a registry's image replaces its own; if that is not meant, use `app deploy --push`"
        )),
        _ => None,
    }
}
