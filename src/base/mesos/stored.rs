//! JSON that the services store, with the version of its format in the field `format`.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

/// Why stored JSON cannot be read. The caller must prefix the error messages with the name of the
/// file or record.
#[derive(Debug, Error)]
pub enum StoredError {
    #[error(
        "is in format {found}, but this version of mesoform knows formats up to {known}; run the \
         version of mesoform that wrote it, or a later one"
    )]
    Format { found: u32, known: u32 },
    #[error("is invalid: {0}")]
    Json(#[from] serde_json::Error),
}

/// The version field, which all formats have, including future ones.
#[derive(Deserialize)]
struct FormatNumber {
    format: u32,
}

/// Parses JSON whose format version is at most `known`.
/// # Errors
/// The JSON is invalid, or has a later format.
pub fn parse_stored<T: DeserializeOwned>(json: &[u8], known: u32) -> Result<T, StoredError> {
    // Check this first, since a later format may lack fields that this version needs.
    if let Ok(FormatNumber { format: found }) = serde_json::from_slice(json)
        && found > known
    {
        return Err(StoredError::Format { found, known });
    }
    Ok(serde_json::from_slice(json)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_format_is_reported_instead_of_its_missing_fields() {
        #[derive(Debug, PartialEq, Deserialize)]
        struct Record {
            format: u32,
            id: String,
        }
        let parse = |json: &str| parse_stored::<Record>(json.as_bytes(), 2);
        assert_eq!(
            parse(r#"{"format":2,"id":"a"}"#).unwrap(),
            Record { format: 2, id: "a".into() }
        );
        let later = parse(r#"{"format":3,"other_fields":1}"#).unwrap_err();
        assert!(matches!(later, StoredError::Format { found: 3, known: 2 }), "{later}");
        for invalid in [r#"{"format":2}"#, "{"] {
            assert!(matches!(parse(invalid), Err(StoredError::Json(_))), "{invalid}");
        }
    }
}
