//! Keeps the `VOLUME`s of the images in app files. An engine would give each container new ones, and delete them with it.
//!
//! An app with a persistent volume gets a further one for each, as a Compose service does. Any other app would be tied
//! to a host by that, so the plan only names the path.

use super::compose::images::Engines;
use super::lookup::absolute;
use super::volumes;
use crate::commands::definitions::Definition;
use crate::commands::session::Session;
use futures::{StreamExt as _, stream};
use mesoform_api::labels::FILL;
use mesoform_api::volumes::{OF_IMAGE, Volume};
use mesoform_compose::{VOLUME_MIB, sandbox_name};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

const CONCURRENT_QUESTIONS: usize = 8;
/// An app without volumes only gets a warning, which must not delay its release.
const NO_WAIT: Duration = Duration::ZERO;
const LONG_WAIT: Duration = Duration::from_secs(600);

/// An app of the files that has an image.
struct App<'a> {
    id: String,
    definition: &'a mut Value,
}

/// The apps whose images no agent could read yet, with their definitions.
#[derive(Default)]
pub struct Unread(Vec<(String, Value)>);

struct Surroundings<'a> {
    session: &'a Session,
    engines: Engines<'a>,
    volumes: Vec<Volume>,
    is_check: bool,
}

/// Adds volumes and mounts to the definitions. The release itself reports a missing engine or image.
pub async fn keep(
    session: &Session,
    definitions: &mut [Definition],
    is_check: bool,
) -> anyhow::Result<Unread> {
    let mut apps = Vec::new();
    definitions.iter_mut().for_each(|file| find_apps(&mut file.value, "", &mut apps));
    if apps.is_empty() {
        return Ok(Unread::default());
    }
    let (engines, volumes) =
        tokio::join!(Engines::list(session), volumes::read_if_supported(&session.client, "/"));
    // Some older schedulers cannot list the agents.
    let Ok(engines) = engines else { return Ok(Unread::default()) };
    let surroundings = &Surroundings { session, engines, volumes: volumes?, is_check };
    let results =
        stream::iter(apps).map(|app| surroundings.complete(app)).buffered(CONCURRENT_QUESTIONS);
    let results: Vec<_> = results.collect().await;
    Ok(Unread(results.into_iter().filter_map(Result::transpose).collect::<anyhow::Result<_>>()?))
}

impl Unread {
    /// After the release, the hosts of these apps have their images.
    pub async fn name_lost_paths(self, session: &Session) {
        if self.0.is_empty() {
            return;
        }
        let Ok(engines) = Engines::list(session).await else { return };
        for (id, definition) in &self.0 {
            let paths = engines.volumes_of(id, image_of(definition), "never", NO_WAIT).await;
            for path in paths.iter().flatten().filter(|path| !is_mounted(definition, path)) {
                warn_of_loss(session, id, definition, path);
            }
        }
    }
}

impl Surroundings<'_> {
    /// Returns the app if its image could not be read.
    async fn complete(
        &self,
        App { id, definition }: App<'_>,
    ) -> anyhow::Result<Option<(String, Value)>> {
        let is_resident = has_persistent_volume(definition);
        let existing = self.volumes.iter().filter(|volume| volume.app == id && volume.is_current());
        let existing = BTreeSet::from_iter(existing.map(|volume| volume.container_path.as_str()));
        let mut deployed = Value::Null;
        if is_resident && !existing.is_empty() {
            deployed = self.deployed(&id).await?;
        }
        if is_resident {
            keep_earlier(definition, &deployed);
        }
        let image = image_of(definition).to_owned();
        // The agent removes a spare image again if no task needs it.
        let pull = if is_resident { "missing" } else { "spare" };
        let wait = if is_resident || self.is_check { LONG_WAIT } else { NO_WAIT };
        let Some(mut paths) = self.engines.volumes_of(&id, &image, pull, wait).await else {
            return Ok(Some((id, definition.clone())));
        };
        paths.retain(|path| !is_mounted(definition, path));
        // An app that has run without a volume there may count on an empty folder at each start.
        let mut known = Some(BTreeSet::new());
        if is_resident && !existing.is_empty() && !paths.is_empty() {
            known = self.engines.volumes_of(&id, image_of(&deployed), "never", NO_WAIT).await;
        }
        for path in &paths {
            let is_new = known.as_ref().is_some_and(|known| !known.contains(path));
            if is_resident && (is_new || existing.contains(name_of(path).as_str())) {
                add_volume(definition, path);
                let text = format!("{id}: {path} is a VOLUME of the image, and is kept as data");
                self.session.say(
                    &text,
                    "path",
                    json!({ "app": id, "path": path, "isKept": true }),
                )?;
            } else {
                warn_of_loss(self.session, &id, definition, path);
            }
        }
        Ok(None)
    }

    /// Null if the app was removed.
    async fn deployed(&self, id: &str) -> anyhow::Result<Value> {
        let mut found: Value = self.session.client.get(&format!("/v2/apps?id={id}")).await?;
        let apps = found["apps"].as_array_mut().into_iter().flatten();
        Ok(apps.into_iter().find(|app| app["id"] == id).map(Value::take).unwrap_or_default())
    }
}

fn warn_of_loss(session: &Session, id: &str, definition: &Value, path: &str) {
    let cure = if has_persistent_volume(definition) { "another" } else { "a" };
    session.warn(&format!(
        "{id}: {path} is a VOLUME of the image, so its data is lost at each restart; mount {cure} persistent volume there to keep it, or the parameter tmpfs"
    ));
}

/// Also in groups. `parent` is empty for the root.
fn find_apps<'a>(value: &'a mut Value, parent: &str, apps: &mut Vec<App<'a>>) {
    let own = value["id"].as_str().unwrap_or_default();
    let id =
        if own.starts_with('/') { absolute(own) } else { absolute(&format!("{parent}/{own}")) };
    if !image_of(value).is_empty() {
        // The scheduler names the mistakes in other definitions.
        let is_valid = id.chars().all(|c| c.is_ascii_alphanumeric() || "/.-".contains(c))
            && (value["labels"].is_null() || value["labels"].is_object());
        return apps.extend(is_valid.then_some(App { id, definition: value }));
    }
    let lists = value
        .as_object_mut()
        .into_iter()
        .flatten()
        .filter(|(name, _)| *name == "apps" || *name == "groups");
    for member in lists.filter_map(|(_, list)| list.as_array_mut()).flatten() {
        find_apps(member, id.trim_end_matches('/'), apps);
    }
}

fn image_of(app: &Value) -> &str {
    app["container"]["docker"]["image"].as_str().unwrap_or_default()
}

fn mounts(app: &Value) -> impl Iterator<Item = &Value> {
    app["container"]["volumes"].as_array().into_iter().flatten()
}

fn has_persistent_volume(app: &Value) -> bool {
    mounts(app).any(|mount| mount["persistent"].is_object())
}

/// Only a mount at the same path replaces a `VOLUME`. Docker's options have the path between colons, or after `=`.
fn is_mounted(app: &Value, path: &str) -> bool {
    let parameters = app["container"]["docker"]["parameters"].as_array().into_iter().flatten();
    let options = parameters
        .filter(|parameter| {
            ["v", "volume", "mount", "tmpfs"].iter().any(|key| parameter["key"] == *key)
        })
        .filter_map(|parameter| parameter["value"].as_str());
    let targets = mounts(app).filter_map(|mount| mount["containerPath"].as_str());
    let mut all = targets.chain(options.flat_map(|option| option.split([':', ',', '='])));
    all.any(|target| target.trim_end_matches('/') == path)
}

fn name_of(path: &str) -> String {
    sandbox_name(OF_IMAGE.trim_end_matches('.'), path)
}

/// The volume starts with what the image has there, with its owners.
fn add_volume(app: &mut Value, path: &str) {
    let name = name_of(path);
    declare(
        app,
        json!({ "containerPath": name, "mode": "RW", "persistent": { "size": VOLUME_MIB } }),
    );
    declare(
        app,
        json!({ "containerPath": path, "hostPath": format!("{name}/data"), "mode": "RW" }),
    );
    let earlier = app["labels"][FILL.name].as_str().map(|lines| format!("{}\n", lines.trim_end()));
    app["labels"][FILL.name] = format!("{}{name}/data={path}", earlier.unwrap_or_default()).into();
}

/// An app must keep its persistent volumes, whatever its next image says.
fn keep_earlier(app: &mut Value, deployed: &Value) {
    let is_of_image = |mount: &&Value, field: &str| {
        mount[field].as_str().is_some_and(|name| name.starts_with(OF_IMAGE))
    };
    for volume in mounts(deployed).filter(|mount| is_of_image(mount, "containerPath")) {
        declare(app, volume.clone());
        let folder = format!("{}/data", volume["containerPath"].as_str().unwrap_or_default());
        let mount = mounts(deployed).find(|mount| mount["hostPath"] == folder);
        if let Some(path) = mount
            .and_then(|mount| mount["containerPath"].as_str())
            .filter(|path| !is_mounted(app, path))
        {
            add_volume(app, path);
        }
    }
}

fn declare(app: &mut Value, mount: Value) {
    if let Some(all) = app["container"]["volumes"].as_array_mut()
        && all.iter().all(|other| other["containerPath"] != mount["containerPath"])
    {
        all.push(mount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(mounts: Value) -> Value {
        json!({ "id": "db", "container": { "docker": { "image": "postgres" }, "volumes": mounts } })
    }

    #[test]
    fn the_same_file_gives_the_same_definition_again() {
        let file = app(json!([{ "containerPath": "/var/lib", "persistent": { "size": 1 } }]));
        let (mut first, mut second) = (file.clone(), file);
        assert!(!is_mounted(&first, "/var/lib/data"));
        add_volume(&mut first, "/var/lib/data");
        keep_earlier(&mut second, &first);
        assert_eq!(second, first);
        keep_earlier(&mut second, &first);
        assert_eq!(second, first);
    }

    #[test]
    fn apps_are_found_in_groups() {
        let mut group = json!({ "id": "shop", "groups": [{ "id": "back", "apps": [app(json!([])), { "id": "cron" }] }] });
        let mut apps = Vec::new();
        find_apps(&mut group, "", &mut apps);
        assert_eq!(Vec::from_iter(apps.iter().map(|app| &app.id)), ["/shop/back/db"]);
    }
}
