use super::Context;
use crate::node::Node;
use crate::remarks::Place;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

pub const SINGLE_FILE: &str = "file";

/// An app while it is written. All orders are fixed, so that an unchanged service gives the same definition.
pub struct Draft<'a> {
    pub context: Context<'a>,
    pub name: &'a str,
    pub node: &'a Node,
    pub id: String,
    pub image: Option<String>,
    /// The configuration of the image; null if it is unknown.
    pub image_config: &'a Value,
    pub runs_once: bool,
    /// It has `failure_action: rollback`.
    pub undoes_failure: bool,
    /// `None`: one on each agent.
    pub instances: Option<u32>,
    /// By which other services reach it; `None` if it is in no network with them.
    pub names: Option<BTreeSet<String>>,
    /// The TCP port on which it most likely serves.
    pub main_port: Option<u16>,
    /// The names that it gives other services.
    pub links: Vec<(&'a str, &'a str)>,
    pub dependencies: BTreeSet<String>,
    /// The services whose change replaces its instances.
    pub restarts_with: Vec<String>,
    /// The paths in the container that have a mount.
    pub targets: BTreeSet<String>,
    pub data: Vec<DataMount>,
    /// The apps whose volumes it mounts.
    pub volume_owners: BTreeSet<String>,
    /// The user's labels, which replace ours.
    pub own_labels: BTreeMap<&'a str, &'a str>,
    pub labels: BTreeMap<String, String>,
    fields: Value,
}

/// The use of a persistent volume.
#[derive(Debug, Clone)]
pub struct DataMount {
    /// Its `containerPath`. The data is in its folder `data`, which exists once it has its first content.
    pub volume: String,
    /// As the user knows it.
    pub shown: String,
    pub at: Place,
    /// The path below `data`, and that in the container. `None`: the volume only keeps the service on its host.
    pub mount: Option<(String, String)>,
    pub is_read_only: bool,
    /// Whether other services and instances that name it get the same one.
    pub is_shared: bool,
    pub first_content: FirstContent,
    pub mib: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FirstContent {
    Image,
    Nothing,
    /// A path of the project.
    Folder(String),
    /// A single file of the project. It is kept as [`SINGLE_FILE`].
    File(String),
}

impl<'a> Draft<'a> {
    pub fn new(context: Context<'a>, name: &'a str, node: &'a Node, runs_once: bool) -> Self {
        let id = context.app_id(name);
        Self {
            context,
            name,
            node,
            fields: json!({ "id": id }),
            id,
            image: None,
            image_config: &Value::Null,
            runs_once,
            undoes_failure: false,
            instances: Some(1),
            names: None,
            main_port: None,
            links: Vec::new(),
            dependencies: BTreeSet::new(),
            restarts_with: Vec::new(),
            targets: BTreeSet::new(),
            data: Vec::new(),
            volume_owners: BTreeSet::new(),
            own_labels: BTreeMap::new(),
            labels: BTreeMap::new(),
        }
    }

    /// Its definition in the cluster; null if it is new.
    pub fn deployed(&self) -> &'a Value {
        self.context.surroundings.apps.get(&self.id).unwrap_or(&Value::Null)
    }

    /// What the cluster remembers, unless the service is deployed.
    pub fn record_if_removed(&self) -> Option<&'a mesoform_api::projects::Project> {
        self.context.surroundings.record().filter(|_| self.deployed().is_null())
    }

    pub fn had_parameter(&self, key: &str) -> bool {
        items(&self.deployed()["container"]["docker"]["parameters"]).any(|it| it["key"] == key)
    }

    /// Without its labels and dependencies.
    pub fn definition(&self) -> &Value {
        &self.fields
    }

    /// `path` has slashes between its keys.
    fn field(&mut self, path: &str) -> &mut Value {
        path.split('/').fold(&mut self.fields, |value, key| &mut value[key])
    }

    pub fn set(&mut self, path: &str, value: Value) {
        *self.field(path) = value;
    }

    pub fn list(&mut self, path: &str) -> Vec<Value> {
        self.fields
            .pointer(&format!("/{path}"))
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    }

    pub fn add(&mut self, path: &str, item: Value) {
        match self.field(path) {
            Value::Array(items) => items.push(item),
            other => *other = json!([item]),
        }
    }

    pub fn add_once(&mut self, path: &str, item: Value) {
        if !self.list(path).contains(&item) {
            self.add(path, item);
        }
    }

    pub fn label(&mut self, name: &str, value: impl Into<String>) {
        self.labels.insert(name.to_owned(), value.into());
    }

    /// An option of `docker run`.
    pub fn parameter(&mut self, key: &str, value: impl Into<String>) {
        self.add("container/docker/parameters", json!({ "key": key, "value": value.into() }));
    }

    pub fn mount(&mut self, source: &str, target: &str, is_read_only: bool) {
        self.add("container/volumes", json!({ "hostPath": source, "containerPath": target, "mode": if is_read_only { "RO" } else { "RW" } }));
    }

    pub fn into_definition(mut self) -> Value {
        if !self.dependencies.is_empty() {
            self.fields["dependencies"] = json!(self.dependencies);
        }
        self.labels.extend(
            self.own_labels.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())),
        );
        self.fields["labels"] =
            Map::from_iter(self.labels.into_iter().map(|(name, value)| (name, value.into())))
                .into();
        self.fields
    }
}

pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The `hostPath` that a definition mounts at `target`.
pub fn source_at<'a>(definition: &'a Value, target: &str) -> Option<&'a str> {
    let is_there = |it: &&Value| {
        it["containerPath"].as_str().is_some_and(|it| Path::new(it) == Path::new(target))
    };
    items(&definition["container"]["volumes"]).find(is_there)?["hostPath"].as_str()
}
