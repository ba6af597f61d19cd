//! The tags of stored images. The crate `content` has their bytes.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::{Command, CommandResult, DeployResult, State};
use crate::model::Timestamp;
use axum::response::{IntoResponse as _, Response};
use http::StatusCode;
use mesoform_api::images::{ImageList, StoredImage};
use mesoform_api::routes::{ListImages, ListUsedContent, RemoveUnusedTags};
use mesoform_oci::{Digest, Tag};
use serde::Deserialize as _;
use std::collections::{BTreeMap, BTreeSet};

const MAX_RECORD_BYTES: usize = 32 << 10;
const MAX_NAMED_JOBS: usize = 20;

pub fn list(handle: &LeaderHandle) -> Response {
    reply::answer(
        ListImages,
        ImageList {
            images: handle.view().state.images.values().map(|it| (**it).clone()).collect(),
        },
    )
}

pub async fn used(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let before = request.param("tagAge").map(|_| tag_cutoff(request)).transpose()?;
    let mut state = handle.view().state.clone();
    let respond = move || {
        for tag in before.map(|before| state.unused_tags(before)).unwrap_or_default() {
            state.images.remove(tag.name.as_str());
        }
        reply::answer(ListUsedContent, state.used_content())
    };
    Ok(handle.responses.build(respond).await)
}

pub async fn remove_unused(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let before = tag_cutoff(request)?;
    let images = match request.flag_or("dryRun", false) {
        true => handle.view().state.unused_tags(before),
        false => match handle.execute(request, Command::RemoveUnusedTags { before }).await? {
            CommandResult::RemovedTags(tags) => tags,
            _ => return Err(super::apps::internal_error()),
        },
    };
    Ok(reply::answer(RemoveUnusedTags, ImageList { images }))
}

fn tag_cutoff(request: &ApiRequest) -> Result<Timestamp, ErrorResponse> {
    let seconds = request.param("tagAge").and_then(|text| text.parse::<u32>().ok());
    let seconds = seconds.ok_or_else(|| {
        ErrorResponse::new(StatusCode::BAD_REQUEST, "tagAge must be a number of seconds")
    })?;
    Ok(Timestamp::now().plus_millis(-1000 * i64::from(seconds)))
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

/// The warnings for jobs outside a release that keep another build of an image which the release replaces.
pub(super) fn jobs_left_behind(state: &State, result: &DeployResult) -> Vec<String> {
    let changed = result.apps.iter().filter(|it| it.action.is_some()).flat_map(|it| &it.after);
    let builds = BTreeMap::from_iter(
        changed
            .flat_map(|app| app.images())
            .filter_map(|image| Some((Tag::of_pinned(image)?.to_string(), image))),
    );
    let released = BTreeSet::from_iter(result.jobs.iter().map(|it| &it.after.name));
    let others = state
        .jobs
        .all()
        .map(|it| &it.definition)
        .filter(|it| !it.disabled && !released.contains(&it.name));
    let warnings = others.filter_map(|job| {
        let image = &job.container.as_ref()?.image;
        let (tag, _) = builds.get_key_value(&Tag::of_pinned(image)?.to_string()).filter(|(_, new)| **new != image)?;
        Some(format!(
            "the job {} keeps another build of {tag}; to release both together, also name its file after `mesoform app deploy`",
            job.name
        ))
    });
    warnings.take(MAX_NAMED_JOBS).collect()
}
