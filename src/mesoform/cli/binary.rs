use clap::Args;
use mesoform_artifact::{ArtifactError, ExplicitBinaries};
use std::path::PathBuf;

#[derive(Debug, Default, Args)]
pub struct BinaryOptions {
    /// Static mesoform binary for the hosts; once per architecture. Default: search for one
    #[arg(long = "binary", value_name = "FILE")]
    pub binaries: Vec<PathBuf>,
}

impl BinaryOptions {
    /// # Errors
    /// Lists each file that cannot be used as a binary for hosts, with the reason.
    pub async fn load(&self) -> Result<ExplicitBinaries, ArtifactError> {
        ExplicitBinaries::load(&self.binaries).await
    }
}
