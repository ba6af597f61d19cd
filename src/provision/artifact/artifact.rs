use crate::ArtifactError;
use mesoform_transport::Artifact as Binary;
use std::path::Path;

/// A static binary for one architecture. Pairs the file to upload
/// (`mesoform_transport::Artifact`) with its architecture.
#[derive(Debug, Clone)]
pub struct Artifact {
    /// The architecture as in `uname -m`.
    pub arch: String,
    pub binary: Binary,
}

impl Artifact {
    pub(crate) async fn load(arch: &str, path: &Path) -> Result<Self, ArtifactError> {
        Ok(Self { arch: arch.into(), binary: Binary::load(path).await? })
    }
}
