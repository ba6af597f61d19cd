//! Converts `apt_sources` and the other old top-level keys to the mapping `apt`.

use crate::document_error::ErrorCollector;
use crate::fields::Fields;
use crate::yaml::{Node, Value};

/// Each old key with its replacement below `apt`, or in an item of `primary`.
const KEYS: [(&str, &str); 11] = [
    ("apt_sources", "sources"),
    ("apt_mirror", "uri"),
    ("apt_mirror_search", "search"),
    ("apt_mirror_search_dns", "search_dns"),
    ("apt_proxy", "proxy"),
    ("apt_http_proxy", "http_proxy"),
    // cloud-init swaps these two.
    ("apt_https_proxy", "ftp_proxy"),
    ("apt_ftp_proxy", "https_proxy"),
    ("apt_preserve_sources_list", "preserve_sources_list"),
    ("apt_custom_sources_list", "sources_list"),
    ("add_apt_repo_match", "add_apt_repo_match"),
];

/// The mapping `apt`, or else the one that the old keys stand for.
pub fn apt_section(fields: &mut Fields<'_>) -> Option<Node> {
    let given = fields.node("apt");
    let (mut apt, mut mirror) = (None, None);
    for (old, new) in KEYS {
        let is_set = |node: &&Node| match &node.value {
            Value::Text(text) => !text.is_empty(),
            Value::Bool(false) => new != "search_dns",
            _ => true,
        };
        let Some(node) = fields.node(old).filter(is_set) else { continue };
        if let Some(given) = given {
            match given.get(new) {
                Some(_) => {
                    fields.invalid(old, &format!("is an older name of apt: {new}"), "merge the two")
                }
                None => fields
                    .ignored(old, "cloud-init ignores it beside apt, so move the setting there"),
            }
            continue;
        }
        if ["ftp_proxy", "https_proxy"].contains(&new) {
            fields.errors.warn(
                node.line,
                format!("{old} sets {new}, as in cloud-init"),
                "use the keys below apt",
            );
        }
        let value = match &node.value {
            Value::List(items) if new == "sources" => sources(items, node.line, fields.errors),
            _ => node.clone(),
        };
        let target = if old.starts_with("apt_mirror") { &mut mirror } else { &mut apt };
        target.get_or_insert(Node::mapping(node.line)).set_default(new, value);
    }
    if let Some(mut mirror) = mirror {
        let line = mirror.line;
        mirror.set_default("arches", Node::text(line, "default"));
        let primary = Node { line, value: Value::List(vec![mirror]) };
        apt.get_or_insert(Node::mapping(line)).set_default("primary", primary);
    }
    given.cloned().or(apt)
}

/// Converts the list to a mapping whose keys sort in the same order.
fn sources(items: &[Node], line: usize, errors: &ErrorCollector) -> Node {
    let filename = |item: &Node| item.get("filename").and_then(Node::scalar_text);
    let width = items.len().to_string().len();
    let mut sources = Node::mapping(line);
    for (number, item) in items.iter().enumerate() {
        let (key, name) = (format!("apt_sources[{number:0width$}]"), filename(item));
        if name.is_some() && items[number + 1..].iter().any(|later| filename(later) == name) {
            errors.warn(
                item.line,
                format!("{key} has no effect, since a later item has its filename"),
                "rename it",
            );
            continue;
        }
        let mut item = item.clone();
        item.set_default("filename", Node::text(item.line, "cloud_config_sources.list"));
        sources.set_default(&key, item);
    }
    sources
}
