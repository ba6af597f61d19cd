//! Merges a later file into an earlier one, and a service into the one that it extends.

use crate::node::{Node, Tag, Value};
use std::collections::BTreeMap;

/// The lists that are one value.
const COMMANDS: [&str; 3] = ["command", "entrypoint", "test"];

pub fn merge(base: &mut Node, later: Node) {
    let is_replaced = later.tag.is_some();
    match (&mut base.value, later.value) {
        (Value::Map(own), Value::Map(others)) if !is_replaced => {
            for (key, node) in others {
                match (node.tag, own.get_mut(&key)) {
                    (Some(Tag::Reset), _) => drop(own.remove(&key)),
                    (_, Some(earlier)) => merge(earlier, node),
                    (_, None) => drop(own.insert(key, node)),
                }
            }
        }
        (Value::List(own), Value::List(others))
            if !is_replaced && !COMMANDS.contains(&&*later.at.key) =>
        {
            let mut indexes = BTreeMap::from_iter(
                own.iter().enumerate().filter_map(|(index, item)| Some((identity(item)?, index))),
            );
            for item in others {
                match identity(&item).and_then(|it| own.get_mut(indexes.remove(&it)?)) {
                    Some(earlier) => *earlier = item,
                    None => own.push(item),
                }
            }
        }
        (Value::Map(_) | Value::List(_), Value::Null) if !is_replaced => {}
        (_, value) => *base = Node { value, at: later.at, tag: None },
    }
}

/// A later item replaces the one with the same identity.
fn identity(item: &Node) -> Option<String> {
    let of_mount =
        || item.text_at("target").or(item.text_at("source")).filter(|_| &*item.at.key != "ports");
    item.as_text().or_else(of_mount).map(|text| text.trim_end_matches('/').to_owned())
}
