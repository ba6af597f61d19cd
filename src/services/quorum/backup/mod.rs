//! Backups: the whole state machine at one revision, in one file.
//!
//! | bytes | content |
//! |---|---|
//! | [`MAGIC`] | a line of text that identifies the format |
//! | a line of JSON | [`BackupInfo`] |
//! | records | the same as in a snapshot (`snapshot::records`) |
//! | zeros | up to a multiple of 512 bytes |
//! | 32 bytes | the SHA-256 of everything before |
//!
//! The padding and the checksum are the same as in etcd's snapshots, since `etcdctl snapshot save`
//! refuses files of another length. But only `mesoform restore` can restore the file.

mod info;
mod read;
mod salvage;
mod stage;
mod values;
mod write;

pub use info::BackupInfo;
pub use read::{check, open};
use salvage::salvage;
pub use stage::{StagedQuorum, stage, stage_own_data};
pub use values::{visit_backup_values, visit_own_values};
pub use write::write;

/// The first line of a backup.
const MAGIC: &[u8] = b"mesoform quorum backup\n";
const BLOCK_BYTES: u64 = 512;
const DIGEST_BYTES: u64 = 32;
/// Maximum length of the header line. It is far above the size of any [`BackupInfo`].
const MAX_INFO_BYTES: u64 = 4096;
/// The cache size of each database that is opened to prepare the data of a new Raft cluster.
const CACHE_BYTES: usize = 64 << 20;

#[cfg(test)]
mod tests;
