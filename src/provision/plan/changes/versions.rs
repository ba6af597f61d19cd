//! Compares steps for old versions of the binary with the [`ExpectedState`], and updates it.

use super::{Difference, ExpectedState};
use crate::{ChangeKind, FileKind, ResourceKind};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;

impl ExpectedState<'_> {
    /// Removes old versions. Keeps the symlinked versions, the `unused_to_keep` newest of the rest,
    /// and any version that is running. A running version still counts towards `unused_to_keep`, so
    /// that the choice of the newest versions does not depend on which processes run.
    pub(super) fn apply_versions(&mut self, dir: &Path, unused_to_keep: usize) -> Vec<Difference> {
        let linked = self.linked_versions(dir);
        let versions = &self.host.versions;
        let mut others: Vec<(&String, &i64)> =
            versions.installed.iter().filter(|(name, _)| !linked.contains(*name)).collect();
        others.sort_by_key(|(name, installed_at)| (Reverse(**installed_at), Reverse(*name)));
        let excess = others.into_iter().skip(unused_to_keep).map(|(name, _)| name);
        let unused: Vec<String> =
            excess.filter(|name| !versions.running.contains(*name)).cloned().collect();
        let remove = |name: &String| {
            self.host.versions.installed.remove(name);
            let path = dir.join(name);
            self.remove_path(&path);
            Difference::new(ChangeKind::Remove, ResourceKind::Path, path.display())
        };
        unused.iter().map(remove).collect()
    }

    /// The versions that symlinks point to after the steps so far.
    fn linked_versions(&self, dir: &Path) -> BTreeSet<String> {
        let planned = self.host.paths.values().filter(|state| state.kind == FileKind::Link);
        let planned = planned.filter_map(|state| state.target.as_ref());
        let links = self.host.versions.links.iter();
        let unplanned = links.filter(|(link, _)| !self.host.paths.contains_key(*link));
        let others = unplanned.map(|(_, target)| target);
        planned.chain(others).filter_map(|target| version(dir, target)).collect()
    }
}

/// Name of the version that `path` belongs to.
fn version(dir: &Path, path: &Path) -> Option<String> {
    let name = path.strip_prefix(dir).ok()?.components().next()?;
    name.as_os_str().to_str().map(str::to_owned)
}
