//! Compares steps for systemd units with the [`ExpectedState`], and updates it.

use super::{Difference, ExpectedState};
use crate::{ChangeKind, ResourceKind, UnitState, fingerprint, unit_file};
use std::path::PathBuf;

impl ExpectedState<'_> {
    pub(super) fn apply_unit(
        &mut self,
        name: &str,
        enabled: bool,
        inputs: &[PathBuf],
    ) -> Vec<Difference> {
        let wanted = fingerprint(inputs, &self.host);
        let state = self.host.units.entry(name.to_owned()).or_default();
        let difference = |kind| Difference::new(kind, ResourceKind::Unit, name);
        let mut all = Vec::new();
        // A unit without an `[Install]` section cannot be enabled. Try again if its files change,
        // since the new unit file may have that section.
        let cannot_be_enabled =
            state.is_static && wanted.is_some() && state.inputs_at_last_start == wanted;
        if state.enabled != enabled && !cannot_be_enabled {
            all.push(difference(if enabled { ChangeKind::Enable } else { ChangeKind::Disable }));
        }
        if enabled && !state.is_up() {
            all.push(difference(ChangeKind::Start).with_reasons(stopped_reason(state)));
        } else if enabled && (wanted.is_none() || state.inputs_at_last_start != wanted) {
            all.push(
                difference(ChangeKind::Restart).with_reasons(vec!["its files changed".to_owned()]),
            );
        }
        state.enabled = enabled;
        if enabled {
            state.active = "active".to_owned();
            state.inputs_at_last_start = wanted;
        }
        all
    }

    pub(super) fn apply_unit_absent(&mut self, name: &str) -> Vec<Difference> {
        let file = unit_file(name);
        let state = self.host.units.remove(name).unwrap_or_default();
        let is_absent = !state.enabled && !state.is_up() && !self.host.paths.contains_key(&file);
        self.remove_path(&file);
        if is_absent {
            Vec::new()
        } else {
            vec![Difference::new(ChangeKind::Remove, ResourceKind::Unit, name)]
        }
    }
}

pub(super) fn stopped_reason(state: &UnitState) -> Vec<String> {
    if matches!(state.active.as_str(), "" | "inactive") {
        return Vec::new();
    }
    vec![format!("it is {}", state.active)]
}
