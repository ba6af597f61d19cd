//! Writes Ignition 3.3.0 documents.

mod schema;

use crate::boot::HOSTNAME_FILE;
use crate::fit::CompressedFiles;
use crate::{BootConfig, File, RenderError};
use mesoform_plan::{Ownership, paths};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::{Serialize as _, ser::Error as _};
use serde_json::ser::PrettyFormatter;
use serde_json::{Serializer, Value};
use std::path::Path;
use std::rc::Rc;

const SHELL: &str = "/usr/sbin/nologin";

/// Indentation of the JSON text. Each item has its own line, for diffs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Spacing {
    Indented,
    /// Without indentation, for documents that would be too large otherwise.
    Flat,
}

/// Characters that must be escaped in a data URL (RFC 2397). Most strings remain readable.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'|')
    .add(b'}')
    .add(b'[')
    .add(b']');

pub(super) fn write(
    boot: &BootConfig,
    compressed: &CompressedFiles,
    spacing: Spacing,
) -> Result<String, RenderError> {
    let (mut files, mut units) = (Vec::new(), Vec::new());
    if let Some(hostname) = &boot.hostname {
        files.push(self::hostname(hostname));
    }
    for (number, source) in boot.files.iter().enumerate() {
        match (unit_name(source), compressed.get(&number)) {
            (Some(name), None) => units.push(unit(boot, name, Some(source.content.clone()))),
            (_, gzipped) => files.push(file(source, gzipped)),
        }
    }
    for name in boot.enabled() {
        if !units.iter().any(|unit: &schema::Unit| unit.name == name) {
            units.push(unit(boot, name, None));
        }
    }
    // The OS image contains the container engine. The operator may provide the engine's unit file.
    if let Some(engine) = &boot.engine {
        match units.iter_mut().find(|unit| unit.name == engine.unit) {
            Some(unit) => unit.enabled = Some(true),
            None => {
                let (contents, name) = (None, engine.unit.to_owned());
                units.push(schema::Unit { contents, enabled: Some(true), name });
            }
        }
    }
    let config = schema::Config {
        ignition: schema::Ignition { version: schema::VERSION },
        passwd: passwd(boot),
        storage: schema::Storage {
            directories: non_empty(boot.directories.iter().map(directory).collect()),
            files: non_empty(files),
            links: non_empty(boot.links.iter().map(link).collect()),
        },
        systemd: schema::Systemd { units: non_empty(units) },
    };
    let config = without_empty_values(serde_json::to_value(config)?);
    let indent: &[u8] = if spacing == Spacing::Indented { b"  " } else { b"" };
    let mut json = Vec::new();
    let formatter = PrettyFormatter::with_indent(indent);
    config.serialize(&mut Serializer::with_formatter(&mut json, formatter))?;
    json.push(b'\n');
    String::from_utf8(json).map_err(|e| RenderError::Json(serde_json::Error::custom(e)))
}

/// A document that Ignition replaces by `document`, which it contains in compressed form.
pub(super) fn wrap_compressed(document: &str) -> Result<String, RenderError> {
    let source = format!("data:;base64,{}", mesoform_cloudconfig::compress(document)?.as_str());
    let replace = schema::Resource { compression: Some("gzip"), source };
    let ignition =
        serde_json::json!({ "version": schema::VERSION, "config": { "replace": replace } });
    Ok(format!("{:#}\n", serde_json::json!({ "ignition": ignition })))
}

/// Size of a content in a data URL.
pub(super) fn embedded_size(content: &str) -> usize {
    utf8_percent_encode(content, ESCAPED).map(str::len).sum()
}

/// Removes null and empty values, for shorter diffs.
fn without_empty_values(value: Value) -> Value {
    match value {
        Value::Object(map) => Value::Object(
            map.into_iter()
                .filter(|(_, value)| !value.is_null())
                .map(|(key, value)| (key, without_empty_values(value)))
                .filter(|(_, value)| value.as_object().is_none_or(|map| !map.is_empty()))
                .collect(),
        ),
        Value::Array(items) => Value::Array(items.into_iter().map(without_empty_values).collect()),
        other => other,
    }
}

fn non_empty<T>(items: Vec<T>) -> Option<Vec<T>> {
    (!items.is_empty()).then_some(items)
}

/// The users, each with an explicit group of the same name, since some images do not create a group
/// for each user.
fn passwd(boot: &BootConfig) -> Option<schema::Passwd> {
    let group = |user: &crate::User| schema::Group { name: user.name.clone(), system: true };
    let user = |user: &crate::User| schema::User {
        home_dir: user.home.display().to_string(),
        name: user.name.clone(),
        no_create_home: true,
        primary_group: user.name.clone(),
        shell: SHELL,
        system: true,
    };
    (!boot.users.is_empty()).then(|| schema::Passwd {
        groups: boot.users.iter().map(group).collect(),
        users: boot.users.iter().map(user).collect(),
    })
}

fn directory(directory: &crate::Directory) -> schema::Directory {
    let Ownership { user, group, mode } = &directory.ownership;
    schema::Directory {
        group: owner(group),
        mode: *mode,
        path: directory.path.display().to_string(),
        user: owner(user),
    }
}

fn hostname(name: &str) -> schema::File {
    let ownership = Ownership::root(0o644);
    let path = HOSTNAME_FILE.into();
    file(&File { path, ownership, content: format!("{name}\n") }, None)
}

fn file(file: &File, gzipped: Option<&Rc<str>>) -> schema::File {
    let Ownership { user, group, mode } = &file.ownership;
    let (source, compression) = match gzipped {
        Some(gzipped) => (format!("data:;base64,{gzipped}"), Some("gzip")),
        None => (format!("data:,{}", utf8_percent_encode(&file.content, ESCAPED)), None),
    };
    schema::File {
        contents: schema::Resource { compression, source },
        group: owner(group),
        mode: *mode,
        // The image may contain this file.
        overwrite: true,
        path: file.path.display().to_string(),
        user: owner(user),
    }
}

fn link(link: &crate::Link) -> schema::Link {
    schema::Link {
        overwrite: true,
        path: link.path.display().to_string(),
        target: link.target.display().to_string(),
    }
}

/// Returns `None` for root, which is Ignition's default owner.
fn owner(name: &str) -> Option<schema::Owner> {
    (!matches!(name, "" | "root")).then(|| schema::Owner { name: name.to_owned() })
}

fn unit(boot: &BootConfig, name: &str, contents: Option<String>) -> schema::Unit {
    let enabled = boot.enabled().any(|unit| unit == name).then_some(true);
    schema::Unit { contents, enabled, name: name.to_owned() }
}

/// The unit name for a file that `systemd.units` can write.
fn unit_name(file: &File) -> Option<&str> {
    let is_system_unit = file.path.parent() == Some(Path::new(paths::SYSTEMD_UNIT_DIR));
    // `systemd.units` does not write empty files.
    let is_supported = file.ownership == Ownership::root(0o644) && !file.content.is_empty();
    file.path.file_name()?.to_str().filter(|_| is_system_unit && is_supported)
}
