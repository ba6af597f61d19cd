pub(crate) mod packages;
mod versions;

use crate::accounts::Accounts;
use crate::rootfs::{Entry, RootFs};
use crate::{Host, Result};
use mesoform_plan::{
    FileKind, HostState, PathDetail, PathState, StateQuery, UnitState, inputs_file, paths,
};
use std::path::Path;

/// Size limit in bytes. The content of larger files is neither diffed nor sent.
const MAX_TEXT: u64 = 64 * 1024;

/// Collects the state that `query` asks for. A file that cannot be read has no hash, and so
/// counts as changed.
pub fn observe(host: &Host, query: &StateQuery) -> Result<HostState> {
    let accounts = Accounts::read(&host.tree)?;
    let mut observed = HostState::default();
    for (path, sha256) in &query.binaries {
        host.tree.cache_sha256_if_current_exe(path, sha256);
    }
    for (path, detail) in &query.paths {
        let Some(entry) = host.tree.entry(path)? else { continue };
        let state = path_state(&host.tree, &accounts, path, &entry, detail)?;
        if let (PathDetail::Certificate, Some(pem)) = (detail, &state.text) {
            observed.certificates.insert(path.clone(), pem.clone());
        }
        observed.paths.insert(path.clone(), state);
    }
    observed.users = query.users.iter().filter(|name| accounts.has_user(name)).cloned().collect();
    let units: Vec<String> = query.units.iter().cloned().collect();
    for (unit, status) in host.systemd().show(&units)? {
        let inputs_at_last_start = inputs_at_last_start(&host.tree, &unit)?;
        observed.units.insert(unit, UnitState { inputs_at_last_start, ..status.state });
    }
    observed.cluster_name = cluster_name(&host.tree)?;
    if let Some(at) = &query.versions {
        observed.versions = versions::observe(&host.tree, at)?;
    }
    if let Some(names) = &query.packages {
        observed.packages = packages::observe(host, names)?;
    }
    Ok(observed)
}

fn path_state(
    tree: &RootFs,
    accounts: &Accounts,
    path: &Path,
    entry: &Entry,
    detail: &PathDetail,
) -> Result<PathState> {
    let is_file = entry.kind == FileKind::File;
    let sha256 = if is_file && *detail != PathDetail::Stat { tree.sha256(path).ok() } else { None };
    let is_text_needed = match detail {
        PathDetail::Stat | PathDetail::Hash => false,
        PathDetail::Text { wanted } => sha256.as_ref() != Some(wanted),
        PathDetail::Certificate => true,
    };
    let text =
        if is_file && is_text_needed { tree.text(path, MAX_TEXT).ok().flatten() } else { None };
    let target = if entry.kind == FileKind::Link { tree.target(path)? } else { None };
    let (user, group) = (accounts.user_name(entry.uid), accounts.group_name(entry.gid));
    Ok(PathState { kind: entry.kind, user, group, mode: entry.mode, sha256, target, text })
}

/// The hash of the files that the unit reads, as recorded when it was last started.
fn inputs_at_last_start(tree: &RootFs, unit: &str) -> Result<Option<String>> {
    let text = tree.text(&inputs_file(unit), MAX_TEXT)?;
    Ok(text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()))
}

fn cluster_name(tree: &RootFs) -> Result<Option<String>> {
    let text = tree.text(Path::new(paths::CLUSTER_FILE), MAX_TEXT)?;
    Ok(text.and_then(|text| text.split_whitespace().next().map(str::to_owned)))
}
