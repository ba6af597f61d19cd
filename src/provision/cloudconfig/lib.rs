//! The `#cloud-config` format: the data types that mesoform needs, merging with the operator's
//! additions, and a YAML writer.
//!
//! The writer formats any value for readable diffs: multi-line strings as block scalars, and
//! ambiguous strings in quotes. The output is deterministic.

mod content;
mod document;
mod merge;
mod user;
mod write_file;
mod yaml;

pub use content::{CompressedContent, compress};
pub use document::{CloudConfig, HEADER};
pub use merge::{merge, remove_duplicate_default};
pub use user::{User, UserEntry};
pub use write_file::{Encoding, WriteFile};
pub use yaml::to_yaml;
