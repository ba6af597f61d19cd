use super::{BinaryOptions, InventoryOptions, OutputOptions};
use clap::Args;

#[derive(Debug, Args)]
pub struct DoctorArgs {
    #[command(flatten)]
    pub hosts: InventoryOptions,
    #[command(flatten)]
    pub output: OutputOptions,
    #[command(flatten)]
    pub binary: BinaryOptions,
}
