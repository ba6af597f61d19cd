//! Clusters of processes, connected by links (TCP proxies) that tests can interrupt.

mod cluster;
mod link;
pub mod voter;

pub use cluster::{Cluster, Kind};
pub use mesoform_checks::TEST_TIMEOUT;
