//! Host patterns as in Ansible's `--limit`.
//!
//! Parts are separated by `,` or else by `:`. Unions are evaluated first, then intersections (`&`),
//! then exclusions (`!`). `@file` reads one part per line.

mod glob;
mod part;
mod split;
mod subscript;
#[cfg(test)]
mod tests;

use crate::closest_name::{MAX_SUGGESTIONS, closest_name};
use crate::draft::HostId;
use crate::{Host, Inventory, InventoryError, InventoryErrorKind, InventoryErrors, Origin, range};
pub use glob::matches_glob;
use std::collections::HashSet;

/// Names of this machine, which need not be in an inventory.
pub const LOCALHOST: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The group of the agents that have joined with the lasting token. Such a machine may belong to a thief of the token.
pub const JOINED_GROUP: &str = "mesoform_joined";

/// Result of a pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// Hosts without duplicates, in the order of the pattern's parts.
    pub hosts: Vec<String>,
    /// Parts that match no host. Ansible prints a warning for them.
    pub unmatched: Vec<String>,
}

impl Inventory {
    /// Returns the hosts that a pattern (`--limit`) selects, in Ansible's order.
    ///
    /// # Errors
    /// The pattern is not valid, or the result is empty. A part without a match is also an error
    /// (Ansible only warns): a typo in `!db1` must not select db1.
    pub fn select(&self, pattern: &str) -> Result<Vec<String>, InventoryErrors> {
        self.check_selection(pattern, self.match_pattern(pattern)?)
    }

    /// Same as [`Self::select`] for playbooks, where `localhost` can be selected although it is not in the
    /// inventory.
    ///
    /// # Errors
    /// Same as [`Self::select`].
    pub fn select_for_play(&self, pattern: &str) -> Result<Vec<String>, InventoryErrors> {
        let mut selection = self.match_pattern(pattern)?;
        let is_local = |part: &String| LOCALHOST.contains(&part.as_str());
        let (local, unmatched): (Vec<_>, Vec<_>) =
            selection.unmatched.into_iter().partition(is_local);
        selection.unmatched = unmatched;
        // An autoscaling group may be empty.
        selection.unmatched.retain(|part| part.trim_start_matches('!') != JOINED_GROUP);
        selection.hosts.extend(local);
        self.check_selection(pattern, selection)
    }

    /// Returns the hosts of `selection`, or errors for the parts of `pattern` that match none.
    fn check_selection(
        &self,
        pattern: &str,
        selection: Selection,
    ) -> Result<Vec<String>, InventoryErrors> {
        let is_excluded_localhost =
            |part: &&String| part.strip_prefix('!').is_some_and(|name| LOCALHOST.contains(&name));
        let unmatched = selection.unmatched.iter().filter(|part| !is_excluded_localhost(part));
        let error = |(number, part): (usize, &String)| no_match(self, part, number);
        let errors: Vec<_> = unmatched.enumerate().map(error).collect();
        if !errors.is_empty() {
            return Err(InventoryErrors(errors));
        }
        if selection.hosts.is_empty() {
            let error_kind = InventoryErrorKind::NothingSelected { pattern: pattern.to_owned() };
            return Err(
                InventoryError { origin: Origin::option("--limit"), kind: error_kind }.into()
            );
        }
        Ok(selection.hosts)
    }

    /// Returns the hosts that a pattern selects, and the parts without a match, as in Ansible.
    ///
    /// # Errors
    /// The pattern is not valid.
    pub fn match_pattern(&self, pattern: &str) -> Result<Selection, InventoryErrors> {
        let parts = split::parts(pattern)?;
        let mut selected: Vec<HostId> = Vec::new();
        let mut excluded: HashSet<HostId> = HashSet::new();
        let mut unmatched = Vec::new();
        for part in in_evaluation_order(&parts) {
            let hosts = part::hosts(self, part).map_err(|cause| pattern_error(part, cause))?;
            if hosts.is_empty() {
                unmatched.push(part.to_owned());
            }
            match part.as_bytes().first() {
                Some(b'!') => excluded.extend(hosts),
                Some(b'&') => {
                    let hosts: HashSet<HostId> = hosts.into_iter().collect();
                    selected.retain(|id| hosts.contains(id));
                }
                _ => selected.extend(hosts),
            }
        }
        // `insert` returns false for excluded hosts and for duplicates, so this removes both.
        selected.retain(|id| excluded.insert(*id));
        let name = |id| self.host_at(id).map(|host| host.name().to_owned());
        Ok(Selection { hosts: selected.into_iter().filter_map(name).collect(), unmatched })
    }
}

/// Whether a pattern asks for [`JOINED_GROUP`] by its name.
pub fn names_joined_agents(pattern: &str) -> bool {
    let is_group = |part: &String| {
        subscript::split(part.trim_start_matches('&')).is_ok_and(|(name, _)| name == JOINED_GROUP)
    };
    split::parts(pattern).is_ok_and(|parts| parts.iter().any(is_group))
}

/// Whether a pattern asks for one of the groups of `host`, and not only for its name.
pub fn asks_for_group_of(pattern: &str, host: &Host) -> bool {
    let matches_group = |part: &str| {
        let matcher = subscript::split(part).and_then(|(name, _)| glob::NameMatcher::new(name));
        let mut groups = host.groups().chain(["all"]);
        matcher.is_ok_and(|matcher| groups.any(|group| matcher.is_match(group)))
    };
    let parts = split::parts(pattern).unwrap_or_default();
    in_evaluation_order(&parts)
        .into_iter()
        .filter(|part| !part.starts_with(['!', '&']))
        .any(matches_group)
}

/// Replaces each `@file` in a pattern by the lines of the file, so that the pattern can be evaluated several times
/// even if the file is a pipe.
///
/// # Errors
/// A file cannot be read.
pub fn inline_pattern_files(pattern: &str) -> Result<String, InventoryErrors> {
    match pattern.contains('@') {
        // With the comma at the end, a single part is not split at its colons when the result is evaluated.
        true => Ok(split::parts(pattern)?.join(",") + ","),
        false => Ok(pattern.to_owned()),
    }
}

/// Sorts the parts: unions, intersections, exclusions. Without a union, starts with all hosts.
fn in_evaluation_order(parts: &[String]) -> Vec<&str> {
    let of_kind =
        |kind: fn(&str) -> bool| parts.iter().map(String::as_str).filter(move |p| kind(p));
    let unions: Vec<&str> = of_kind(|p| !p.starts_with(['!', '&'])).collect();
    let unions = if unions.is_empty() { vec!["all"] } else { unions };
    let rest = of_kind(|p| p.starts_with('&')).chain(of_kind(|p| p.starts_with('!')));
    unions.into_iter().chain(rest).collect()
}

/// The error for a part without a match. `number` is the number of earlier errors.
fn no_match(inventory: &Inventory, part: &str, number: usize) -> InventoryError {
    let name = part.trim_start_matches(['!', '&']);
    if let Some(hosts) = range_of_hosts(inventory, name) {
        let error_kind = InventoryErrorKind::RangeAsPattern { pattern: part.to_owned(), hosts };
        return InventoryError { origin: Origin::option("--limit"), kind: error_kind };
    }
    let groups = inventory.groups.keys().map(String::as_str);
    let names = groups.chain(inventory.hosts.keys().map(String::as_str));
    let gets_suggestion = number < MAX_SUGGESTIONS && !glob::is_glob(name);
    let nearest = if gets_suggestion { closest_name(name, names) } else { None };
    let error_kind = InventoryErrorKind::NoMatch {
        pattern: part.to_owned(),
        // A known name without a match is an empty group, not a typo.
        nearest: nearest.filter(|nearest| nearest != name),
    };
    InventoryError { origin: Origin::option("--limit"), kind: error_kind }
}

/// If `text` is a range as in inventory files (`web[1:3]`) and all its hosts exist, returns them. In a pattern, `[1:3]`
/// selects by position instead.
fn range_of_hosts(inventory: &Inventory, text: &str) -> Option<Vec<String>> {
    let names = text.contains('[').then(|| range::expand(text).ok()).flatten()?;
    let exists = |name: &String| inventory.hosts.contains_key(name.as_str());
    (!names.is_empty() && names.iter().all(exists)).then_some(names)
}

fn pattern_error(pattern: &str, cause: String) -> InventoryError {
    let error_kind = InventoryErrorKind::Pattern { pattern: pattern.to_owned(), cause };
    InventoryError { origin: Origin::option("--limit"), kind: error_kind }
}
