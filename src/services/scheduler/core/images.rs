//! The tags of stored images, and which stored content is in use.

use super::changes::invalid;
use super::{CommandResult, Core, Now, Op, Output, Refusal, State};
use crate::model::{AppDefinition, Artifact};
use crate::records::{IMAGES, encode};
use mesoform_api::images::{StoredImage, UsedContent};
use mesoform_oci::{REGISTRY, Tag, file_digest, image_digest};
use std::collections::BTreeSet;
use std::sync::Arc;

const MAX_TAGS: usize = 5000;
/// Versions that only scale an app count as one.
const KEPT_VERSIONS: usize = 5;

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

    /// Leaves the images of a definition that is derived from a stored version, so that neither scaling nor a rollback changes one.
    pub(super) fn pin_new_images(&self, app: &mut AppDefinition) -> Result<(), Refusal> {
        let versions = self.versions.get(&app.id).into_iter().flat_map(|all| all.values());
        let is_return = versions
            .rev()
            .any(|version| version.version == app.version && version.images().eq(app.images()));
        if is_return {
            Ok(())
        } else {
            app.images_mut().into_iter().try_for_each(|image| self.pin(image))
        }
    }

    /// Makes [`Self::pin_new_images`] leave the images of `app`, if a stored version has them.
    pub(super) fn mark_as_earlier(&self, app: &mut AppDefinition) {
        let mut versions = self.versions.get(&app.id).into_iter().flat_map(|all| all.values());
        app.version =
            versions.find(|it| it.images().eq(app.images())).map_or(app.version, |it| it.version);
    }

    pub fn used_content(&self) -> UsedContent {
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
        for app in self.definitions_in_use() {
            let is_current = self.apps.get(&app.id).is_some_and(|it| it.version == app.version);
            add(
                is_current.then(|| format!("app {}", app.id)),
                app.images().collect(),
                app.artifacts().collect(),
            );
        }
        for job in self.jobs.all() {
            let images = job.definition.container.iter().map(|it| &it.image).collect();
            add(Some(format!("job {}", job.name())), images, job.definition.fetch.iter().collect());
        }
        for image in self.images.values() {
            used.images.insert(image.digest.clone());
            used.users
                .entry(image.digest.clone())
                .or_default()
                .insert(format!("image {}", image.name));
        }
        used
    }

    /// Those of tasks, and those to which a rollback may return.
    fn definitions_in_use(&self) -> Vec<Arc<AppDefinition>> {
        let mut all = Vec::from_iter(self.apps.values().chain(self.runs.values()).cloned());
        all.extend(self.apps.values().filter_map(|app| self.last_ready_before(app).cloned()));
        for versions in self.versions.values() {
            let mut seen = BTreeSet::new();
            all.extend(
                versions
                    .values()
                    .rev()
                    .filter(|it| seen.insert(it.config_version()))
                    .take(KEPT_VERSIONS)
                    .cloned(),
            );
            // Failed releases and their rollbacks must not displace those that have run.
            let ready = versions.values().rev().filter(|it| self.outcome(it).counts_as_ready());
            let mut contents = BTreeSet::new();
            let is_new = |app: &&Arc<AppDefinition>| {
                contents.insert(Vec::from_iter(
                    app.images().chain(app.artifacts().map(|it| &it.uri)).cloned(),
                ))
            };
            all.extend(ready.filter(is_new).take(KEPT_VERSIONS).cloned());
        }
        for deployment in self.deployments().values() {
            let originals = deployment
                .originals
                .iter()
                .chain(deployment.inherited.iter().map(|it| &it.original));
            all.extend(originals.filter_map(|original| self.definition_of(original)));
        }
        for instances in self.instances.values().chain(self.stopped.values()) {
            let mut seen = BTreeSet::new();
            all.extend(
                instances
                    .values()
                    .filter(|it| seen.insert(it.version))
                    .filter_map(|it| self.launched_from(it)),
            );
        }
        all
    }
}

fn unknown(name: &str) -> String {
    format!("the cluster has no image {name}; `mesoform image list` shows its images")
}
