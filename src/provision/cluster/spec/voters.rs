//! Selects the voters (the Raft servers of the key-value store), and assigns each a slot: a number
//! like ZooKeeper's `zoo_id`.

use super::SpecErrors;
use mesoform_inventory::{Host, Origin, Var};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of voters.
pub(super) const MAX_VOTERS: usize = 9;

/// Returns the hosts that do not vote. `hosts` comes from a group that other playbooks use too, so
/// the number of hosts may be even or too large. The hosts with the lowest `zoo_id` vote; without
/// `zoo_id`, the first hosts of the group vote. So the voters stay the same if other parts of the
/// inventory change.
pub(super) fn non_voters<'a>(hosts: impl Iterator<Item = &'a Host>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    let mut hosts: Vec<&Host> = hosts.filter(|host| names.insert(host.name())).collect();
    let slot = |host: &Host| host.var("zoo_id").and_then(Var::as_u64).unwrap_or(u64::MAX);
    hosts.sort_by_key(|host| (slot(host), name_if_unordered(host)));
    let is_even = hosts.len().is_multiple_of(2);
    let voters = (hosts.len() - usize::from(is_even && !hosts.is_empty())).min(MAX_VOTERS);
    hosts.into_iter().skip(voters).map(|host| host.name().to_owned()).collect()
}

/// Sort key for hosts from an inventory script, which may list them in another order each time.
/// `None` for other hosts, which stay in the order of the inventory.
fn name_if_unordered(host: &Host) -> Option<&str> {
    let is_from_script = host.origin().line.is_none() && host.inventory_file().is_some();
    is_from_script.then(|| host.name())
}

/// Returns `zoo_id` for each voter, or, if no voter has one, its position in the inventory. With
/// `is_shared`, the voters are in a group that other playbooks use, too: voters without `zoo_id`
/// then get free numbers.
pub(super) fn slots<'a>(
    voters: &[&'a Host],
    is_shared: bool,
    spec_errors: &mut SpecErrors,
) -> BTreeMap<&'a str, u8> {
    check_count(voters, spec_errors);
    let mut voters = voters.to_vec();
    voters.sort_by_key(|host| name_if_unordered(host));
    let (numbered, unnumbered): (Vec<&Host>, Vec<&Host>) =
        voters.into_iter().partition(|host| host.var("zoo_id").is_some());
    if numbered.is_empty() || is_shared {
        let mut slots = read_slots(&numbered, spec_errors);
        let taken: BTreeSet<u8> = slots.values().copied().collect();
        let free = (1..=u8::MAX).filter(|slot| !taken.contains(slot));
        slots.extend(unnumbered.iter().map(|host| host.name()).zip(free));
        return slots;
    }
    for host in unnumbered {
        spec_errors.add(
            host.origin(),
            format!("the voter {} has no zoo_id, but other voters have one", host.name()),
            "give every voter a different zoo_id (1 to 255), or none",
        );
    }
    read_slots(&numbered, spec_errors)
}

fn check_count(voters: &[&Host], spec_errors: &mut SpecErrors) {
    let Some(last) = voters.last() else { return };
    if voters.len().is_multiple_of(2) || voters.len() > MAX_VOTERS {
        spec_errors.add(
            last.origin(),
            format!(
                "the cluster has {} voters: {}",
                voters.len(),
                voters.iter().map(|h| h.name()).collect::<Vec<_>>().join(", ")
            ),
            "use one, three or five voters, since an even number tolerates no more failures \
             than one voter fewer; a group [quorum] selects the masters that vote",
        );
    }
}

fn read_slots<'a>(voters: &[&'a Host], spec_errors: &mut SpecErrors) -> BTreeMap<&'a str, u8> {
    let mut slots = BTreeMap::new();
    let mut taken: BTreeMap<u8, (&str, &Origin)> = BTreeMap::new();
    for host in voters {
        let Some(var) = host.var("zoo_id") else { continue };
        let slot = var.as_u64().and_then(|id| u8::try_from(id).ok()).filter(|id| *id > 0);
        let Some(slot) = slot else {
            let cause =
                format!("zoo_id={} of {} is not a number from 1 to 255", var.value, host.name());
            spec_errors.add(&var.origin, cause, "number the voters from 1");
            continue;
        };
        if let Some((other, other_origin)) = taken.insert(slot, (host.name(), &var.origin)) {
            let cause = format!(
                "zoo_id={slot} of {} is already used by {other} ({other_origin})",
                host.name()
            );
            spec_errors.add(&var.origin, cause, "give every voter a different number");
        }
        slots.insert(host.name(), slot);
    }
    slots
}
