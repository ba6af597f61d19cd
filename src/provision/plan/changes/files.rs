//! Compares steps for files, folders and symlinks with the [`ExpectedState`], and updates it.

use super::{Difference, ExpectedState};
use crate::change::{CONTENT, changes_content};
use crate::{ChangeKind, Diff, FileKind, Ownership, PathState, ResourceKind, sha256_hex};
use std::path::Path;

impl ExpectedState<'_> {
    pub(super) fn apply_directory(&mut self, path: &Path, wanted: &Ownership) -> Vec<Difference> {
        let state = wanted_state(FileKind::Directory, wanted);
        self.update_path(path, ResourceKind::Directory, state).into_iter().collect()
    }

    pub(super) fn apply_file(
        &mut self,
        path: &Path,
        wanted: &Ownership,
        content: &str,
    ) -> Vec<Difference> {
        let old = self.host.paths.get(path).and_then(|state| state.text.clone());
        let existed = self.host.paths.contains_key(path);
        // A later step may extend the file: see `apply_engine_settings`.
        let text = Some(content.to_owned());
        let sha256 = Some(sha256_hex(content));
        let state = PathState { sha256, text, ..wanted_state(FileKind::File, wanted) };
        let mut found = self.update_path(path, ResourceKind::File, state);
        if let Some(difference) = &mut found
            && changes_content(difference.kind, &difference.reasons)
        {
            let old = if existed { old } else { Some(String::new()) };
            difference.diff = old.map(|old| Diff { old, new: content.to_owned() });
        }
        found.into_iter().collect()
    }

    pub(super) fn apply_credential(
        &mut self,
        path: &Path,
        wanted: &Ownership,
        sha256: &str,
    ) -> Vec<Difference> {
        let sha256 = Some(sha256.to_owned());
        let state = PathState { sha256, ..wanted_state(FileKind::File, wanted) };
        self.update_path(path, ResourceKind::Credential, state).into_iter().collect()
    }

    pub(super) fn apply_binary(&mut self, path: &Path, sha256: &str) -> Vec<Difference> {
        let sha256 = Some(sha256.to_owned());
        let state = PathState { sha256, ..wanted_state(FileKind::File, &Ownership::root(0o755)) };
        self.update_path(path, ResourceKind::Binary, state).into_iter().collect()
    }

    pub(super) fn apply_link(&mut self, path: &Path, target: &Path) -> Vec<Difference> {
        let mut state = wanted_state(FileKind::Link, &Ownership::current_user(0o777));
        state.target = Some(target.to_owned());
        self.update_path(path, ResourceKind::Link, state).into_iter().collect()
    }

    pub(super) fn apply_absent(&mut self, path: &Path) -> Vec<Difference> {
        let existed = self.host.paths.contains_key(path);
        self.remove_path(path);
        if existed {
            vec![Difference::new(ChangeKind::Remove, ResourceKind::Path, path.display())]
        } else {
            Vec::new()
        }
    }

    /// Removes a path and everything below it from the expected state.
    pub(super) fn remove_path(&mut self, path: &Path) {
        self.host.paths.retain(|entry, _| !entry.starts_with(path));
        self.host.certificates.retain(|entry, _| !entry.starts_with(path));
    }

    /// Updates the expected state of `path` and returns the difference.
    fn update_path(
        &mut self,
        path: &Path,
        resource: ResourceKind,
        wanted: PathState,
    ) -> Option<Difference> {
        let Some(found) = self.host.paths.get(path) else {
            self.host.paths.insert(path.to_owned(), wanted);
            return Some(Difference::new(ChangeKind::Create, resource, path.display()));
        };
        let reasons = differences(found, &wanted);
        if reasons.is_empty() {
            return None;
        }
        self.host.paths.insert(path.to_owned(), wanted);
        Some(Difference::new(ChangeKind::Update, resource, path.display()).with_reasons(reasons))
    }
}

fn wanted_state(kind: FileKind, ownership: &Ownership) -> PathState {
    PathState {
        kind,
        user: ownership.user.clone(),
        group: ownership.group.clone(),
        mode: ownership.mode,
        sha256: None,
        target: None,
        text: None,
    }
}

fn differences(found: &PathState, wanted: &PathState) -> Vec<String> {
    if found.kind != wanted.kind {
        return vec![format!("{} → {}", kind_name(found.kind), kind_name(wanted.kind))];
    }
    let mut reasons = Vec::new();
    if wanted.kind == FileKind::Link {
        if found.target != wanted.target {
            let target = |state: &PathState| {
                format!("{:?}", state.target.as_deref().unwrap_or(Path::new("?")))
            };
            reasons.push(format!("{} → {}", target(found), target(wanted)));
        }
        return reasons;
    }
    if wanted.sha256 != found.sha256 && wanted.kind == FileKind::File {
        reasons.push(CONTENT.to_owned());
    }
    reasons.extend(ownership_differences(found, &wanted.user, &wanted.group, wanted.mode));
    reasons
}

/// Does not compare a `user` or `group` with an empty name.
pub(super) fn ownership_differences(
    found: &PathState,
    user: &str,
    group: &str,
    mode: u32,
) -> Vec<String> {
    let mut reasons = Vec::new();
    if found.mode != mode {
        reasons.push(format!("mode {:04o} → {mode:04o}", found.mode));
    }
    if !user.is_empty() && found.user != user {
        reasons.push(format!("owner {} → {user}", found.user));
    }
    if !group.is_empty() && found.group != group {
        reasons.push(format!("group {} → {group}", found.group));
    }
    reasons
}

fn kind_name(kind: FileKind) -> &'static str {
    match kind {
        FileKind::File => "file",
        FileKind::Directory => "directory",
        FileKind::Link => "link",
        FileKind::Other => "device or socket",
    }
}
