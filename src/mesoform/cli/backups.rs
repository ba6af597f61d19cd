use super::{ApiOptions, RiskOptions, time};
use clap::{Args, Subcommand, ValueEnum};
use jiff::{Span, SpanTotal, Timestamp, Unit};
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub enum BackupAction {
    /// Let the cluster save its quorum, secrets, images and volumes regularly; the first backup begins at once
    Schedule(ScheduleArgs),
    /// Make a scheduled backup now, and wait for it
    Now(ApiOptions),
    /// List the scheduled backups
    #[command(aliases = ["ls", "status"])]
    List(ApiOptions),
    /// Restore a backup into scratch volumes, beside the running apps
    Verify(VerifyArgs),
    /// Delete old backups now, also if new ones fail; the last good copy of each volume stays
    Prune {
        /// Use this time once, in place of that of the schedule
        #[arg(long, value_name = "DURATION", value_parser = parse_seconds)]
        keep: Option<u64>,
        /// Only say what would be deleted
        #[arg(long)]
        check: bool,
        #[command(flatten)]
        risks: RiskOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Accept that the last backup of an app has shrunk or was only read, or that its import lacks objects
    Accept {
        /// Id of the app
        id: String,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// After a restore: let the cluster run jobs and backups, since it replaces the original
    Confirm {
        #[command(flatten)]
        risks: RiskOptions,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// End the schedule; the backups stay
    Unschedule(ApiOptions),
}

#[derive(Debug, Args)]
#[command(after_help = "S3 needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.")]
pub struct ScheduleArgs {
    /// s3://BUCKET/PATH, or a folder below /mnt that all masters have mounted
    pub location: String,
    /// The key that opens the backups; a missing file is created
    #[arg(long, value_name = "FILE")]
    pub backup_key: PathBuf,
    /// A cron expression in UTC, or @hourly [default: as before; at first "0 3 * * *"]
    #[arg(long, value_name = "SCHEDULE")]
    pub cron: Option<String>,
    /// Delete older backups, except for the last one of each volume [default: as before; at first 14d]
    #[arg(long, value_name = "DURATION", value_parser = parse_seconds)]
    pub keep: Option<u64>,
    /// Of older backups, keep only the last one of each day [default: as before; at first all stay]
    #[arg(long, value_name = "DURATION", value_parser = parse_seconds)]
    pub thin: Option<u64>,
    /// Save all volumes that do not say none, or only those with a label [default: as before; at first all]
    #[arg(long, value_name = "WHICH", ignore_case = true)]
    pub volumes: Option<VolumesOption>,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub s3: S3Options,
    #[command(flatten)]
    pub api: ApiOptions,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub enum VolumesOption {
    All,
    #[value(alias = "labeled")]
    Labelled,
}

#[derive(Debug, Args)]
#[command(mut_arg("backup_key", |key| key.required(true)))]
pub struct VerifyArgs {
    /// The location of the backups [default: that of the schedule, read through the cluster]
    pub location: Option<PathBuf>,
    /// Only verify the volumes of this app or group
    #[arg(long, value_name = "ID")]
    pub app: Option<String>,
    #[command(flatten)]
    pub backup: BackupSource,
    #[command(flatten)]
    pub api: ApiOptions,
}

#[derive(Debug, Args)]
pub struct S3Options {
    /// The address of an S3 server other than Amazon's
    #[arg(long, value_name = "URL", env = "AWS_ENDPOINT_URL", hide_env_values = true)]
    pub endpoint: Option<String>,
    /// The region of the bucket [default: us-east-1]
    #[arg(long, env = "AWS_REGION", hide_env_values = true)]
    pub region: Option<String>,
}

/// Selects a scheduled backup.
#[derive(Debug, Args)]
pub struct BackupSource {
    /// The key of scheduled backups
    #[arg(long, value_name = "FILE")]
    pub backup_key: Option<PathBuf>,
    /// Take the last backup up to this time; a day means its end [default: the last one]
    #[arg(long, value_name = "TIME", value_parser = time::parse_end, requires = "backup_key")]
    pub at: Option<Timestamp>,
    #[command(flatten)]
    pub s3: S3Options,
}

impl BackupAction {
    pub fn risks(&self) -> RiskOptions {
        match self {
            Self::Schedule(ScheduleArgs { risks, .. })
            | Self::Prune { risks, .. }
            | Self::Confirm { risks, .. } => risks.clone(),
            _ => RiskOptions::default(),
        }
    }

    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::Schedule(ScheduleArgs { api, .. })
            | Self::Now(api)
            | Self::List(api)
            | Self::Verify(VerifyArgs { api, .. })
            | Self::Prune { api, .. }
            | Self::Accept { api, .. }
            | Self::Confirm { api, .. }
            | Self::Unschedule(api) => api,
        }
    }
}

/// `6m` would be minutes, where people mean months.
fn parse_seconds(text: &str) -> Result<u64, &'static str> {
    let span = text
        .to_lowercase()
        .parse::<Span>()
        .ok()
        .filter(|span| span.is_positive() && !text.ends_with(['m', 'M']));
    let seconds = span.and_then(|span| {
        span.total(SpanTotal::from((Unit::Second, jiff::civil::date(2001, 1, 1)))).ok()
    });
    seconds.map(|seconds| seconds as u64).ok_or("expected a duration such as 48h, 14d or 6months")
}
