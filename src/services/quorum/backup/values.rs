//! Reads keys and values without a running voter.

use super::{open, salvage};
use crate::data_dir::Staging;
use crate::error::{QuorumError, Result};
use crate::snapshot::read_events;
use mesoform_etcd::pb::EventType;
use mesoform_settings::QuorumSettings;
use std::fs::File;

/// Calls `visit` with the key and the value of each write in a backup, from the oldest to the
/// newest. The value of a deletion is `None`.
///
/// # Errors
/// The backup is unusable.
pub fn visit_backup_values(
    backup: &mut File,
    mut visit: impl FnMut(&[u8], Option<&[u8]>),
) -> Result<()> {
    open(backup)?;
    let result = read_events(backup, |event| {
        if let Some(kv) = &event.kv {
            visit(&kv.key, (event.r#type() == EventType::Put).then_some(&kv.value[..]));
        }
    });
    result.map_err(|error| QuorumError::Backup { cause: error.to_string() })
}

/// Like [`visit_backup_values`], for the data of a stopped voter. Reads a temporary copy.
///
/// # Errors
/// The voter is running or has no usable data, or the disk fails.
pub fn visit_own_values(
    settings: &QuorumSettings,
    visit: impl FnMut(&[u8], Option<&[u8]>),
) -> Result<()> {
    let staging = Staging::open(&settings.data_dir)?;
    visit_backup_values(&mut salvage(settings, &staging)?, visit)
}
