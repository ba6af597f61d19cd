//! Reads one file, with its variables replaced. Compose has the scalars of YAML 1.2, where `yes` and `22:22` are texts.

use super::variables::{Expander, Variables};
use crate::node::{Node, Tag, Value};
use crate::remarks::{Place, Remarks};
use mesoform_yaml::{Data, Entry, Position};

const TAGS: [(&str, Tag); 2] = [("!reset", Tag::Reset), ("!override", Tag::Override)];

/// Whether `text` is a Compose file, and no definition of an app.
pub fn is_compose(text: &str) -> bool {
    let Ok(Some(document)) = mesoform_yaml::document(text, wrap_tagged) else {
        return text.lines().any(|line| line.trim_end() == "services:");
    };
    let has = |key: &str| matches!(&document.top.data, Data::Map(all) if all.iter().any(|it| it.key == key));
    !has("id") && (has("services") || has("include"))
}

pub fn parse(file: &Place, text: &str, variables: &Variables, remarks: &Remarks) -> Option<Node> {
    let at = |position: Position| Place { line: position.line, ..file.clone() };
    let document = mesoform_yaml::document(text, wrap_tagged)
        .map_err(|error| remarks.error(&at(error.at), error.cause))
        .ok()??;
    for duplicate in document.duplicates {
        remarks.error(
            &at(duplicate.second),
            format!("'{}' is already in line {}; join them", duplicate.key, duplicate.first.line),
        );
    }
    Some(convert(document.top, file.clone(), variables, remarks))
}

/// A tagged value becomes a mapping with the tag as its only key.
fn wrap_tagged(tag: &str, data: Data) -> Option<Result<Data, String>> {
    let (name, _) = TAGS
        .iter()
        .find(|(name, _)| name.trim_start_matches('!') == tag.trim_start_matches('!'))?;
    let at = Position::default();
    Some(Ok(Data::Map(vec![Entry::new(*name, at, mesoform_yaml::Node::new(data, at))])))
}

fn convert(node: mesoform_yaml::Node, at: Place, variables: &Variables, remarks: &Remarks) -> Node {
    let value = match (node.data, node.source_text) {
        (Data::Plain(serde_json::Value::Null), _) => Value::Null,
        (Data::Plain(value), source) => {
            let text = source
                .map(|it| scalar(&it))
                .unwrap_or_else(|| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            Value::Text(Expander { scopes: &[variables], at: &at, remarks }.expand(&text))
        }
        (Data::List(items), _) => {
            let item = |item: mesoform_yaml::Node| {
                let at = Place { line: item.at.line, ..at.clone() };
                convert(item, at, variables, remarks)
            };
            Value::List(items.into_iter().map(item).collect())
        }
        (Data::Map(mut entries), _) => {
            let tag =
                TAGS.iter().find(|(name, _)| matches!(&entries[..], [only] if only.key == *name));
            if let Some(((_, tag), entry)) = tag.and_then(|tag| Some((tag, entries.pop()?))) {
                return Node { tag: Some(*tag), ..convert(entry.node, at, variables, remarks) };
            }
            let entry = |entry: Entry| {
                let key = entry.non_text_source.map_or(entry.key, String::from);
                let at =
                    Place { line: entry.at.line, key: key.as_str().into(), file: at.file.clone() };
                (key, convert(entry.node, at, variables, remarks))
            };
            Value::Map(entries.into_iter().map(entry).collect())
        }
    };
    Node { value, at, tag: None }
}

/// An unquoted scalar, as Compose writes it again.
fn scalar(source: &str) -> String {
    if matches!(source, "True" | "TRUE" | "False" | "FALSE") {
        return source.to_lowercase();
    }
    let plain = source.replace('_', "");
    let (sign, digits) =
        plain.strip_prefix('-').map_or((1, plain.trim_start_matches('+')), |digits| (-1, digits));
    let is_numeric =
        !source.starts_with('_') && digits.starts_with(|c: char| c.is_ascii_digit() || c == '.');
    let radixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let integer = radixes
        .iter()
        .find_map(|(prefix, radix)| u64::from_str_radix(digits.strip_prefix(prefix)?, *radix).ok());
    match (integer, plain.parse::<f64>()) {
        (Some(number), _) if is_numeric => (sign * i128::from(number)).to_string(),
        (_, Ok(number)) if is_numeric && number.abs() < 1e21 => number.to_string(),
        _ => source.to_owned(),
    }
}
