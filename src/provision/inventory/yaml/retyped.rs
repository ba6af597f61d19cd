//! Finds unquoted values in mesoform's variables that YAML 1.1's implicit typing changes: `010` is
//! 8, `1:30` is 90, and `no` is false. Users should quote such values.

use crate::diagnostics::Diagnostics;
use crate::node::{Data, Entry, Node};
use crate::notice::NoticeKind;
use crate::{Origin, Value};

/// Variables whose values must be strings, including values nested in a dictionary.
const TEXT_VARIABLES: &[&str] = &[
    "mesoform_attributes",
    "mesoform_cluster_name",
    "mesoform_hetzner_labels",
    "mesoform_metal_tags",
    "mesoform_task_user",
];

/// Adds a notice for each changed value in a variable.
pub(crate) fn report(entry: &Entry, file: &Origin, diagnostics: &mut Diagnostics) {
    if entry.key.starts_with("mesoform_") || entry.key == "zoo_id" {
        let is_text = TEXT_VARIABLES.contains(&entry.key.as_str());
        report_node(&entry.key, &entry.node, is_text, file, diagnostics);
    }
}

fn report_node(
    name: &str,
    node: &Node,
    is_text: bool,
    file: &Origin,
    diagnostics: &mut Diagnostics,
) {
    match (&node.data, &node.source_text) {
        (Data::Plain(value), Some(source_text)) if is_changed(source_text, value, is_text) => {
            let (name, source_text, value) =
                (name.to_owned(), source_text.to_string(), value.to_string());
            diagnostics.notice(
                file.at_position(node.at),
                NoticeKind::RetypedValue { name, source_text, value },
            );
        }
        (Data::Plain(_), _) => {}
        (Data::List(items), _) => {
            items.iter().for_each(|item| report_node(name, item, is_text, file, diagnostics));
        }
        // A `mode` without quotes needs no notice, since the crate `cluster` refuses it.
        (Data::Map(entries), _) => entries
            .iter()
            .filter(|entry| entry.key != "mode")
            .for_each(|entry| report_node(name, &entry.node, is_text, file, diagnostics)),
    }
}

fn is_changed(source_text: &str, value: &Value, is_text: bool) -> bool {
    match value {
        Value::Number(number) if is_text => number.to_string() != source_text,
        Value::Bool(truth) => is_text && truth.to_string() != source_text,
        // Reports only octal and base-60 numbers. Other notations have the value that users expect.
        Value::Number(number) => {
            let digits = source_text.trim_start_matches(['+', '-']).replace('_', "");
            let is_prefixed = digits.starts_with("0x") || digits.starts_with("0b");
            !is_prefixed && digits.parse::<f64>().ok() != number.as_f64().map(f64::abs)
        }
        _ => false,
    }
}
