use super::{
    BackupAction, BackupSource, BinaryOptions, ColorChoice, InventoryOptions, OutputFormat,
    OutputOptions,
};
use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct BackupArgs {
    #[command(subcommand)]
    pub action: Option<BackupAction>,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    /// File to write the backup to; an existing one is replaced when the new one is complete
    #[arg(short = 'o', long, value_name = "FILE", required = true)]
    pub file: Option<PathBuf>,
    // This struct cannot flatten `OutputOptions`, whose `-o` would conflict with that of `--file`.
    /// Output format; json: one object per line
    #[arg(long, value_enum, default_value_t = OutputFormat::Text)]
    pub output: OutputFormat,
    /// Colours and live progress; auto: if standard error is a terminal
    #[arg(long, value_enum, default_value_t = ColorChoice::Auto)]
    pub color: ColorChoice,
}

impl BackupArgs {
    pub fn output(&self) -> OutputOptions {
        let own = OutputOptions { output: self.output, color: self.color };
        self.action.as_ref().map_or(own, |action| action.api().output)
    }
}

#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// Backup file of `mesoform backup`; with --backup-key, the location of scheduled backups
    pub file: PathBuf,
    #[command(flatten)]
    pub backup: BackupSource,
    /// Keep the quorum, and restore only the secrets, images, files and volumes that are missing
    #[arg(long, requires = "backup_key")]
    pub data_only: bool,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    #[command(flatten)]
    pub binary: BinaryOptions,
    /// Replace existing data; voters keep it in a folder beside the new data
    #[arg(long)]
    pub overwrite: bool,
    /// Accept a backup of the cluster NAME. Default: only backups of this cluster
    #[arg(long, value_name = "NAME")]
    pub from_cluster: Option<String>,
    /// Unreachable voters to skip; required if a majority of the voters is unreachable. Make sure
    /// that they are powered off or destroyed; otherwise the old quorum continues to run on them
    #[arg(long, value_name = "HOST,…", value_delimiter = ',')]
    pub without: Vec<String>,
    /// Revoke all other tokens of the backup; repeat the option for each token that stays
    #[arg(long, value_name = "NAME")]
    pub keep_token: Vec<String>,
    #[command(flatten)]
    pub risks: super::RiskOptions,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// Seconds to wait until the cluster is ready
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
}
