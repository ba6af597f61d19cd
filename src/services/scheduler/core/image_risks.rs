//! Finds the names of images that no longer mean what their user expects.

use super::State;
use crate::model::{AppId, Timestamp};
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_oci::Tag;
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::fmt::Display;

pub(super) struct ImageRisks<'a> {
    state: &'a State,
    rolled_back: OnceCell<RolledBack<'a>>,
}

/// The images from which an app has returned to an earlier one, with that app and the time.
type RolledBack<'a> = BTreeMap<&'a String, (&'a AppId, Timestamp)>;

impl<'a> ImageRisks<'a> {
    pub fn new(state: &'a State) -> Self {
        Self { state, rolled_back: OnceCell::new() }
    }

    /// The risk if `user`, an app or a job that runs `before`, asks for the image `name`.
    pub fn of(&self, user: impl Display, before: Option<&String>, name: &str) -> Option<Risk> {
        let (tag, tag_before) = (Tag::meant_by(name)?, before.and_then(|it| Tag::of_pinned(it)));
        let Some(stored) = self.state.images.get(tag.to_string().as_str()) else {
            return (tag_before?.repository == tag.repository).then(|| Risk::new(RiskKind::RegistryImage,
format!("the cluster has no image {tag}, so {user} would leave its own image for that of Docker Hub"),
"Build the image and deploy with --push"));
        };
        let pinned = tag.pinned(&stored.digest);
        if before == Some(&pinned) {
            return None;
        }
        let (app, time) = self.rolled_back.get_or_init(|| rolled_back(self.state)).get(&pinned)?;
        let keep = before.map(|image| format!(", name the image {image} to keep the running one"));
        (stored.pushed_at < *time).then(|| {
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
    for (app, history) in state.versions.iter() {
        let (mut first_uses, mut left) = (BTreeMap::new(), RolledBack::new());
        let mut before: Vec<&String> = Vec::new();
        for version in history.values() {
            let images = Vec::from_iter(version.images());
            for image in &images {
                first_uses.entry(*image).or_insert(version.version);
                left.remove(image);
            }
            for (old, new) in before.into_iter().zip(&images) {
                if first_uses.get(new) < first_uses.get(old) {
                    left.insert(old, (app, version.version));
                }
            }
            before = images;
        }
        all.extend(left);
    }
    all
}
