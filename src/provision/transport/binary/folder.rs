//! Finds a folder for the binary of playbooks. Unlike services, they do not need it at a fixed path.

use super::artifact::{Artifact, VERSIONS_DIR};
use crate::connection::Connection;
use crate::{Result, TransportError};

impl Connection {
    /// Returns a folder for [`Self::session_in`]. For root, this is [`VERSIONS_DIR`] if possible.
    ///
    /// # Errors
    /// The connection failed, or each folder is read-only, full, mounted with `noexec`, or open to other users.
    pub async fn find_versions_dir(&self, artifact: &Artifact) -> Result<String> {
        let (shared, versions) = VERSIONS_DIR.rsplit_once('/').unwrap_or_default();
        let (version, size) = (artifact.version(), artifact.size());
        let command = format!("sh -s {shared} {versions}/{version}/mesoform {size}");
        let output = self.exec_as_root(&command, include_bytes!("folder.sh")).await?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        if output.exit.success() {
            return Ok(format!("{text}/{versions}"));
        }
        let (host, needed_mib) = (self.target().name.clone(), size.div_ceil(1 << 20));
        Err(TransportError::NoFolderForBinary { host, reasons: text, needed_mib })
    }
}
