//! `mesoform app deploy --push`: pushes the images of definitions, and names them by their digests.

use super::definitions::Definition;
use super::session::Session;
use crate::commands::image::push::Pusher;
use mesoform_oci::{REGISTRY, Tag};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub async fn push(
    session: &Session,
    definitions: impl Iterator<Item = &mut Definition>,
    is_check: bool,
) -> anyhow::Result<()> {
    let mut fields = Vec::new();
    definitions.for_each(|definition| find_images(&mut definition.value, &mut fields));
    let names =
        fields.iter().filter(|name| Tag::parse(name).is_some()).map(|name| String::clone(name));
    let (pusher, mut found, mut pinned) =
        (Pusher::new(session, false).await?, Vec::new(), BTreeMap::new());
    for name in BTreeSet::from_iter(names) {
        let local_name =
            name.strip_prefix(REGISTRY).map_or(&*name, |rest| rest.trim_start_matches('/'));
        match pusher.find(local_name).await? {
            Some(image) => found.push((name, image)),
            None => session.say(
                &format!("{name}: not pushed, since this machine lacks it"),
                "image",
                json!({ "name": name, "local": false }),
            )?,
        }
    }
    for (name, image) in found {
        pinned.insert(
            name,
            if is_check { pusher.preview(&image)? } else { pusher.push(&image).await? },
        );
    }
    for field in fields {
        if let Some(name) = pinned.get(field) {
            field.clone_from(name);
        }
    }
    Ok(())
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
