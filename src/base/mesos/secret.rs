use crate::{Binary, Extra};
use serde::{Deserialize, Serialize};
use std::fmt;

/// `Secret`: a reference to a secret store, or a value.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Secret {
    #[serde(rename = "type")]
    pub kind: SecretType,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<SecretValue>,
    /// Includes `reference`.
    #[serde(flatten)]
    pub extra: Extra,
}

/// `Secret.Type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum SecretType {
    Unknown,
    Reference,
    Value,
}

/// `Secret.Value`. `Debug` does not show it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretValue {
    pub data: Binary,
}

impl Secret {
    pub fn value(data: impl Into<Vec<u8>>) -> Self {
        let value = Some(SecretValue { data: Binary(data.into()) });
        Self { kind: SecretType::Value, value, extra: Extra::new() }
    }

    pub fn data(&self) -> Option<&[u8]> {
        self.value.as_ref().map(|value| value.data.0.as_slice())
    }
}

impl fmt::Debug for SecretValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SecretValue({} bytes)", self.data.0.len())
    }
}
