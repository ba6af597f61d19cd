use serde_json::Value;
use serde_json::map::Entry;

/// Merges `more` into `document`: lists are appended, mappings are merged, and other values of
/// `more` replace the existing values. (cloud-init's own merging would keep the existing values.)
/// A single value is also appended to a list, since cloud-init reads it like a list with one item.
pub fn merge(document: &mut Value, more: Value) {
    match (document, more) {
        (Value::Object(map), Value::Object(more)) => {
            for (key, value) in more {
                match map.entry(key) {
                    Entry::Occupied(mut existing) => merge(existing.get_mut(), value),
                    Entry::Vacant(vacant) => drop(vacant.insert(value)),
                }
            }
        }
        (Value::Array(list), Value::Array(more)) => list.extend(more),
        // A list whose items are all commented out is parsed as null.
        (Value::Array(_), Value::Null) => {}
        (Value::Array(list), item) => list.push(item),
        (target, value) => *target = value,
    }
}

/// Removes all but the first `default` from the list of users. [`merge`] adds a second `default` if
/// the operator's list also contains one.
pub fn remove_duplicate_default(document: &mut Value) {
    let Some(users) = document.get_mut("users").and_then(Value::as_array_mut) else { return };
    let mut has_default = false;
    users.retain(|user| user != "default" || !std::mem::replace(&mut has_default, true));
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn merge_appends_lists_and_merges_mappings() {
        let mut document = json!({"runcmd": [["a"]], "ntp": {"enabled": true}, "hostname": "h"});
        merge(
            &mut document,
            json!({"runcmd": [["b"]], "ntp": {"servers": ["s"]}, "hostname": "x", "swap": {"size": 1}}),
        );
        let expected = json!({
            "runcmd": [["a"], ["b"]], "ntp": {"enabled": true, "servers": ["s"]},
            "hostname": "x", "swap": {"size": 1},
        });
        assert_eq!(document, expected);
    }

    /// `packages: jq` must not remove the packages of the operator's template.
    #[test]
    fn single_value_is_appended_to_a_list() {
        let mut document = json!({"packages": ["docker.io"], "runcmd": [["a"]]});
        merge(&mut document, json!({"packages": "jq", "runcmd": null}));
        assert_eq!(document, json!({"packages": ["docker.io", "jq"], "runcmd": [["a"]]}));
    }

    #[test]
    fn only_the_first_default_user_stays() {
        let mut document = json!({"users": ["default", {"name": "a"}, "default", {"name": "b"}]});
        remove_duplicate_default(&mut document);
        assert_eq!(document, json!({"users": ["default", {"name": "a"}, {"name": "b"}]}));
    }
}
