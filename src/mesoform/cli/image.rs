use super::ApiOptions;
use clap::{Args, Subcommand};
use jiff::{Span, SpanRelativeTo, Unit};
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  mesoform image push shop/web:1               from Docker or Podman on this machine
  mesoform image push --archive web.tar        the images in a file of `docker save`
  mesoform image remove shop/web:1
  mesoform image prune";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct ImageArgs {
    #[command(subcommand)]
    pub action: ImageAction,
}

#[derive(Debug, Subcommand)]
pub enum ImageAction {
    /// Send the layers that the cluster lacks, and set the tag
    Push {
        /// Name of the image; with --archive, it selects an image, or names the only one
        #[arg(value_name = "IMAGE", required_unless_present = "archive")]
        names: Vec<String>,
        /// Read a file of `docker save`, `podman save` or the OCI layout, also with gzip; - is standard input
        #[arg(long, value_name = "FILE")]
        archive: Option<PathBuf>,
        /// Also push an image for which no agent has the architecture
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// List the tags
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Remove tags; apps keep their images
    #[command(aliases = ["rm", "delete"])]
    Remove {
        /// Name of the image
        #[arg(value_name = "IMAGE", required = true)]
        names: Vec<String>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// Delete the layers and files that no tag, definition, task or recent version names
    Prune {
        /// Keep what was uploaded within this time, of at least 1m
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_seconds)]
        older_than: u64,
        /// First remove the tags that are older than this time, and that no app, job or recent version uses
        #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
        unused_tags: Option<u64>,
        /// Show what it would free
        #[arg(long)]
        check: bool,
        #[command(flatten)]
        api: ApiOptions,
    },
}

impl ImageAction {
    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::Push { api, .. }
            | Self::List { api }
            | Self::Remove { api, .. }
            | Self::Prune { api, .. } => api,
        }
    }
}

fn parse_seconds(text: &str) -> Result<u64, &'static str> {
    let seconds = text
        .parse::<Span>()
        .and_then(|span| span.total((Unit::Second, SpanRelativeTo::days_are_24_hours())));
    seconds
        .ok()
        .filter(|seconds| *seconds >= 60.0)
        .map(|seconds| seconds as u64)
        .ok_or("expected at least a minute, such as 10m or 7d")
}
