//! Reads YAML 1.1 like PyYAML, with the position of each value.
//!
//! Ansible and cloud-init read the same inventories, playbooks and `#cloud-config` documents with PyYAML: `yes` is true,
//! and `0644` is 420. mesoform's own settings are read with `serde-saphyr` instead.

mod compose;
mod node;
mod pyyaml;
mod scalar;
mod tag;
#[cfg(test)]
mod tests;
mod timestamp;

pub use compose::{Document, Duplicate, YamlError, document};
pub use node::{Data, Entry, Node, Position};
pub use scalar::{is_plain_string, plain_scalar};
pub use tag::{ReadTag, read_binary};
pub use timestamp::timestamp;
