use super::glob::{NameMatcher, is_glob};
use super::subscript;
use crate::Inventory;
use crate::draft::HostId;

/// The hosts that one part of a host pattern matches, ignoring a leading `!` or `&`. As in Ansible,
/// a host in several matching groups appears several times, which affects subscripts such as `[0]`.
pub(super) fn hosts(inventory: &Inventory, part: &str) -> Result<Vec<HostId>, String> {
    if let Some(id) = inventory.hosts.get_index_of(part) {
        return Ok(vec![id]);
    }
    let pattern = part.strip_prefix(['!', '&']).unwrap_or(part);
    if pattern.is_empty() {
        return Err("there is no name after the sign".to_owned());
    }
    let (expression, subscript) = subscript::split(pattern)?;
    let hosts = matching(inventory, expression)?;
    match subscript {
        Some(subscript) => subscript.apply(hosts),
        None => Ok(hosts),
    }
}

/// Matches group names first. Also matches host names if no group matches, or, as in Ansible, if
/// the expression can match several names or contains a dot.
fn matching(inventory: &Inventory, expression: &str) -> Result<Vec<HostId>, String> {
    let matcher = NameMatcher::new(expression)?;
    let exact = |name: &str| inventory.groups.get_index_of(name);
    let groups = matcher.positions(inventory.groups.keys().map(String::as_str), exact);
    let mut found: Vec<HostId> =
        groups.iter().flat_map(|group| inventory.host_ids_of(*group)).collect();
    if groups.is_empty() || is_glob(expression) || expression.contains('.') {
        let exact = |name: &str| inventory.hosts.get_index_of(name);
        found.extend(matcher.positions(inventory.hosts.keys().map(String::as_str), exact));
    }
    Ok(found)
}
