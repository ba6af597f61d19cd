use super::tables::{Tables, WriteTables};
use super::{Result, Writer, meta};
use crate::commands::command::RaiseLevel;
use crate::levels::FIRST;

/// The key of the cluster's level (version of the data format, see [`crate::levels`]) in the table
/// `meta`.
const LEVEL: &str = "level";

/// The cluster's level according to this state machine.
///
/// # Errors
/// The storage failed.
pub fn level(tables: &impl Tables) -> Result<u32> {
    Ok(meta::get(tables.meta(), LEVEL)?.unwrap_or(FIRST))
}

/// Raises the cluster's level. It never decreases.
pub(super) fn raise(writer: &mut Writer<'_>, request: RaiseLevel) -> Result<RaiseLevel> {
    let level = level(&writer.tables)?.max(request.level);
    writer.tables.set_level(level)?;
    Ok(RaiseLevel { level })
}

impl WriteTables<'_> {
    pub(crate) fn set_level(&mut self, level: u32) -> Result<()> {
        meta::set(&mut self.meta, LEVEL, &level)
    }
}
