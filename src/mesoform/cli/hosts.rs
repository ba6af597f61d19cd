use super::{MajorityOptions, OutputOptions};
use clap::{Args, Subcommand, ValueEnum};

#[derive(Debug, Args)]
pub struct HostsArgs {
    #[command(subcommand)]
    pub action: HostsAction,
}

#[derive(Debug, Subcommand)]
pub enum HostsAction {
    /// Show the machines of the cluster
    List {
        #[command(flatten)]
        options: MachineOptions,
    },
    /// Show what happened to a machine
    Events {
        /// Host, or id of a machine
        host: String,
        #[command(flatten)]
        options: MachineOptions,
    },
    /// Switch machines on or off, or restart them, without a clean shutdown
    Power {
        state: Power,
        /// Hosts, or ids of machines
        #[arg(required = true, value_name = "HOST")]
        hosts: Vec<String>,
        #[command(flatten)]
        majority: MajorityOptions,
        #[command(flatten)]
        options: MachineOptions,
    },
    /// Install the operating system again. The next `up` sets the host up
    Reinstall {
        /// Hosts, or ids of machines
        #[arg(required = true, value_name = "HOST")]
        hosts: Vec<String>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        /// Also accept machines that have persistent volumes, and delete their data
        #[arg(long)]
        delete_volumes: bool,
        #[command(flatten)]
        majority: MajorityOptions,
        #[command(flatten)]
        options: MachineOptions,
    },
    /// Boot a rescue system from the network
    Rescue {
        /// Hosts, or ids of machines
        #[arg(required = true, value_name = "HOST")]
        hosts: Vec<String>,
        #[command(flatten)]
        majority: MajorityOptions,
        #[command(flatten)]
        options: MachineOptions,
    },
    /// Delete machines
    Delete {
        /// Hosts, or ids of machines
        #[arg(required = true, value_name = "HOST")]
        hosts: Vec<String>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        /// Also accept machines that have persistent volumes, and delete their data
        #[arg(long)]
        delete_volumes: bool,
        #[command(flatten)]
        majority: MajorityOptions,
        #[command(flatten)]
        options: MachineOptions,
    },
}

/// Options of all actions.
#[derive(Debug, Args)]
pub struct MachineOptions {
    /// Ansible inventory (file, folder or script)
    #[arg(short, long, value_name = "INV", env = "MESOFORM_INVENTORY")]
    pub inventory: Vec<String>,
    /// Set a variable, with priority over the inventory: K=V, JSON, or @FILE
    #[arg(short, long = "extra-vars", value_name = "K=V")]
    pub extra_vars: Vec<String>,
    #[command(flatten)]
    pub output: OutputOptions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Power {
    On,
    Off,
    Reboot,
}

impl HostsAction {
    pub fn options(&self) -> &MachineOptions {
        match self {
            Self::List { options }
            | Self::Events { options, .. }
            | Self::Power { options, .. }
            | Self::Reinstall { options, .. }
            | Self::Rescue { options, .. }
            | Self::Delete { options, .. } => options,
        }
    }
}
