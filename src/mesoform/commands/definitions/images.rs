//! `mesoform app deploy --push`: pushes the images of definitions, and names them by their digests.

use crate::commands::definitions::read::Definition;
use crate::commands::image::push::{Found, Pusher};
use crate::commands::session::Session;
use mesoform_api::deploy::DeployPlan;
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_oci::{REGISTRY, Tag};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The images of definitions that have a tag, by their names there.
pub struct LocalImages<'a> {
    session: &'a Session,
    pusher: Pusher<'a>,
    /// `None`: this machine lacks it.
    images: BTreeMap<String, Option<Found>>,
}

impl<'a> LocalImages<'a> {
    pub async fn find(
        session: &'a Session,
        definitions: &mut [Definition],
    ) -> anyhow::Result<Self> {
        let (pusher, mut images) = (Pusher::new(session, false).await?, BTreeMap::new());
        let names = BTreeSet::from_iter(fields(definitions).into_iter().map(|name| name.clone()));
        for name in names.into_iter().filter(|name| Tag::parse(name).is_some()) {
            let found = pusher
                .find(name.strip_prefix(REGISTRY).map_or(&name, |it| it.trim_start_matches('/')))
                .await?;
            images.insert(name, found);
        }
        Ok(Self { session, pusher, images })
    }

    /// Lets a check before the push accept the tags that the cluster does not have yet.
    pub fn assume_pushed(&self, definitions: &mut [Value]) {
        let mut fields = Vec::new();
        definitions.iter_mut().for_each(|value| find_images(value, &mut fields));
        for field in fields {
            if let Some(Some(found)) = self.images.get(field) {
                *field = found.provisional_name();
            }
        }
    }

    /// Leaves out the images that must not travel. Returns the risk if that leaves the apps with an earlier build.
    pub fn select(&mut self, plan: &DeployPlan) -> anyhow::Result<Option<Risk>> {
        for (name, image) in &mut self.images {
            match image {
                Some(found) if self.pusher.leaves_to_registry(name, found, plan)? => *image = None,
                Some(_) => {}
                None => self.session.say(
                    &format!("{name}: not pushed, since this machine lacks it"),
                    "image",
                    json!({ "name": name, "local": false }),
                )?,
            }
        }
        let stored = self.images.keys().find(|name| self.pusher.has_tag(name));
        Ok(stored.filter(|_| self.images.values().all(Option::is_none)).map(|name| {
            Risk::new(
                RiskKind::NothingPushed,
                format!("--push has found no image on this machine, so an earlier build of {name} would run"),
                "Build it under this name, leave --push out",
            )
        }))
    }

    pub async fn push(self, definitions: &mut [Definition], is_check: bool) -> anyhow::Result<()> {
        let found = self.images.into_iter().filter_map(|(name, image)| Some((name, image?)));
        let pinned = self.pusher.push_found(found.collect(), is_check).await?;
        for field in fields(definitions) {
            if let Some(name) = pinned.get(field) {
                field.clone_from(name);
            }
        }
        Ok(())
    }
}

fn fields(definitions: &mut [Definition]) -> Vec<&mut String> {
    let mut fields = Vec::new();
    definitions.iter_mut().for_each(|it| find_images(&mut it.value, &mut fields));
    fields
}

/// Those of apps, pods and jobs, also in groups.
fn find_images<'a>(value: &'a mut Value, images: &mut Vec<&'a mut String>) {
    let Value::Object(fields) = value else { return };
    for (name, value) in fields {
        match (name.as_str(), value) {
            ("image", Value::String(image)) => images.push(image),
            ("image", Value::Object(of_pod)) => images.extend(match of_pod.get_mut("id") {
                Some(Value::String(image)) => Some(image),
                _ => None,
            }),
            ("container" | "docker", value) => find_images(value, images),
            ("apps" | "pods" | "groups" | "containers", Value::Array(items)) => {
                items.iter_mut().for_each(|it| find_images(it, images))
            }
            _ => {}
        }
    }
}
