use crate::{Origin, Value};

/// An entry of `keyed_groups`: a host belongs to groups that are named after the value of an expression.
pub(super) struct KeyedGroup {
    pub key: String,
    pub prefix: String,
    pub separator: String,
    /// The parent of the generated groups. Can be a template.
    pub parent: Option<String>,
    /// Replaces empty values.
    pub default_value: Option<String>,
    /// For a dictionary entry with an empty value: whether the group name ends with the separator.
    pub has_trailing_separator: bool,
    pub priority: Option<i64>,
    pub origin: Origin,
}

impl KeyedGroup {
    /// Returns the group names for a value of `key`. An empty value yields no names unless `default_value` is set.
    ///
    /// # Errors
    /// The value cannot be a name.
    pub fn names(&self, value: &Value, has_leading_separator: bool) -> Result<Vec<String>, String> {
        let default = self.default_value.as_deref().filter(|text| !text.is_empty());
        let or_default = |value: &Value| match default {
            Some(default) if is_empty(value) => default.to_owned(),
            _ => text_of(value),
        };
        let names: Vec<String> = match value {
            Value::Array(items) => items.iter().map(or_default).collect(),
            Value::Object(entries) => {
                let name = |(key, value): (&String, &Value)| match default {
                    None if is_empty(value) && !self.has_trailing_separator => key.clone(),
                    _ => format!("{key}{}{}", self.separator, or_default(value)),
                };
                entries.iter().map(name).collect()
            }
            value if is_empty(value) => default.into_iter().map(str::to_owned).collect(),
            Value::String(text) => vec![text.clone()],
            other => {
                return Err(format!(
                    "the key is {}, and must be a text, a list or a dictionary",
                    text_of(other)
                ));
            }
        };
        let separator = match self.prefix.is_empty() && !has_leading_separator {
            true => "",
            false => self.separator.as_str(),
        };
        let full = |name: &String| safe_name(&format!("{}{separator}{name}", self.prefix));
        Ok(names.iter().map(full).collect())
    }
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value == ""
}

/// Formats a scalar like Python's `str()`, and other values as JSON.
fn text_of(value: &Value) -> String {
    match value {
        Value::Null => "None".to_owned(),
        Value::Bool(true) => "True".to_owned(),
        Value::Bool(false) => "False".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Like Ansible, replaces characters that are invalid in variable names.
pub(super) fn safe_name(name: &str) -> String {
    let is_allowed = |(index, c): (usize, char)| {
        c == '_' || (c.is_alphanumeric() && !(index == 0 && c.is_ascii_digit()))
    };
    let safe = |(index, c)| if is_allowed((index, c)) { c } else { '_' };
    name.chars().enumerate().map(safe).collect()
}

#[cfg(test)]
mod tests {
    use super::{KeyedGroup, safe_name};
    use crate::{Origin, Value};
    use serde_json::json;

    fn group() -> KeyedGroup {
        KeyedGroup {
            key: "k".to_owned(),
            prefix: String::new(),
            separator: "_".to_owned(),
            parent: None,
            default_value: None,
            has_trailing_separator: true,
            priority: None,
            origin: Origin::option("-i"),
        }
    }

    fn names(group: &KeyedGroup, value: &Value) -> String {
        group.names(value, true).map_or_else(|cause| cause, |names| names.join(" "))
    }

    #[test]
    fn values_become_names() {
        let tags = json!({"env": "prod", "status": ""});
        for (value, expected) in [
            (json!("eu-1"), "_eu_1"),
            (json!(["a", "b.c", 1]), "_a _b_c _1"),
            (tags.clone(), "_env_prod _status_"),
            (json!(""), ""),
            (json!(null), ""),
            (json!([]), ""),
            (json!(4), "the key is 4, and must be a text, a list or a dictionary"),
        ] {
            assert_eq!(names(&group(), &value), expected, "{value}");
        }
        let bare = KeyedGroup { has_trailing_separator: false, ..group() };
        assert_eq!(names(&bare, &tags), "_env_prod _status");
        assert_eq!(bare.names(&tags, false).unwrap(), ["env_prod", "status"]);
        let default_value = Some("none".to_owned());
        let prefixed = KeyedGroup { prefix: "tag".to_owned(), default_value, ..group() };
        assert_eq!(names(&prefixed, &tags), "tag_env_prod tag_status_none");
        assert_eq!(names(&prefixed, &json!("")), "tag_none");
        assert_eq!(names(&prefixed, &json!(["", "x"])), "tag_none tag_x");
    }

    #[test]
    fn group_names_are_valid_variable_names() {
        for (name, expected) in [("10.0", "_0_0"), ("a b-c", "a_b_c"), ("\u{e4}1", "\u{e4}1")] {
            assert_eq!(safe_name(name), expected);
        }
    }
}
