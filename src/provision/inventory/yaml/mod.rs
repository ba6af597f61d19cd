//! Reads YAML and JSON files like Ansible.

mod retyped;
#[cfg(test)]
mod tests;

pub(crate) use mesoform_yaml::YamlError;
pub(crate) use retyped::report as report_retyped;

use crate::diagnostics::Diagnostics;
use crate::node::{Data, Entry, Node, kind_of, variable};
use crate::notice::NoticeKind;
use crate::var::{UNSAFE, is_template};
use crate::vault::VAULT;
use crate::{InventoryErrorKind, Origin, Value, Vars};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_yaml::{Document, Duplicate, ReadTag, read_binary};
use serde_json::json;
use std::sync::Arc;

/// Reads a YAML or JSON text. Returns `None` if it is empty.
///
/// # Errors
/// The text is invalid. Without `accepts_bytes`, so is a `!!binary` that is not UTF-8.
pub fn document(text: &str, accepts_bytes: bool) -> Result<Option<Document>, YamlError> {
    let read_tag: ReadTag = if accepts_bytes { read_tag } else { read_tag_as_text };
    let mut document = mesoform_yaml::document(text, read_tag)?;
    // Python's JSON has these two constants.
    let standard = || text.replace("Infinity", "0").replace("NaN", "0");
    let is_json = text.trim_start().starts_with(['{', '['])
        && serde_json::from_str::<serde::de::IgnoredAny>(&standard()).is_ok();
    if is_json {
        document.iter_mut().for_each(|document| use_json_types(&mut document.top));
    }
    Ok(document)
}

/// Converts a value with a YAML tag that Ansible knows, such as `!vault`. Returns `None` for other
/// tags. This is the callback for [`mesoform_yaml::document`].
pub fn read_tag(tag: &str, data: Data) -> Option<Result<Data, String>> {
    Some(match (tag, data) {
        ("!unsafe", mut data) => {
            mark_unsafe(&mut data);
            Ok(data)
        }
        ("!vault" | "!vault-encrypted", Data::Plain(text)) => {
            Ok(Data::Plain(json!({ VAULT: text })))
        }
        ("!vault" | "!vault-encrypted", _) => Err(format!("{tag} needs a text")),
        ("!!python/unicode", data @ Data::Plain(_)) | ("!!python/dict", data @ Data::Map(_)) => {
            Ok(data)
        }
        (tag, data) => return read_binary(tag, data),
    })
}

fn read_tag_as_text(tag: &str, data: Data) -> Option<Result<Data, String>> {
    match (tag, data) {
        ("!!binary", Data::Plain(Value::String(text))) => Some(binary(&text).map(Data::Plain)),
        (tag, data) => read_tag(tag, data),
    }
}

/// Marks all strings as unsafe, so that they are not rendered.
fn mark_unsafe(data: &mut Data) {
    match data {
        Data::Plain(value) if value.is_string() => *value = json!({ UNSAFE: value }),
        Data::Plain(_) => {}
        Data::List(items) => items.iter_mut().for_each(|item| mark_unsafe(&mut item.data)),
        Data::Map(entries) => {
            entries.iter_mut().for_each(|entry| mark_unsafe(&mut entry.node.data));
        }
    }
}

/// The decoded bytes as text, as in Ansible's templates. The text is not rendered, even if it looks like a template.
fn binary(text: &str) -> Result<Value, String> {
    let encoded: String = text.split_whitespace().collect();
    let bytes = STANDARD.decode(encoded);
    let bytes = bytes.map_err(|error| format!("!!binary is not valid base64: {error}"))?;
    let text = String::from_utf8(bytes).map_err(|_| {
        "the bytes of !!binary are no text in UTF-8; remove the tag, and decode the value where it is needed \
         (b64decode)"
    })?;
    Ok(if is_template(&text) { json!({ UNSAFE: text }) } else { text.into() })
}

/// Ansible reads JSON with a JSON parser, for which 1e3 is a number.
fn use_json_types(node: &mut Node) {
    match &mut node.data {
        Data::Plain(value) => {
            let source_text = node.source_text.as_deref();
            if let Some(parsed) = source_text.and_then(|text| serde_json::from_str(text).ok()) {
                *value = parsed;
            } else if node.stored.is_none()
                && let Some(Ok(number)) = source_text.map(str::parse)
            {
                node.stored =
                    mesoform_value::Value::Float(number).to_stored_key().ok().map(Into::into);
            }
        }
        Data::List(items) => items.iter_mut().for_each(use_json_types),
        Data::Map(entries) => {
            entries.iter_mut().for_each(|entry| use_json_types(&mut entry.node));
        }
    }
}

/// Reports keys that a dictionary has twice.
pub(crate) fn report_duplicates(
    duplicates: Vec<Duplicate>,
    file: &Origin,
    diagnostics: &mut Diagnostics,
) {
    for Duplicate { key, first, second } in duplicates {
        let first = file.at_position(first);
        diagnostics.notice(file.at_position(second), NoticeKind::DuplicateKey { key, first });
    }
}

/// Returns the variables in a YAML or JSON text. `origin` is the file.
pub(crate) fn variables(text: &str, origin: &Origin, diagnostics: &mut Diagnostics) -> Vars {
    match document(text, diagnostics.accepts_bytes) {
        Ok(None) => {}
        Ok(Some(Document { top: Node { data: Data::Map(entries), .. }, duplicates })) => {
            report_duplicates(duplicates, origin, diagnostics);
            let var = |entry: Entry| {
                report_retyped(&entry, origin, diagnostics);
                let (name, var) = variable(entry, origin);
                (name, Arc::new(var))
            };
            return entries.into_iter().map(var).collect();
        }
        Ok(Some(Document { top, .. })) => {
            let found = kind_of(&top);
            diagnostics.error(origin.clone(), InventoryErrorKind::NotVariables { found });
        }
        Err(YamlError { at, cause }) => {
            diagnostics.error(origin.at_position(at), InventoryErrorKind::Yaml { cause });
        }
    }
    Vars::new()
}
