//! The names of the cluster and their records. All names are in lower case and without a final dot.

mod app;
mod cluster;
mod consul;
mod group;
mod index;
mod indexer;
mod records;
mod zone;

pub use index::{Index, Lookup};
pub use indexer::Indexer;
pub use records::Records;
pub use zone::{NAME_SERVER, Zone, Zones};
