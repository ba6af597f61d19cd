//! Checks elections as etcd defines them: among the keys with a prefix, the key with the lowest
//! create revision belongs to the leader. That revision is the fencing token for the leader's
//! writes.

use super::timeline::{KeyEvent, Timeline};
use super::violation::{Rule, Violation};
use std::collections::BTreeMap;

/// Checks that each value of the keys with `fenced_prefix` was written by the leader at that
/// revision. The keys of the candidates have `election_prefix`, and `fence` reads the fencing token
/// from a value. Returns the number of checked values.
///
/// # Errors
/// Another candidate or an earlier leader wrote a value.
pub fn check_fence(
    timeline: &Timeline,
    election_prefix: &str,
    fenced_prefix: &str,
    fence: impl Fn(&str) -> Option<i64>,
) -> Result<usize, Violation> {
    let mut candidates: BTreeMap<&str, i64> = BTreeMap::new();
    let (mut checked, mut newest) = (0, 0);
    for key_event in timeline.all() {
        if key_event.key.starts_with(election_prefix) {
            update_candidates(&mut candidates, key_event);
        }
        let Some(state) =
            key_event.state.as_ref().filter(|_| key_event.key.starts_with(fenced_prefix))
        else {
            continue;
        };
        let leader = candidates.values().min().copied();
        let fence = fence(&state.value);
        if fence.is_none() || fence != leader {
            let details = format!(
                "{key_event:?} was written with the token {fence:?}, but the leader had {leader:?}"
            );
            return Err(Violation::new(Rule::Fenced, details));
        }
        if fence < Some(newest) {
            let details = format!("{key_event:?} came after a write with the token {newest}");
            return Err(Violation::new(Rule::Fenced, details));
        }
        newest = fence.unwrap_or(newest);
        checked += 1;
    }
    Ok(checked)
}

fn update_candidates<'t>(candidates: &mut BTreeMap<&'t str, i64>, key_event: &'t KeyEvent) {
    match &key_event.state {
        Some(state) => candidates.insert(&key_event.key, state.created),
        None => candidates.remove(key_event.key.as_str()),
    };
}
