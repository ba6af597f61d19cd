//! The options `--serial` and `--max-fail`.

use std::str::FromStr;

/// A number of hosts, or a share of the run's hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HostCount {
    Hosts(usize),
    Percent(u8),
}

impl HostCount {
    /// Rounds down, as Ansible does.
    pub fn of(self, total: usize) -> usize {
        match self {
            Self::Hosts(count) => count,
            Self::Percent(percent) => total * usize::from(percent) / 100,
        }
    }
}

impl FromStr for HostCount {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let count = match text.trim().strip_suffix('%') {
            Some(number) => number.trim().parse().ok().filter(|it| *it <= 100).map(Self::Percent),
            None => text.trim().parse().ok().map(Self::Hosts),
        };
        count.ok_or(
            "expected a number of hosts, such as 2, or a whole percentage up to 100, such as 25%",
        )
    }
}

/// How `up` divides its changes.
#[derive(Debug, Clone, Default)]
pub struct Staging {
    /// The sizes of the batches; the last one repeats. Empty: all hosts are one batch.
    pub serial: Vec<HostCount>,
    /// The run stops when more hosts than this have failed. `None`: at the first one.
    pub max_fail: Option<HostCount>,
}

impl Staging {
    /// Whether the operator has given one of the options.
    pub fn is_requested(&self) -> bool {
        !self.serial.is_empty() || self.max_fail.is_some()
    }

    /// The size of the batch with this index, in a run of `total` hosts.
    pub(crate) fn batch_size(&self, index: usize, total: usize) -> usize {
        self.serial.get(index).or(self.serial.last()).map_or(total, |size| size.of(total)).max(1)
    }

    pub(crate) fn tolerates(&self, failed: usize, total: usize) -> bool {
        failed <= self.max_fail.map_or(0, |limit| limit.of(total))
    }
}
