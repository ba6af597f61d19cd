use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// The result of a module.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Outcome {
    pub changed: bool,
    pub fields: Map<String, Value>,
    pub diffs: Vec<Diff>,
}

/// The before and after texts that `--diff` shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diff {
    pub before: String,
    pub after: String,
    pub before_header: String,
    pub after_header: String,
}

impl Outcome {
    pub fn new(changed: bool) -> Self {
        Self { changed, ..Self::default() }
    }

    /// Adds a field to the result.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.fields.insert(name.to_owned(), value.into());
        self
    }

    #[must_use]
    pub fn with_all(mut self, fields: Map<String, Value>) -> Self {
        self.fields.extend(fields);
        self
    }

    /// Adds a warning for the operator.
    #[must_use]
    pub fn with_warning(mut self, text: impl Into<String>) -> Self {
        let warnings = self.fields.entry("warnings").or_insert_with(|| json!([]));
        if let Value::Array(warnings) = warnings {
            warnings.push(Value::String(text.into()));
        }
        self
    }

    #[must_use]
    pub fn with_diff(mut self, diff: Option<Diff>) -> Self {
        self.diffs.extend(diff);
        self
    }

    /// For modules whose result has one `diff` instead of a list.
    #[must_use]
    pub fn with_single_diff(self, diff: Option<impl Serialize>) -> Self {
        match diff {
            Some(diff) => self.with("diff", json!(diff)),
            None => self,
        }
    }

    /// The result of a skipped module. A module is skipped because of `creates`, or because check
    /// mode cannot predict its changes.
    pub fn skipped(message: &str) -> Self {
        Self::new(false).with("skipped", true).with("msg", message)
    }

    /// The result as a playbook registers it.
    pub fn result(self) -> Map<String, Value> {
        let mut result = self.fields;
        result.insert("changed".to_owned(), Value::Bool(self.changed));
        if !self.diffs.is_empty() {
            result.insert("diff".to_owned(), json!(self.diffs));
        }
        result
    }
}
