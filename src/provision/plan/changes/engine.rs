//! Compares steps for the container engine with the [`ExpectedState`], and updates it.

use super::units::stopped_reason;
use super::{Difference, ExpectedState};
use crate::{
    ChangeKind, ContainerEngine, EngineFile, Ownership, Registries, ResourceKind, engine_settings,
    fingerprint,
};

impl ExpectedState<'_> {
    pub(super) fn apply_engine_settings(&mut self, registries: &Registries) -> Vec<Difference> {
        let EngineFile { path, content } = match engine_settings(registries, &self.host) {
            Ok(None) => return Vec::new(),
            Ok(Some(file)) => file,
            // Report a change. Applying it then fails before any file is written.
            Err(error) => {
                let difference =
                    Difference::new(ChangeKind::Update, ResourceKind::File, error.path.display());
                return vec![difference.with_reasons(vec![error.cause])];
            }
        };
        let Some(content) = content else { return self.apply_absent(&path) };
        let mut differences = Vec::new();
        for folder in ContainerEngine::parent_folders(&path) {
            if !self.host.paths.contains_key(&folder) {
                differences.extend(self.apply_directory(&folder, &Ownership::root(0o755)));
            }
        }
        // An existing file keeps its owner and mode.
        let ownership = self.host.paths.get(&path).map_or(Ownership::root(0o644), |state| {
            Ownership::new(state.user.clone(), state.group.clone(), state.mode)
        });
        differences.extend(self.apply_file(&path, &ownership, &content));
        differences
    }

    /// `has_settings`: an earlier step writes the engine's settings, which a running engine has to load.
    pub(super) fn apply_engine(&mut self, has_settings: bool) -> Vec<Difference> {
        let engine = ContainerEngine::expected(&self.host);
        let (Some(unit), Some(file)) = (engine.unit(), engine.settings_file()) else {
            return Vec::new();
        };
        let wanted = fingerprint(&[file.to_owned()], &self.host);
        let state = self.host.units.entry(unit.to_owned()).or_default();
        let difference = |kind| Difference::new(kind, ResourceKind::Unit, unit);
        // `Start` and `Restart` are executed only after the job that applies the plan. The job
        // itself starts or reloads the engine, so the kinds here are `Enable` and `Update`.
        let change = if !state.enabled || !state.is_up() {
            difference(ChangeKind::Enable).with_reasons(stopped_reason(state))
        } else if has_settings && state.inputs_at_last_start != wanted {
            difference(ChangeKind::Update).with_reasons(vec!["its settings changed".to_owned()])
        } else {
            return Vec::new();
        };
        state.enabled = true;
        state.active = "active".to_owned();
        state.inputs_at_last_start = wanted;
        vec![change]
    }
}
