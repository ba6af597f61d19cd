//! Parts of several lists.

use serde::{Deserialize, Serialize};

/// The maximum number of items on a page.
pub const MAX_LIMIT: usize = 1000;

/// A part of a list.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[cfg_attr(test, schemars(rename = "{T}Page"))]
pub struct Page<T> {
    /// The number of items that match the filter, on all pages.
    pub total: usize,
    pub offset: usize,
    pub items: Vec<T>,
}

/// The amounts of the standard resources. `mem` and `disk` are in MiB.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Amounts {
    pub cpus: f64,
    pub mem: f64,
    pub disk: f64,
    pub gpus: f64,
}

impl Amounts {
    /// `milli` returns the amount of a resource in thousandths, in which sums and differences are exact.
    pub fn from_milli(milli: impl Fn(&str) -> u64) -> Self {
        let [cpus, mem, disk, gpus] =
            ["cpus", "mem", "disk", "gpus"].map(|name| milli(name) as f64 / 1000.0);
        Self { cpus, mem, disk, gpus }
    }
}
