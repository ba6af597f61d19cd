use super::{ApiOptions, time};
use clap::{Args, Subcommand};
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
    /// After a restore: let the cluster run jobs and backups, since it replaces the original
    Confirm(ApiOptions),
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
    /// A cron expression in UTC, or @hourly
    #[arg(long, value_name = "SCHEDULE", default_value = "0 3 * * *")]
    pub cron: String,
    /// Delete older backups, except for the last one of each volume
    #[arg(long, value_name = "DURATION", default_value = "14d", value_parser = parse_seconds)]
    pub keep: u64,
    #[command(flatten)]
    pub s3: S3Options,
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
    /// Take the last backup up to this time [default: the last one]
    #[arg(long, value_name = "TIME", value_parser = time::parse, requires = "backup_key")]
    pub at: Option<Timestamp>,
    #[command(flatten)]
    pub s3: S3Options,
}

impl BackupAction {
    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::Schedule(ScheduleArgs { api, .. })
            | Self::Now(api)
            | Self::List(api)
            | Self::Confirm(api)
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
