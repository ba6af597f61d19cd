use super::{InventoryOptions, OutputOptions};
use clap::{Args, ValueEnum};
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct DrainArgs {
    /// Hosts to drain
    #[arg(required = true, value_name = "HOST")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Show what would happen to each app, and change nothing
    #[arg(long)]
    pub check: bool,
    /// First move the persistent volumes of these hosts to other ones
    #[arg(long)]
    pub move_volumes: bool,
    /// Accept that an app loses its last instance, without a question
    #[arg(short, long)]
    pub yes: bool,
    /// Seconds to wait until no instance runs there
    #[arg(long, value_name = "SECONDS", default_value_t = 600, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
}

#[derive(Debug, Args)]
pub struct UndrainArgs {
    /// Hosts that may run instances again
    #[arg(required = true, value_name = "HOST")]
    pub names: Vec<String>,
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
}

/// A request of a scheduler's host to the leading scheduler.
#[derive(Debug, Args)]
pub struct DrainedArgs {
    pub action: DrainedAction,
    /// Host name that the agent reports
    pub host: String,
    /// Settings file of the scheduler
    #[arg(long, value_name = "FILE", default_value = "/etc/mesoform/scheduler.yml")]
    pub config: PathBuf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DrainedAction {
    Drain,
    Undrain,
    Show,
    Check,
}
