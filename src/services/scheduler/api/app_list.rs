//! Reads the list of apps in the body of `PUT` and `PATCH /v2/apps`: an array as in Marathon, or an
//! unchanged response of `GET /v2/apps`.

use super::reply::ErrorResponse;
use crate::core::Change;
use crate::model::{AppUpdate, Extent, Problems};
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use std::fmt;

/// Reads all apps in `body`. The error lists the validation errors of all of them.
pub fn read(body: &[u8]) -> Result<Vec<Change>, ErrorResponse> {
    let (mut changes, mut problems) = (Vec::new(), Problems::default());
    let list =
        AppListVisitor { changes: &mut changes, problems: &mut problems, may_be_response: true };
    let mut json = serde_json::Deserializer::from_slice(body);
    match list.deserialize(&mut json).and_then(|()| json.end()) {
        Ok(()) if problems.is_empty() => {
            Ok(changes.into_iter().map(|(_, change)| change).collect())
        }
        Ok(()) => {
            for (index, Change { update, .. }) in changes {
                let violations = update.with_rule_violations(Problems::default(), Extent::Partial);
                problems.add_at(&format!("({index})"), violations);
            }
            Err(problems.into())
        }
        Err(error) if error.is_data() => {
            Err(Problems::single("/", "error.expected.jsarray").into())
        }
        Err(error) => Err(ErrorResponse::bad_json(&error)),
    }
}

/// Converts one app at a time: a JSON value of the whole list would need many times
/// the memory of the body.
struct AppListVisitor<'a> {
    /// The apps that could be read, with their positions in the list.
    changes: &'a mut Vec<(usize, Change)>,
    problems: &'a mut Problems,
    /// Whether the JSON may also be an object with the list in `apps`, like the response of `GET /v2/apps`.
    may_be_response: bool,
}

impl AppListVisitor<'_> {
    fn add_app(&mut self, index: usize, app: &Value) {
        match AppUpdate::read_with_id(app, "/", Extent::Partial) {
            Ok((app, update)) => self.changes.push((index, Change { app, update })),
            Err(problems) => self.problems.add_at(&format!("({index})"), problems),
        }
    }
}

impl<'de> DeserializeSeed<'de> for AppListVisitor<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for AppListVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of apps")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut apps: A) -> Result<(), A::Error> {
        let mut index = 0;
        while let Some(app) = apps.next_element::<Value>()? {
            self.add_app(index, &app);
            index += 1;
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let Self { changes, problems, may_be_response } = self;
        let mut has_apps = false;
        while let Some(name) = fields.next_key::<String>()? {
            if name == "apps" && may_be_response {
                has_apps = true;
                let list = AppListVisitor {
                    changes: &mut *changes,
                    problems: &mut *problems,
                    may_be_response: false,
                };
                fields.next_value_seed(list)?;
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        match has_apps {
            true => Ok(()),
            false => Err(serde::de::Error::missing_field("apps")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::response::IntoResponse;

    fn ids(body: &str) -> Vec<String> {
        read(body.as_bytes()).unwrap().iter().map(|change| change.app.to_string()).collect()
    }

    fn status(body: &str) -> u16 {
        read(body.as_bytes()).unwrap_err().into_response().status().as_u16()
    }

    #[test]
    fn an_array_or_a_get_response_is_accepted_as_a_list_of_apps() {
        assert_eq!(ids(r#"[{ "id": "/a" }, { "id": "b/c" }]"#), ["/a", "/b/c"]);
        assert_eq!(ids(r#"{ "more": [1], "apps": [{ "id": "/a" }] }"#), ["/a"]);
        assert!(ids("[]").is_empty());
        for other in ["{}", "1", r#""/a""#, "null", r#"{ "apps": { "apps": [] } }"#] {
            assert_eq!(status(other), 422, "{other}");
        }
        for broken in ["", "[", "[] x", r#"[{ "id": }]"#] {
            assert_eq!(status(broken), 400, "{broken}");
        }
    }
}
