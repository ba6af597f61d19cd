use super::{BinaryOptions, OutputOptions};
use clap::{Args, Subcommand, ValueEnum};
use mesoform_machines::{BackendKind, SavedOptions, check_box_url};
use std::path::PathBuf;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct VagrantArgs {
    #[command(subcommand)]
    pub action: Option<VagrantAction>,
    #[command(flatten)]
    pub up: VagrantUpArgs,
}

#[derive(Debug, Subcommand)]
pub enum VagrantAction {
    /// Start the machines, and create or update the cluster on them (the default)
    Up(VagrantUpArgs),
    /// Show the machines, and the cluster as `mesoform status` does
    Status(OutputOptions),
    /// Log in to a machine, or run a command on it
    Ssh {
        /// Such as node1
        name: String,
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<String>,
    },
    /// Shut the machines down; `up` starts them again
    Halt(OutputOptions),
    /// Remove the machines with their data, and the credentials of their cluster
    Destroy {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
        /// Also accept machines that have persistent volumes, and delete their data
        #[arg(long)]
        delete_volumes: bool,
        #[command(flatten)]
        output: OutputOptions,
    },
    /// Check the Vagrantfile and the programs that are needed
    Validate,
}

/// Saved as [`SavedOptions`], which later calls use, too.
#[derive(Debug, Args)]
pub struct VagrantUpArgs {
    /// Number of machines; the first three are masters [default: 3]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=200))]
    pub count: Option<u8>,
    /// Memory of each machine in MiB [default: 1024]
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u32).range(256..))]
    pub memory: Option<u32>,
    /// Processors of each machine [default: 2]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub cpus: Option<u16>,
    /// Vagrant box [default: one made from the cloud image of Debian 12]
    #[arg(long = "box", value_name = "BOX")]
    pub image_box: Option<String>,
    /// URL of a Vagrant box, or of a cloud image (.qcow2, .img) from which to make one
    #[arg(long, value_name = "URL", value_parser = check_box_url)]
    pub box_url: Option<String>,
    /// Vagrant provider [default: the one that Vagrant finds]
    #[arg(long, value_enum)]
    pub provider: Option<Provider>,
    /// Let QEMU emulate the processors: slow, but works without hardware virtualisation
    #[arg(long)]
    pub emulate: bool,
    /// What runs the machines [default: vagrant]
    #[arg(long, value_enum)]
    pub backend: Option<Backend>,
    /// With --backend nspawn: root file system of the machines, a folder or a tarball [default: Debian 12]
    #[arg(long, value_name = "PATH")]
    pub image: Option<PathBuf>,
    /// With --backend nspawn: let the machines reach all that this computer reaches, such as
    /// registries; --internet=false ends this
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true", hide_possible_values = true)]
    pub internet: Option<bool>,
    /// Seconds to wait until the cluster is ready [default: 120; with --emulate 1200]
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: Option<u64>,
    #[command(flatten)]
    pub binary: BinaryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Provider {
    Libvirt,
    Virtualbox,
    #[value(name = "vmware_desktop", alias = "vmware")]
    Vmware,
    Qemu,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Backend {
    /// Virtual machines
    Vagrant,
    /// Containers of systemd-nspawn, which boot as machines do; on Linux, as root
    Nspawn,
}

impl VagrantArgs {
    pub fn output(&self) -> Option<OutputOptions> {
        match &self.action {
            None => Some(self.up.output),
            Some(VagrantAction::Up(args)) => Some(args.output),
            Some(VagrantAction::Status(output) | VagrantAction::Halt(output)) => Some(*output),
            Some(VagrantAction::Destroy { output, .. }) => Some(*output),
            Some(VagrantAction::Ssh { .. } | VagrantAction::Validate) => None,
        }
    }
}

impl VagrantUpArgs {
    /// # Errors
    /// The current folder is not known.
    pub fn options(&self) -> std::io::Result<SavedOptions> {
        Ok(SavedOptions {
            backend: self.backend.map(|backend| match backend {
                Backend::Vagrant => BackendKind::Vagrant,
                Backend::Nspawn => BackendKind::Nspawn,
            }),
            count: self.count,
            memory: self.memory,
            cpus: self.cpus,
            image_box: self.image_box.clone(),
            box_url: self.box_url.clone(),
            internet: self.internet,
            provider: self.provider.map(|provider| provider.name().to_owned()),
            emulate: self.emulate.then_some(true),
            image: self.image.as_ref().map(std::path::absolute).transpose()?,
            ..SavedOptions::default()
        })
    }
}

impl Provider {
    /// Vagrant's name of the provider.
    fn name(self) -> &'static str {
        match self {
            Self::Libvirt => "libvirt",
            Self::Virtualbox => "virtualbox",
            Self::Vmware => "vmware_desktop",
            Self::Qemu => "qemu",
        }
    }
}
