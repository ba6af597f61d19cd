use super::{BinaryOptions, InventoryOptions, OutputOptions};
use clap::Args;
use std::path::PathBuf;

/// Options of `mesoform apply`. Operators use `--cloud-config`; `mesoform up`, `push` and `play` use the hidden ones.
#[derive(Debug, Args)]
#[command(override_usage = "mesoform apply --cloud-config <FILE> [OPTIONS]")]
#[group(id = "what", required = true, multiple = false, args = ["cloud_config", "session", "job", "play"])]
pub struct ApplyArgs {
    /// The document; `-` for standard input
    #[arg(long, value_name = "FILE")]
    pub cloud_config: Option<PathBuf>,
    /// Apply the plans and documents that another mesoform sends on standard input
    #[arg(long, hide = true)]
    pub session: bool,
    /// Run the tasks of playbooks that another mesoform sends on standard input
    #[arg(long, hide = true)]
    pub play: bool,
    /// Apply the plan or document that is stored in this folder
    #[arg(long, value_name = "DIR", hide = true)]
    pub job: Option<PathBuf>,
    #[command(flatten)]
    pub options: DocumentOptions,
}

#[derive(Debug, Args)]
pub struct PushArgs {
    /// A #cloud-config, a script, or MIME parts; `-` for standard input
    #[arg(value_name = "FILE")]
    pub document: PathBuf,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub binary: BinaryOptions,
    #[command(flatten)]
    pub options: DocumentOptions,
}

/// Options for applying a document.
#[derive(Debug, Args, Clone, Copy)]
pub struct DocumentOptions {
    #[command(flatten)]
    pub output: OutputOptions,
    /// Show the changes without making them
    #[arg(long)]
    pub check: bool,
    /// Show the changes in files
    #[arg(long)]
    pub diff: bool,
}
