//! The variable `mesoform_count`: the number of hosts in a group, instead of a line for each host.

use mesoform_cluster::{SpecError, SpecErrors};
use mesoform_inventory::{Inventory, OriginSource};
use std::fmt::Write as _;

const NAME: &str = "mesoform_count";
const MAX_COUNT: u64 = 1_000;

/// Returns inventory lines with the hosts of all groups that have `mesoform_count`: `agents-1`, `agents-2`, … A number
/// on the command line (`-e`) replaces the numbers of all these groups.
///
/// # Errors
/// Contains all invalid numbers.
pub fn counted_hosts(inventory: &Inventory) -> Result<String, SpecErrors> {
    let (mut lines, mut errors) = (String::new(), Vec::new());
    let from_command_line =
        inventory.var(NAME).filter(|var| matches!(var.origin.source, OriginSource::CommandLine(_)));
    for group in inventory.groups() {
        let Some(of_group) = group.var(NAME) else { continue };
        let var = from_command_line.unwrap_or(of_group);
        let Some(count) = var.as_u64().filter(|count| *count <= MAX_COUNT) else {
            let (cause, remedy) =
                (format!("{NAME} is {}", var.value), format!("set it to 0 to {MAX_COUNT}"));
            errors.push(SpecError { origin: var.origin.clone(), cause, remedy });
            continue;
        };
        let name = group.name();
        let hosts = (1..=count).map(|number| format!("{name}-{number}\n"));
        let _ = write!(lines, "\n[{name}]\n{}", hosts.collect::<String>());
    }
    // An invalid value on the command line has added the same error for each group.
    errors.dedup();
    if errors.is_empty() { Ok(lines) } else { Err(errors.into()) }
}
