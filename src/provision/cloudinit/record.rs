use crate::Result;
use crate::host_state::{HostReader, STATE_DIR};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Records which modules have completed on a host and which contents were appended to files, so
/// that a later run repeats neither.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The hash of the last applied document. Its key in `record.json` is `document`.
    #[serde(rename = "document")]
    document_hash: String,
    /// Names of completed modules.
    done: BTreeSet<String>,
    /// Ids of the appended contents of all documents, so that the same line is appended only once.
    #[serde(default)]
    appended: BTreeSet<String>,
    /// The completed modules of earlier documents, as `HASH:MODULE`. Their names must not stand alone, since the units
    /// for later boots search this file for them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    earlier: BTreeSet<String>,
    /// Whether this document differs from the last one that was applied.
    #[serde(skip)]
    is_new: bool,
}

impl Record {
    pub fn path() -> PathBuf {
        Path::new(STATE_DIR).join("record.json")
    }

    /// Reads the record for the document with this hash. If the document has changed, all
    /// modules run again, as for a new instance in cloud-init.
    ///
    /// # Errors
    /// The file cannot be read. A damaged file counts as empty.
    pub fn of(reader: &dyn HostReader, document_hash: &str) -> Result<Self> {
        let text = reader.text(&Self::path())?.unwrap_or_default();
        let mut record: Self = serde_json::from_str(&text).unwrap_or_default();
        if record.document_hash != document_hash {
            let previous = std::mem::replace(&mut record.document_hash, document_hash.to_owned());
            let done = std::mem::take(&mut record.done).into_iter();
            record.earlier.extend(done.map(|module| format!("{previous}:{module}")));
            record.is_new = true;
        }
        Ok(record)
    }

    /// Whether the host has no record of this document yet.
    pub fn is_new(&self) -> bool {
        self.is_new
    }

    pub fn is_done(&self, module: &str) -> bool {
        self.done.contains(module)
    }

    /// Whether the module has completed for this document before another document was applied.
    pub fn was_done_earlier(&self, module: &str) -> bool {
        self.earlier.contains(&format!("{}:{module}", self.document_hash))
    }

    pub fn has_appended(&self, id: &str) -> bool {
        self.appended.contains(id)
    }

    pub fn mark_done(&mut self, module: &str) {
        self.done.insert(module.to_owned());
    }

    pub fn mark_undone(&mut self, module: &str) {
        self.done.remove(module);
    }

    pub fn mark_appended(&mut self, id: &str) {
        self.appended.insert(id.to_owned());
    }
}
