//! What `docker compose config` tells about a project.

use super::{Project, WRITTEN_SOURCE};
use crate::node::{Node, Value};
use crate::remarks::Remarks;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

impl Project {
    /// The services of the selected profiles.
    pub fn service_names(&self) -> impl Iterator<Item = &str> {
        self.services.keys().map(String::as_str)
    }

    /// The services of the other profiles.
    pub fn inactive_names(&self) -> impl Iterator<Item = &str> {
        self.inactive.iter().map(String::as_str)
    }

    /// The keys of a list at the top, such as `volumes`.
    pub fn declared_names(&self, list: &str) -> Vec<&str> {
        let entries = self.top.get(list).map(|all| all.entries(&Remarks::default()));
        entries.unwrap_or_default().into_iter().map(|(name, _)| name).collect()
    }

    /// The profiles of the selected services.
    pub fn profiles(&self) -> BTreeSet<&str> {
        let lists = self.services.values().filter_map(|service| service.get("profiles"));
        lists.flat_map(Node::items).filter_map(Node::as_text).collect()
    }

    /// The names of the volumes without `external`, without the project's name.
    pub(crate) fn own_volumes(&self) -> Vec<&str> {
        let entries = self.top.get("volumes").map(|all| all.entries(&Remarks::default()));
        let prefix = format!("{}_", self.name);
        let is_own =
            |volume: &Node| volume.get("external").is_none_or(|it| it.as_text() == Some("false"));
        let own = entries.unwrap_or_default().into_iter().filter(|(_, volume)| is_own(volume));
        own.map(|(key, volume)| {
            volume.text_at("name").map_or(key, |name| name.strip_prefix(&prefix).unwrap_or(name))
        })
        .collect()
    }

    /// One Compose file with the same meaning: merged, and without variables. All its scalars are texts.
    pub fn merged_file(&self) -> Json {
        let mut file = Json::Object(to_json(&self.top).as_object().cloned().unwrap_or_default());
        let services =
            self.services.iter().map(|(name, node)| (name.clone(), self.service_to_json(node)));
        file["name"] = json!(self.name);
        file["services"] = Json::Object(services.collect());
        file
    }

    fn service_to_json(&self, node: &Node) -> Json {
        let mut service = to_json(node);
        if let Some(entries) = service.get_mut("depends_on").and_then(Json::as_object_mut) {
            // The file lacks the services of other profiles.
            entries.retain(|name, _| !self.inactive.contains(name));
            // An entry from a list has no value, which the long form must have.
            for entry in entries.values_mut().filter(|entry| entry.is_null()) {
                *entry = json!({ "condition": "service_started" });
            }
        }
        service
    }
}

fn to_json(node: &Node) -> Json {
    match &node.value {
        Value::Null => Json::Null,
        Value::Text(text) => json!(text.replace('$', "$$")),
        Value::List(items) => items.iter().map(to_json).collect(),
        Value::Map(map) => {
            let written = map.iter().filter(|(key, _)| *key != WRITTEN_SOURCE);
            Json::Object(written.map(|(key, node)| (key.clone(), to_json(node))).collect())
        }
    }
}
