//! Decodes the contents of files in the output of the probe script.

use super::records::Record;
use crate::PlanError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// Size limit in bytes. Longer content is ignored.
const MAX_TEXT: usize = 64 * 1024;

/// How the script encodes the contents of files. It depends on the tools that the host has.
#[derive(Debug, Clone, Copy, Default)]
pub enum Encoding {
    #[default]
    Base64,
    /// Uses `od`, on hosts without `base64`.
    Hex,
}

impl Encoding {
    pub fn parse(record: &Record<'_>) -> Result<Self, PlanError> {
        match record.rest {
            "base64" => Ok(Self::Base64),
            "hex" => Ok(Self::Hex),
            other => Err(record.error(format!("the encoding {other:?} is unknown"))),
        }
    }

    fn decode(self, record: &Record<'_>) -> Result<Vec<u8>, PlanError> {
        match self {
            Self::Base64 => STANDARD.decode(&record.body).map_err(|e| record.error(e.to_string())),
            Self::Hex => {
                let digits: String = record.body.split_whitespace().collect();
                hex::decode(digits).map_err(|e| record.error(e.to_string()))
            }
        }
    }

    /// Returns `None` if the content is too long or not UTF-8.
    pub fn text(self, record: &Record<'_>) -> Result<Option<String>, PlanError> {
        let bytes = self.decode(record)?;
        if bytes.len() > MAX_TEXT {
            return Ok(None);
        }
        Ok(String::from_utf8(bytes).ok())
    }

    /// Decodes the output of `readlink`, without the newline.
    pub fn target(self, record: &Record<'_>) -> Result<String, PlanError> {
        let text = String::from_utf8_lossy(&self.decode(record)?).into_owned();
        Ok(text.strip_suffix('\n').unwrap_or(&text).to_owned())
    }
}
