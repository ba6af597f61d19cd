use mesoform_apply::ApplyError;
use serde_json::{Map, Value, json};
use std::path::Path;
use thiserror::Error;

/// A module failure. Its message becomes the result's `msg`.
#[derive(Debug, Error)]
pub enum ModuleError {
    /// A module-specific message, with additional fields for the result.
    #[error("{message}")]
    Failed { message: String, fields: Map<String, Value> },
    /// `action` says what failed, such as `cannot read`.
    #[error("{action} {path}: {source}")]
    Io { action: &'static str, path: String, source: std::io::Error },
    #[error("{0}")]
    File(#[from] ApplyError),
    #[error("{program} is not installed on this host")]
    NoProgram { program: String },
    #[error("{command} did not end within {seconds} s")]
    Timeout { command: String, seconds: u64 },
    #[error("argument '{name}' is of type {found} and cannot be converted to {wanted}")]
    Argument { name: String, found: &'static str, wanted: &'static str },
    #[error("missing required arguments: {names}")]
    Missing { names: String },
}

impl ModuleError {
    pub fn new(message: impl Into<String>) -> Self {
        Self::Failed { message: message.into(), fields: Map::new() }
    }

    /// Adds a field to the result.
    #[must_use]
    pub fn with(self, name: &str, value: impl Into<Value>) -> Self {
        let (message, mut fields) = self.into_parts();
        fields.insert(name.to_owned(), value.into());
        Self::Failed { message, fields }
    }

    /// Adds fields to the result. Existing fields keep their values.
    #[must_use]
    pub fn with_all(self, more: Map<String, Value>) -> Self {
        let (message, mut fields) = self.into_parts();
        for (name, value) in more {
            fields.entry(name).or_insert(value);
        }
        Self::Failed { message, fields }
    }

    /// If the error is a missing program, adds a hint to install `package`.
    #[must_use]
    pub(crate) fn with_package(self, package: &str) -> Self {
        match self {
            Self::NoProgram { program } => Self::new(format!(
                "{program} is not installed on this host; install the package {package}"
            )),
            other => other,
        }
    }

    /// An additional field of the failed module's result.
    pub fn field(&self, name: &str) -> Option<&Value> {
        match self {
            Self::Failed { fields, .. } => fields.get(name),
            _ => None,
        }
    }

    /// Converts an IO error to one with a message such as `cannot read /etc/fstab: …`.
    pub(crate) fn io(
        action: &'static str,
        path: impl AsRef<Path>,
    ) -> impl FnOnce(std::io::Error) -> Self {
        let path = path.as_ref().display().to_string();
        move |source| Self::Io { action, path, source }
    }

    /// The message, and the other fields of the result.
    fn into_parts(self) -> (String, Map<String, Value>) {
        let message = self.to_string();
        let fields = match self {
            Self::Failed { fields, .. } => fields,
            // The test `timedout` reads this field.
            Self::Timeout { seconds, .. } => {
                Map::from_iter([("timedout".into(), json!({ "period": seconds }))])
            }
            _ => Map::new(),
        };
        (message, fields)
    }

    /// The result of the failed module, as a playbook registers it.
    pub fn result(self) -> Map<String, Value> {
        let (message, mut fields) = self.into_parts();
        fields.entry("changed").or_insert(Value::Bool(false));
        fields.insert("failed".to_owned(), Value::Bool(true));
        fields.insert("msg".to_owned(), Value::String(without_passwords(&message)));
        fields
    }
}

/// Redacts passwords and tokens in URLs such as `https://joe:secret@example.com`, replacing them with `********`.
pub fn without_passwords(text: &str) -> String {
    let mut redacted = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(at) = rest.find("://") {
        let (before, after) = rest.split_at(at + 3);
        redacted.push_str(before);
        let is_end = |c: char| c.is_whitespace() || matches!(c, '/' | '?' | '#' | '\'' | '"');
        let authority = &after[..after.find(is_end).unwrap_or(after.len())];
        let userinfo = authority.rsplit_once('@').map_or("", |(userinfo, _)| userinfo);
        let is_http = before.ends_with("http://") || before.ends_with("https://");
        match userinfo.split_once(':') {
            Some((user, _)) => redacted.push_str(&format!("{user}:********")),
            // Over HTTP, the user name may be a token. In other URLs, such as `ssh://git@host`, it is not secret.
            None if is_http && !userinfo.is_empty() => redacted.push_str("********"),
            None => redacted.push_str(userinfo),
        }
        rest = &after[userinfo.len()..];
    }
    redacted + rest
}

/// The result type of this crate.
pub type Result<T> = std::result::Result<T, ModuleError>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_in_urls_are_redacted() {
        for (text, redacted) in [
            ("no https://joe:a@b@h/x, https://h/a@b", "no https://joe:********@h/x, https://h/a@b"),
            ("'https://token@h'", "'https://********@h'"),
            ("ssh://git@h:22/x", "ssh://git@h:22/x"),
            ("a :// b", "a :// b"),
        ] {
            assert_eq!(ModuleError::new(text).result()["msg"], redacted);
        }
    }
}
