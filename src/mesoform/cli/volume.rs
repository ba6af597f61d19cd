use super::{ApiOptions, BackupSource, RiskOptions, WipeArgs};
use clap::{Args, Subcommand};
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  mesoform volume move db --to h3
  mesoform volume export db db.tar --stop
  mesoform volume import db db.tar
  mesoform volume import db --backup-key backup.key --at yesterday
  mesoform volume use 3f2a9c1e";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct VolumeArgs {
    #[command(subcommand)]
    pub action: VolumeAction,
}

#[derive(Debug, Subcommand)]
pub enum VolumeAction {
    /// List the volumes with their use and their last backup
    #[command(alias = "ls")]
    List {
        /// Only list the volumes of this app or group
        id: Option<String>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Write a volume to a tar archive
    Export(ExportArgs),
    /// Replace the data of a volume by an archive or a backup; the old data is kept
    Import(ImportArgs),
    /// Copy the volumes of an instance to another host while it runs, and restart it there
    #[command(alias = "mv")]
    Move {
        /// Id of the app
        id: String,
        /// Name of the instance, if the app has several
        instance: Option<String>,
        /// The new host [default: the fitting one with the most free disk]
        #[arg(long, value_name = "HOST")]
        to: Option<String>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Go back to an old copy; the present data is kept as an old copy
    Use {
        /// Name of the old copy, from `mesoform volume list`
        copy: String,
        /// Do not ask for confirmation (only a terminal is asked)
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        risks: RiskOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Delete the volumes of an app, or of one instance or old copy
    Wipe(WipeArgs),
}

#[derive(Debug, Args)]
pub struct VolumeChoice {
    /// Id of the app
    pub id: String,
    /// Name of the instance or of an old copy, if the app has several
    #[arg(long, value_name = "NAME")]
    pub instance: Option<String>,
    /// The containerPath of the volume, if the instance has several
    #[arg(long)]
    pub path: Option<String>,
}

#[derive(Debug, Args)]
pub struct ExportArgs {
    #[command(flatten)]
    pub volume: VolumeChoice,
    /// The archive, with gzip if its name says so; - is standard output
    pub file: PathBuf,
    /// Stop the instance until its files are copied, so that they are consistent
    #[arg(long)]
    pub stop: bool,
    /// Read the files while they may change; this damages the copy of a database
    #[arg(long, conflicts_with = "stop")]
    pub live: bool,
    #[command(flatten)]
    pub api: ApiOptions,
}

#[derive(Debug, Args)]
pub struct ImportArgs {
    #[command(flatten)]
    pub volume: VolumeChoice,
    /// A tar archive, also with gzip, or - for standard input; with --backup-key, the location of backups [default: that of the schedule, read through the cluster]
    #[arg(required_unless_present = "backup_key")]
    pub source: Option<PathBuf>,
    /// The source is a dump, which the app reads as its labels say
    #[arg(long, conflicts_with_all = ["path", "backup_key"])]
    pub dump: bool,
    /// The host for the new data [default: the instance's, unless it is down]
    #[arg(long, value_name = "HOST")]
    pub to: Option<String>,
    /// Take the backup of this app or instance instead
    #[arg(long, value_name = "ID", requires = "backup_key")]
    pub from: Option<String>,
    /// Do not ask for confirmation (only a terminal is asked)
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub backup: BackupSource,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub api: ApiOptions,
}

impl VolumeAction {
    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::List { api, .. }
            | Self::Move { api, .. }
            | Self::Use { api, .. }
            | Self::Export(ExportArgs { api, .. })
            | Self::Import(ImportArgs { api, .. })
            | Self::Wipe(WipeArgs { api, .. }) => api,
        }
    }
}
