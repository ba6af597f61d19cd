//! The hidden commands that run the processes of a cluster. They need Linux.

use clap::{Args, FromArgMatches as _, Subcommand};
use std::ffi::OsString;
use std::path::PathBuf;

#[derive(Debug, Subcommand)]
pub enum ServiceCommand {
    /// Run the consensus store in the foreground (used by its unit)
    #[command(hide = true)]
    Quorum(ServiceArgs),
    /// Run a master in the foreground (used by its unit)
    #[command(hide = true)]
    Master(ServiceArgs),
    /// Run a scheduler in the foreground (used by its unit)
    #[command(hide = true)]
    Scheduler(ServiceArgs),
    /// Run an agent in the foreground (used by its unit)
    #[command(hide = true)]
    Agent(RemovableArgs),
    /// Run the overlay network of a host in the foreground (used by its unit)
    #[command(hide = true)]
    Overlay(RemovableArgs),
    /// Run the DNS service of a host in the foreground (used by its unit)
    #[command(hide = true)]
    Dns(DnsArgs),
    /// Run a load balancer in the foreground (used by its unit)
    #[command(hide = true)]
    Balancer(RemovableArgs),
    /// Run one task (used by the agent)
    #[command(hide = true)]
    Executor {
        #[arg(long)]
        dir: PathBuf,
    },
    /// Do nothing, to hold the network of a pod (used by the agent)
    #[command(hide = true)]
    Pause,
}

impl ServiceCommand {
    /// Parses a line without the description of all other commands, whose 1.5 MiB the process would keep.
    /// `None` for other commands, and for errors.
    pub(super) fn parse_alone(args: &[OsString]) -> Option<Self> {
        let commands = Self::augment_subcommands(clap::Command::new("mesoform"));
        Self::from_arg_matches(&commands.try_get_matches_from(args).ok()?).ok()
    }
}

#[derive(Debug, Args)]
pub struct ServiceArgs {
    /// Settings file of the service
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
}

#[derive(Debug, Args)]
pub struct RemovableArgs {
    #[command(flatten)]
    pub service: ServiceArgs,
    /// Remove what outlasts the service instead of running it
    #[arg(long)]
    pub tear_down: bool,
}

#[derive(Debug, Args)]
pub struct DnsArgs {
    #[command(flatten)]
    pub service: ServiceArgs,
    /// Only give this host the service's address, and configure systemd-resolved
    #[arg(long, conflicts_with = "tear_down")]
    pub set_up: bool,
    /// Only remove the service's address from this host
    #[arg(long)]
    pub tear_down: bool,
}
