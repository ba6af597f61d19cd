//! Gives each key of a file one form, and makes its paths absolute. Then files can be merged.

use crate::node::{Map, Node, Value};
use crate::remarks::Remarks;
use std::path::{Path, PathBuf};

/// The key of a mount with its source as the file has it, unless that is relative to the project.
pub const WRITTEN_SOURCE: &str = "x-written-source";

pub struct Paths<'a> {
    pub folder: &'a Path,
    pub home: Option<&'a String>,
}

impl Paths<'_> {
    pub fn absolute(&self, path: &str) -> PathBuf {
        let in_home =
            path.strip_prefix('~').zip(self.home).map(|(rest, home)| format!("{home}/{rest}"));
        mesoform_files::normalize(&self.folder.join(in_home.as_deref().unwrap_or(path)))
    }

    fn resolve(&self, node: Option<&mut Node>) {
        if let Some(Node { value: Value::Text(path), .. }) = node {
            *path = self.absolute(path).display().to_string();
        }
    }
}

pub fn rewrite(top: &mut Node, paths: &Paths, remarks: &Remarks) {
    for key in ["secrets", "configs"] {
        members(top, key).for_each(|entry| paths.resolve(child(entry, "file")));
    }
    members(top, "services").for_each(|service| rewrite_service(service, paths, remarks));
}

/// A named volume with `o: bind` is a mount of its `device`.
pub fn resolve_bound_volumes(service: &mut Node, top: &Node, paths: &Paths) {
    for mount in items(service, "volumes").filter(|it| it.text_at("type") == Some("volume")) {
        let options = mount
            .text_at("source")
            .and_then(|name| top.get("volumes")?.get(name)?.get("driver_opts"));
        let device = options
            .filter(|it| {
                it.text_at("o").is_some_and(|all| all.split(',').any(|it| it.ends_with("bind")))
            })
            .and_then(|it| it.text_at("device"));
        let Some(device) = device else { continue };
        let fields = [
            ("type", mount.with_text("bind")),
            ("source", mount.with_text(paths.absolute(device).display().to_string())),
        ];
        mount
            .map_mut()
            .into_iter()
            .for_each(|map| map.extend(fields.clone().map(|(key, node)| (key.to_owned(), node))));
    }
}

fn rewrite_service(service: &mut Node, paths: &Paths, remarks: &Remarks) {
    for key in ["environment", "labels", "sysctls", "annotations", "depends_on", "networks"] {
        child(service, key).into_iter().for_each(|node| list_to_map(node, remarks));
    }
    if let Some(labels) = child(service, "deploy").and_then(|deploy| child(deploy, "labels")) {
        list_to_map(labels, remarks);
    }
    if let Some(extends) = child(service, "extends") {
        text_to_map(extends, "service");
        paths.resolve(child(extends, "file"));
    }
    if let Some(build) = child(service, "build") {
        text_to_map(build, "context");
        ["args", "labels"].into_iter().for_each(|key| {
            child(build, key).into_iter().for_each(|node| list_to_map(node, remarks))
        });
        paths.resolve(
            child(build, "context").filter(|it| !it.as_text().is_some_and(crate::context::is_url)),
        );
    }
    for file in items(service, "env_file") {
        text_to_map(file, "path");
        paths.resolve(child(file, "path"));
    }
    ["secrets", "configs"]
        .into_iter()
        .for_each(|key| items(service, key).for_each(|it| text_to_map(it, "source")));
    ["dns", "dns_search", "tmpfs"].into_iter().for_each(|key| items(service, key).for_each(|_| {}));
    for volume in items(service, "volumes") {
        if let Some(text) = volume.as_text() {
            volume.value = Value::Map(
                remarks.check(&volume.at, long_volume(text, volume)).unwrap_or_default(),
            );
        }
        if volume.text_at("type") == Some("bind") {
            let written = volume
                .get("source")
                .filter(|it| it.as_text().is_some_and(|it| it.starts_with(['/', '~'])))
                .cloned();
            if let Some((map, written)) = volume.map_mut().zip(written) {
                map.insert(WRITTEN_SOURCE.to_owned(), written);
            }
            paths.resolve(child(volume, "source"));
        }
    }
}

/// From `[SOURCE:]TARGET[:OPTIONS]`.
fn long_volume(text: &str, node: &Node) -> Result<Map, String> {
    let (source, target, options) = match text.split(':').collect::<Vec<_>>()[..] {
        [target] if !target.is_empty() => (None, target, ""),
        [source, target] if !source.is_empty() => (Some(source), target, ""),
        [source, target, options] if !source.is_empty() => (Some(source), target, options),
        _ => return Err(format!("{text:?} must have the form SOURCE:TARGET, or SOURCE:TARGET:ro")),
    };
    let kind =
        if source.is_some_and(|it| it.starts_with(['.', '/', '~'])) { "bind" } else { "volume" };
    let has = |option: &str| options.split(',').any(|it| it == option).then_some("true");
    let fields = [
        ("type", Some(kind)),
        ("source", source),
        ("target", Some(target)),
        ("read_only", has("ro")),
    ];
    let mut map = Map::from_iter(
        fields.into_iter().filter_map(|(key, text)| Some((key.to_owned(), node.with_text(text?)))),
    );
    let label = ["z", "Z"].into_iter().find(|it| has(it).is_some());
    for (group, key, text) in [("volume", "nocopy", has("nocopy")), ("bind", "selinux", label)] {
        let inner = text.map(|text| Value::Map([(key.to_owned(), node.with_text(text))].into()));
        map.extend(inner.map(|inner| (group.to_owned(), node.with(inner))));
    }
    Ok(map)
}

/// From a list of `NAME=VALUE` and `NAME`.
fn list_to_map(node: &mut Node, remarks: &Remarks) {
    let Value::List(items) = &node.value else { return };
    let entry = |item: &Node| {
        let text = item.text(remarks)?;
        Some(
            text.split_once('=')
                .map_or((text.to_owned(), item.with(Value::Null)), |(name, value)| {
                    (name.to_owned(), item.with_text(value))
                }),
        )
    };
    node.value = Value::Map(items.iter().filter_map(entry).collect());
}

fn text_to_map(node: &mut Node, key: &str) {
    if let Some(text) = node.as_text() {
        node.value = Value::Map([(key.to_owned(), node.with_text(text))].into());
    }
}

fn child<'a>(node: &'a mut Node, key: &str) -> Option<&'a mut Node> {
    node.map_mut()?.get_mut(key)
}

fn members<'a>(node: &'a mut Node, key: &str) -> impl Iterator<Item = &'a mut Node> {
    child(node, key).and_then(Node::map_mut).into_iter().flat_map(Map::values_mut)
}

/// Also turns a single value into a list.
fn items<'a>(node: &'a mut Node, key: &str) -> impl Iterator<Item = &'a mut Node> {
    child(node, key).into_iter().flat_map(|list| {
        if !matches!(list.value, Value::List(_)) {
            list.value = Value::List(list.items().to_vec());
        }
        match &mut list.value {
            Value::List(items) => items.iter_mut(),
            _ => [].iter_mut(),
        }
    })
}
