//! A voter's data directory.
//!
//! | name | content |
//! |---|---|
//! | `voter.json` | the voter's Raft id, its cluster, and the format of the data |
//! | `log.redb`, `state.redb` | the databases with the Raft log and the state machine |
//! | `lock` | locked by the process that uses the directory |
//! | `.staging-…` | new data that a command is preparing; the next such command removes leftovers |
//! | `.staged` | complete new data that wait to be activated |
//! | `.begun` | staged data during activation; the next lock holder moves them into place |
//! | `.replaced-…` | the data that were replaced; an operator may remove them |
//! | `.workshop` | the staging lock file, held by the command that prepares new data |

mod dir;
mod lock;
mod record;
mod staging;
mod swap;

pub use dir::DataDir;
pub use lock::lock;
pub use staging::Staging;
pub use swap::{activate, finish_interrupted_swap, set_aside};

use crate::error::QuorumError;
use sha2::{Digest, Sha256};
use std::io;
use std::path::Path;

pub const VOTER: &str = "voter.json";
pub const LOG: &str = "log.redb";
pub const STATE: &str = "state.redb";

/// Derives a Raft cluster's id from its name and the ids of its first voters.
pub fn cluster_id<'i>(cluster: &str, ids: impl Iterator<Item = &'i u64>) -> u64 {
    let mut hash = Sha256::new();
    hash.update(cluster.as_bytes());
    ids.for_each(|id| hash.update(id.to_be_bytes()));
    let digest = hash.finalize();
    let first = digest.iter().take(8).fold(0, |id: u64, byte| id << 8 | u64::from(*byte));
    // Avoid 0, which means "no cluster" in messages between voters.
    first.max(1)
}

fn unusable(path: &Path) -> impl Fn(io::Error) -> QuorumError {
    move |error| QuorumError::DataDir { path: path.to_owned(), cause: error.to_string() }
}

/// The `overwrite` argument of [`activate`] that replaces existing data.
#[cfg(test)]
pub const OVERWRITE: bool = true;

#[cfg(test)]
mod swap_tests;
#[cfg(test)]
mod tests;
