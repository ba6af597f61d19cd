//! Secrets that apps refer to: files that only the scheduler can read.

use super::HostContext;
use super::accounts::Accounts;
use crate::Service;
use mesoform_identity::APP_SECRET;
use mesoform_plan::{Ownership, Step, sha256_hex};
use std::collections::BTreeSet;
use std::path::Path;

/// The folder exists even if the variable `mesoform_secrets` is not set, so that files can be
/// added in other ways.
pub(super) fn steps(host_context: &HostContext, accounts: Accounts) -> Vec<Step> {
    if !host_context.host.runs(Service::Scheduler) {
        return Vec::new();
    }
    let user = accounts.user_of(Service::Scheduler);
    let root = host_context.host_paths.etc.join("secrets");
    let files = || host_context.spec.secrets.iter().flat_map(|folder| &folder.files);
    let mut folders: BTreeSet<&Path> = [Path::new("")].into();
    for (name, _) in files() {
        folders.extend(Path::new(name).ancestors().skip(1));
    }
    let folder = |relative_path: &Path| Step::Directory {
        // `join` would append a slash to `root`.
        path: if relative_path == Path::new("") { root.clone() } else { root.join(relative_path) },
        ownership: Ownership::new(user, user, 0o700),
    };
    let file = |(name, secret): (&String, &mesoform_identity::Secret)| Step::Credential {
        path: root.join(name),
        ownership: Ownership::new(user, user, 0o600),
        name: format!("{APP_SECRET}{name}"),
        sha256: sha256_hex(secret.expose()),
    };
    folders.into_iter().map(folder).chain(files().map(file)).collect()
}
