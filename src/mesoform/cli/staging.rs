use clap::Args;
use mesoform_cluster::{HostCount, Staging};

#[derive(Debug, Default, Args)]
pub struct StagingOptions {
    /// Change this many hosts at a time, and the next ones when these are healthy. A list such as 1,25% has the
    /// sizes of the first batches
    #[arg(long, value_name = "N|N%", value_delimiter = ',', value_parser = batch_size)]
    serial: Vec<HostCount>,
    /// Continue until more than this many hosts have failed and were rolled back [default: 0]
    #[arg(long, value_name = "N|N%")]
    max_fail: Option<HostCount>,
}

impl StagingOptions {
    pub fn to_staging(&self) -> Staging {
        Staging { serial: self.serial.clone(), max_fail: self.max_fail }
    }
}

fn batch_size(text: &str) -> Result<HostCount, &'static str> {
    match text.parse()? {
        HostCount::Hosts(0) | HostCount::Percent(0) => {
            Err("a batch needs at least one host; without --serial, all hosts are one batch")
        }
        size => Ok(size),
    }
}
