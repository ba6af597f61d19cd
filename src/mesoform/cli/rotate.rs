use super::{BinaryOptions, InventoryOptions, MajorityOptions, OutputOptions, RiskOptions};
use clap::Args;

#[derive(Debug, Args)]
#[command(mut_arg("limit", |limit| limit.hide(true)), after_help = "\
First remove the lost SSH key from all hosts. Apps keep running. After an interruption, run the command again.

Example:
  mesoform rotate -i hosts.ini --keep-token pipeline")]
pub struct RotateArgs {
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    /// Keep these tokens; all others are revoked
    #[arg(long, value_name = "NAME,…", value_delimiter = ',')]
    pub keep_token: Vec<String>,
    /// Go on if these hosts are off; a later `up` takes them in
    #[arg(long, value_name = "HOST,…", value_delimiter = ',')]
    pub without: Vec<String>,
    /// Do not ask whether the SSH key is removed
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub risks: RiskOptions,
    #[command(flatten)]
    pub majority: MajorityOptions,
    /// Seconds to wait until the cluster is ready, in each step
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
    #[command(flatten)]
    pub binary: BinaryOptions,
}
