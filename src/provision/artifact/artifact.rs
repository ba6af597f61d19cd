use crate::ArtifactError;
use mesoform_transport::Artifact as Binary;
use std::path::{Path, PathBuf};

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
        let binary = match cache_folder() {
            Some(folder) => Binary::load_with_cache(path, &folder).await?,
            None => Binary::load(path).await?,
        };
        Ok(Self { arch: arch.into(), binary })
    }
}

/// mesoform's folder in the user's cache folder, by the XDG Base Directory Specification.
pub fn cache_folder() -> Option<PathBuf> {
    let configured = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let configured = configured.filter(|folder| folder.is_absolute());
    Some(configured.or_else(|| Some(std::env::home_dir()?.join(".cache")))?.join("mesoform"))
}
