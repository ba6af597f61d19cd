use super::{DiskSpace, FullDisks};
use std::collections::BTreeMap;
use std::path::Path;

/// Returns a message for the operator of the voter `own_id`, whose data are in `folder`: what the
/// full disks prevent, and what to do. `None` if no disk is full. `name` returns a member's name.
pub fn disk_problem(
    full: &FullDisks,
    own_id: u64,
    folder: &Path,
    name: impl Fn(u64) -> Option<String>,
) -> Option<String> {
    let folder = folder.display();
    let names = |ids: &BTreeMap<u64, DiskSpace>| {
        let others = ids.keys().filter(|id| **id != own_id);
        let others = others.map(|id| name(*id).unwrap_or_else(|| format!("{id:x}")));
        others.collect::<Vec<_>>().join(", ")
    };
    // The voters with space are a majority. Only the voters to which replication is paused refuse
    // writes.
    if full.blocking_writes.is_empty() {
        let others = names(&full.paused);
        return match full.paused.contains_key(&own_id) {
            true => Some(format!(
                "accepts no writes, since {folder} is nearly full: free some space there; the other voters continue"
            )),
            false if others.is_empty() => None,
            false => Some(format!(
                "continues without {others}, where the disk is nearly full: free some space there"
            )),
        };
    }
    let (refused, remedy) = match full.fullest_blocking_disk() {
        DiskSpace::Critical => ("writes and deletions", "compact"),
        DiskSpace::Plenty | DiskSpace::Scarce => ("writes", "delete and compact"),
    };
    let own_disk =
        full.blocking_writes.contains_key(&own_id).then(|| format!("{folder} is nearly full"));
    let others = names(&full.blocking_writes);
    let other_disks = (!others.is_empty()).then(|| format!("the disk of {others} is nearly full"));
    let causes = [own_disk, other_disks].into_iter().flatten().collect::<Vec<_>>().join(", and ");
    Some(format!("refuses {refused}, since {causes}: free some space there, or {remedy}"))
}
