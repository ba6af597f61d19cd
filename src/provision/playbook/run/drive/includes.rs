//! The order of included files. As in Ansible, if hosts include different files, or the same file with different loop
//! items, the files run one after the other, each on all hosts that have included it.

use super::batch::BatchHost;
use std::collections::HashMap;

/// Ranks the files that these hosts have just included, in the order of the hosts and their items.
pub(super) fn rank_included_files(hosts: &mut [BatchHost], numbers: impl Iterator<Item = usize>) {
    let mut ranks: HashMap<(usize, String, usize), usize> = HashMap::new();
    for number in numbers {
        // A loop can have equal items, which run once each.
        let mut counts: HashMap<(usize, String), usize> = HashMap::new();
        hosts[number].state.cursor.rank_included(|file| {
            let item = file.item.to_string();
            let count = counts.entry((file.block, item.clone())).or_default();
            *count += 1;
            let next = ranks.len();
            *ranks.entry((file.block, item, *count)).or_insert(next)
        });
    }
}
