use serde::{Deserialize, Serialize};
use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

const MAX_LENGTH: usize = 200;

/// The name of a job, with the characters that any version of Chronos allows.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct JobName(Arc<str>);

impl JobName {
    /// # Errors
    /// The rule that the name breaks.
    pub fn parse(text: &str) -> Result<Self, String> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_-.# ".contains(c);
        if !text.chars().all(is_allowed) {
            return Err(
                "may contain only letters, digits, spaces and the characters _ - . #".into()
            );
        }
        // Clients remove `.` and `..` from the paths of URLs.
        if text.trim_matches(['.', ' ']).is_empty() {
            return Err("must contain more than dots and spaces".into());
        }
        if text.len() > MAX_LENGTH {
            return Err(format!("is {} characters long; the limit is {MAX_LENGTH}", text.len()));
        }
        Ok(Self(text.into()))
    }

    /// The name under which a definition is validated if its own is missing or invalid.
    pub(super) fn placeholder() -> Self {
        Self("job".into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl Borrow<str> for JobName {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for JobName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
