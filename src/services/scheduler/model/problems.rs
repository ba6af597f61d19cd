use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The validation errors ("problems") of a definition, by JSON path. The response with status 422 contains all of them.
/// Warnings are about fields without effect.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Problems {
    errors: BTreeMap<String, Vec<String>>,
    warnings: Vec<String>,
}

impl Problems {
    /// A single problem.
    pub fn single(path: &str, message: impl Into<String>) -> Self {
        let mut problems = Self::default();
        problems.add(path, message);
        problems
    }

    /// Adds a problem at `path`, such as `/cmd`.
    pub fn add(&mut self, path: &str, message: impl Into<String>) {
        let messages = self.errors.entry(path.to_owned()).or_default();
        let message = message.into();
        if !messages.contains(&message) {
            messages.push(message);
        }
    }

    /// Adds the problems and warnings of a part of the definition at `path`.
    pub fn add_at(&mut self, path: &str, part: Self) {
        for (inner, messages) in part.errors {
            let inner = format!("{path}{}", inner.trim_end_matches('/'));
            messages.into_iter().for_each(|message| self.add(&inner, message));
        }
        self.warnings.extend(part.warnings.iter().map(|warning| format!("{path}{warning}")));
    }

    /// Adds the problems and warnings of another check of the same definition.
    pub fn extend(&mut self, other: Self) {
        for (path, messages) in other.errors {
            messages.into_iter().for_each(|message| self.add(&path, message));
        }
        self.warnings.extend(other.warnings);
    }

    /// The same problems at other paths.
    #[must_use]
    pub fn with_paths(self, rename: impl Fn(&str) -> String) -> Self {
        let mut renamed = Self { warnings: self.warnings, ..Self::default() };
        for (path, messages) in self.errors {
            messages.into_iter().for_each(|message| renamed.add(&rename(&path), message));
        }
        renamed
    }

    /// Adds a warning about a field at `path` that has no effect.
    pub fn warn(&mut self, path: &str, message: &str) {
        let warning = format!("{path}: {message}");
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    /// Removes and returns the warnings.
    pub fn take_warnings(&mut self) -> Vec<String> {
        std::mem::take(&mut self.warnings)
    }

    /// Adds warnings from an earlier step.
    #[must_use]
    pub fn with_warnings(mut self, warnings: Vec<String>) -> Self {
        self.warnings.extend(warnings);
        self
    }

    pub fn is_empty(&self) -> bool {
        self.errors.is_empty()
    }

    /// Each problem with its path.
    pub fn errors(&self) -> impl Iterator<Item = (&str, &str)> {
        let all = self.errors.iter();
        all.flat_map(|(path, messages)| messages.iter().map(|it| (path.as_str(), it.as_str())))
    }

    /// Whether there is a problem in the top-level field `name`, or in a part of it.
    pub fn has_field(&self, name: &str) -> bool {
        self.errors.keys().any(|path| path.split(['/', '(']).nth(1) == Some(name))
    }

    /// Returns `value` if there are no problems. Warnings do not count.
    /// # Errors
    /// The problems.
    pub fn ok_if_empty<T>(self, value: T) -> Result<T, Self> {
        if self.is_empty() { Ok(value) } else { Err(self) }
    }

    /// The body of Marathon's error response, with the warnings.
    pub fn to_json(&self) -> Value {
        let detail = |(path, errors)| json!({ "path": path, "errors": errors });
        let details: Vec<Value> = self.errors.iter().map(detail).collect();
        let mut body = json!({ "message": "Object is not valid", "details": details });
        if !self.warnings.is_empty() {
            body["warnings"] = json!(self.warnings);
        }
        body
    }
}
