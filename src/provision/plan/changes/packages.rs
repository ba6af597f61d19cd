//! Compares steps for packages with the [`ExpectedState`], and updates it.

use super::{Difference, ExpectedState};
use crate::{ChangeKind, PackageNames, PackageState, ResourceKind};
use std::path::PathBuf;

impl ExpectedState<'_> {
    /// Returns one change for all missing packages, since they are installed together.
    pub(super) fn apply_packages(
        &mut self,
        names: &PackageNames,
        unless: &[PathBuf],
    ) -> Vec<Difference> {
        let has_alternative = unless.iter().any(|path| self.host.paths.contains_key(path));
        let packages = &mut self.host.packages;
        let install = |names: &[String]| {
            Difference::new(ChangeKind::Install, ResourceKind::Package, names.join(" "))
        };
        let Some(manager) = packages.manager else {
            let reason =
                "the host has none of the supported package managers (apt-get, dnf, yum, apk)"
                    .to_owned();
            return if has_alternative {
                Vec::new()
            } else {
                // Report a change with Debian's package names. Applying the change then fails.
                vec![install(&names.apt).with_reasons(vec![reason])]
            };
        };
        let names = names.of(manager);
        let state = |name: &String| packages.states.get(name);
        let was_interrupted =
            names.iter().any(|name| state(name) == Some(&PackageState::Unfinished));
        let missing: Vec<String> =
            names.iter().filter(|name| !packages.is_installed(name)).cloned().collect();
        if missing.is_empty() || (has_alternative && !was_interrupted) {
            return Vec::new();
        }
        for name in &missing {
            // The version is not known yet.
            packages.states.insert(name.clone(), PackageState::Installed(String::new()));
        }
        let reasons = was_interrupted.then(|| "an earlier installation was interrupted".to_owned());
        vec![install(&missing).with_reasons(reasons.into_iter().collect())]
    }
}

#[cfg(test)]
mod tests;
