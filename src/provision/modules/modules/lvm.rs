//! Parses the tables that the programs of LVM print.

use crate::error::Result;
use crate::{Command, System};

/// The rows that `vgs`, `pvs` or `lvs` prints, as trimmed fields. A command with several columns must set
/// `--separator ;`. `None` if the command fails.
pub fn table(command: Command, system: &System) -> Result<Option<Vec<Vec<String>>>> {
    let output = system.query(&command)?;
    let text = output.text();
    let row = |line: &str| line.trim().split(';').map(|field| field.trim().to_owned()).collect();
    let rows = text.lines().filter(|line| !line.trim().is_empty()).map(row).collect();
    Ok(output.is_success().then_some(rows))
}
