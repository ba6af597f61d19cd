//! The formats of stored data, which a binary must support before it is installed.

use crate::Service;
use mesoform_artifact::SupportedFormats;
use serde::{Deserialize, Serialize};

/// The output of `mesoform report --formats`. Older command lines read it, so its fields must keep
/// their meaning.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FormatReport {
    /// Version of the reporting binary.
    pub version: String,
    pub stored: Vec<StoredFormat>,
}

/// The newest format among the stored data of one kind.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredFormat {
    /// The name in [`SupportedFormats`].
    pub kind: String,
    /// The name of the service that reads the data.
    pub service: String,
    /// 0 if there is no such data.
    pub format: u32,
    /// The file or the key with this format.
    pub place: String,
    /// Set if the data could not be read. `format` is then the newest one that the reporting
    /// binary writes.
    pub read_error: Option<String>,
}

impl StoredFormat {
    /// Whether the data is in the quorum (the key-value store), so that the service reads it on
    /// all hosts.
    pub fn is_shared(&self) -> bool {
        self.service != Service::Agent.name()
    }

    /// Why a binary with the formats `supported` cannot use the data; `None` if it can.
    pub fn conflict_with(&self, supported: &SupportedFormats) -> Option<String> {
        let Self { kind, service, format, place, read_error } = self;
        let newest = supported.newest(kind);
        (*format > newest).then(|| match read_error {
            None => format!(
                "{place} is in format {format}, but the {service} of this binary reads formats up \
                 to {newest}"
            ),
            Some(error) => format!(
                "{place} may have records in format {format}, but the {service} of this binary \
                 reads formats up to {newest}; to find out, first repair the access to them \
                 ({error})"
            ),
        })
    }
}
