use crate::{UserEntry, WriteFile};
use serde::Serialize;

/// The first line, with which cloud-init recognises the format.
pub const HEADER: &str = "#cloud-config\n";

/// The modules of cloud-init that mesoform uses. Empty lists are omitted, because the schema does
/// not allow them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct CloudConfig {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub users: Vec<UserEntry>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub write_files: Vec<WriteFile>,
    /// Commands as argument lists, run without a shell. They run last, and only at the first boot.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub runcmd: Vec<Vec<String>>,
}
