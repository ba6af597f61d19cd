//! What a master needs for frameworks that use libmesos.

use super::HostContext;
use super::accounts::Accounts;
use crate::{HostPaths, Service};
use mesoform_identity::APP_SECRET;
use mesoform_plan::{Ownership, Step, sha256_hex};
use mesoform_settings::{FrameworkSettings, Launcher, LibmesosSettings};
use std::path::PathBuf;

/// The name of the credentials among the secrets. Like those of apps, only `up` sends them.
pub(crate) fn credentials_secret() -> String {
    format!("{APP_SECRET}.libmesos-credentials")
}

pub(super) fn credentials_file(paths: &HostPaths) -> PathBuf {
    paths.pki.join("master-libmesos")
}

pub(super) fn settings(host_context: &HostContext) -> FrameworkSettings {
    let spec = host_context.spec;
    let libmesos = match host_context.launcher {
        Launcher::Systemd => spec.options.libmesos_port.map(|port| LibmesosSettings {
            listen: Some((host_context.bind, port).into()),
            credentials: Some(credentials_file(host_context.host_paths)),
            public_address: host_context.host.outer_address().or(host_context
                .host
                .address
                .parse()
                .ok()),
        }),
        Launcher::Process => Some(LibmesosSettings {
            listen: None,
            public_address: None,
            credentials: spec.frameworks.credentials.as_ref().map(|(path, _)| path.clone()),
        }),
    };
    FrameworkSettings { libmesos, ..spec.frameworks.settings.clone() }
}

pub(super) fn steps(host_context: &HostContext, accounts: Accounts) -> Vec<Step> {
    let (paths, user) = (host_context.host_paths, accounts.user_of(Service::Master));
    match &host_context.spec.frameworks.credentials {
        _ if host_context.launcher == Launcher::Process => Vec::new(),
        Some((_, content)) => vec![Step::Credential {
            path: credentials_file(paths),
            ownership: Ownership::new(user, user, 0o600),
            name: credentials_secret(),
            sha256: sha256_hex(content.expose()),
        }],
        None => vec![Step::Absent { path: credentials_file(paths), recursive: false }],
    }
}
