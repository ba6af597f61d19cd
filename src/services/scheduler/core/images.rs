//! The tags of stored images, and which stored content is in use.

use super::changes::invalid;
use super::{CommandResult, Core, Now, Op, Output, Refusal, State};
use crate::model::{AppDefinition, Artifact, Timestamp};
use crate::records::{IMAGES, encode};
use mesoform_api::images::{StoredImage, UsedContent};
use mesoform_oci::{REGISTRY, Tag, file_digest, image_digest};
use std::sync::Arc;

const MAX_TAGS: usize = 5000;

impl Core {
    pub(super) fn tag_image(
        &mut self,
        image: StoredImage,
        now: Now,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let old = self.state.images.get(image.name.as_str());
        if old.is_none() && self.state.images.len() >= MAX_TAGS {
            return Err(Refusal::Conflict(format!(
                "the cluster has {MAX_TAGS} tags; remove some with `mesoform image remove`"
            )));
        }
        if old.is_none_or(|old| old.digest != image.digest) {
            let image = StoredImage { pushed_at: now.wall, ..image };
            output.ops.push(Op::put(format!("{IMAGES}{}", image.name), encode(&image)));
            self.state.images.insert(image.name.as_str().into(), Arc::new(image));
        }
        Ok(CommandResult::Done)
    }

    pub(super) fn remove_image(
        &mut self,
        name: &str,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        self.state.images.remove(name).ok_or_else(|| Refusal::NotFound(unknown(name)))?;
        output.ops.push(Op::delete(format!("{IMAGES}{name}")));
        Ok(CommandResult::Done)
    }

    pub(super) fn remove_unused_tags(
        &mut self,
        before: Timestamp,
        output: &mut Output,
    ) -> Result<CommandResult, Refusal> {
        let tags = self.state.unused_tags(before);
        for tag in &tags {
            self.remove_image(&tag.name, output)?;
        }
        Ok(CommandResult::RemovedTags(tags))
    }
}

impl State {
    /// Replaces the tag of a stored image with its digest.
    pub(super) fn pin(&self, image: &mut String) -> Result<(), Refusal> {
        let Some(tag) = Tag::meant_by(image) else { return Ok(()) };
        match self.images.get(tag.to_string().as_str()) {
            Some(stored) => *image = tag.pinned(&stored.digest),
            None if image.starts_with(REGISTRY) => {
                return Err(invalid("/", &unknown(&tag.to_string())));
            }
            None => {}
        }
        Ok(())
    }

    /// Whether `app` is derived from a stored version. Then its images stay, so that neither scaling nor a rollback changes one.
    pub(super) fn has_earlier_images(&self, app: &AppDefinition) -> bool {
        let stored = self.versions.get(&app.id).and_then(|all| all.get(&app.version));
        stored.is_some_and(|version| version.images().eq(app.images()))
    }

    /// Makes [`Self::has_earlier_images`] true for `app`, if a stored version has its images.
    pub(super) fn mark_as_earlier(&self, app: &mut AppDefinition) {
        let mut versions = self.versions.get(&app.id).into_iter().flat_map(|all| all.values());
        app.version =
            versions.find(|it| it.images().eq(app.images())).map_or(app.version, |it| it.version);
    }

    /// The tags that were pushed before this time, and whose images no app, job or rollback needs.
    pub fn unused_tags(&self, before: Timestamp) -> Vec<StoredImage> {
        let used = self.content_of_definitions().images;
        let unused =
            self.images.values().filter(|it| it.pushed_at < before && !used.contains(&it.digest));
        unused.map(|it| StoredImage::clone(it)).collect()
    }

    pub fn used_content(&self) -> UsedContent {
        let mut used = self.content_of_definitions();
        for image in self.images.values() {
            used.images.insert(image.digest.clone());
            used.users
                .entry(image.digest.clone())
                .or_default()
                .insert(format!("image {}", image.name));
        }
        used
    }

    fn content_of_definitions(&self) -> UsedContent {
        let mut used = UsedContent::default();
        let mut add = |user: Option<String>, images: Vec<&String>, files: Vec<&Artifact>| {
            let images = Vec::from_iter(
                images.into_iter().filter_map(|image| image_digest(image)).map(String::from),
            );
            let files = Vec::from_iter(
                files.into_iter().filter_map(|file| file_digest(&file.uri)).map(String::from),
            );
            for (digest, user) in images.iter().chain(&files).zip(user.iter().cycle()) {
                used.users.entry(digest.clone()).or_default().insert(user.clone());
            }
            used.images.extend(images);
            used.files.extend(files);
        };
        for versions in self.all_versions() {
            for app in versions.in_use() {
                let user = (!app.id.is_job_run()).then(|| format!("app {}", app.id));
                add(user, app.images().collect(), app.artifacts().collect());
            }
            for app in versions.kept_for_rollback() {
                add(None, app.images().collect(), app.artifacts().collect());
            }
        }
        let earlier = self.past_releases.values().flat_map(|release| &release.before);
        for app in earlier.flat_map(|before| &before.removed) {
            add(None, app.images().collect(), app.artifacts().collect());
        }
        let jobs = self.jobs_in_use().map(|job| (Some(format!("job {}", job.name)), job));
        for (user, job) in jobs.chain(self.jobs_kept_for_rollback().map(|job| (None, job))) {
            add(
                user,
                job.container.iter().map(|it| &it.image).collect(),
                job.fetch.iter().collect(),
            );
        }
        used
    }
}

fn unknown(name: &str) -> String {
    format!("the cluster has no image {name}; `mesoform image list` shows its images")
}
