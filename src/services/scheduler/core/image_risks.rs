//! Finds the names of images that no longer mean what their user expects.

use super::State;
use crate::model::AppDefinition;
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_oci::Tag;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Display;

pub(super) struct ImageRisks<'a> {
    state: &'a State,
    rolled_back: OnceCell<RolledBack<'a>>,
}

/// The images from which an app has returned to an earlier one, each with the versions that have replaced it.
type RolledBack<'a> = BTreeMap<&'a String, Vec<&'a AppDefinition>>;

impl<'a> ImageRisks<'a> {
    pub fn new(state: &'a State) -> Self {
        Self { state, rolled_back: OnceCell::new() }
    }

    /// The risk if `user`, an app or a job that runs `before`, asks for the image `name`.
    pub fn of(&self, user: impl Display, before: Option<&String>, name: &str) -> Option<Risk> {
        let by_digest = Tag::of_pinned(name);
        if let Some((tag, _)) = name.split_once('@').filter(|_| by_digest.is_none()) {
            return self
                .of(user, before, tag)
                .filter(|risk| risk.kind == RiskKind::RegistryImage.as_str());
        }
        let (tag, tag_before) = (
            by_digest.clone().or_else(|| Tag::meant_by(name))?,
            before.and_then(|it| Tag::of_pinned(it)),
        );
        let Some(stored) = self.state.images.get(tag.to_string().as_str()) else {
            return (by_digest.is_none() && tag_before?.repository == tag.repository).then(|| {
                Risk::new(
                    RiskKind::RegistryImage,
                    format!("the cluster has no image {tag}, so {user} would leave its own image for that of Docker Hub"),
                    "Build the image and deploy with --push",
                )
            });
        };
        let pinned = tag.pinned(&stored.digest);
        if before == Some(&pinned) || by_digest.is_some() && name != pinned {
            return None;
        }
        let successors = self.rolled_back.get_or_init(|| rolled_back(self.state)).get(&pinned)?;
        // `--push` names the digest. A pipeline may repeat it after a release that was undone before its end.
        let counted =
            successors.iter().filter(|it| by_digest.is_none() || it.config_version() == it.version);
        let successor = counted.max_by_key(|it| it.version)?;
        let app = &successor.id;
        let keep = before.map(|image| format!(", name the image {image} to keep the running one"));
        (stored.pushed_at < successor.version).then(|| {
            Risk::new(
                RiskKind::RolledBackImage,
                format!("{user} would get the build of {tag} that {app} was rolled back from"),
                format!("Push a corrected build{}", keep.unwrap_or_default()),
            )
        })
    }
}

fn rolled_back(state: &State) -> RolledBack<'_> {
    let mut all = RolledBack::new();
    for history in state.versions.values() {
        let (mut first_uses, mut left) = (BTreeMap::new(), BTreeMap::new());
        let mut before: Vec<&String> = Vec::new();
        // A failed release may be repeated, since its cause may have been elsewhere.
        for version in history.values().filter(|it| !state.is_undone(it)) {
            let images = Vec::from_iter(version.images());
            for image in &images {
                first_uses.entry(*image).or_insert(version.version);
                left.remove(*image);
            }
            for (old, new) in before.into_iter().zip(&images) {
                if first_uses.get(new) < first_uses.get(old) {
                    left.insert(old, version);
                }
            }
            before = images;
        }
        for (image, successor) in left {
            all.entry(image).or_default().push(successor);
        }
    }
    all
}
