//! Folders, the binary and its symlinks, certificates and credentials.

use super::accounts::Accounts;
use super::{BinaryRef, HostContext, PlanBuilder, renewal};
use crate::{HostPaths, HostSpec, Service};
use mesoform_identity::{CREDENTIALS, RENEW_BEFORE};
use mesoform_plan::{Ownership, Step, paths, wants_link};
use mesoform_settings::SchedulerSettings;
use sha2::{Digest, Sha256};
use std::path::Path;

fn directory(path: &Path, user: &str, mode: u32) -> Step {
    Step::Directory { path: path.to_owned(), ownership: Ownership::new(user, user, mode) }
}

pub(super) fn directories(host: &HostSpec, paths: &HostPaths, accounts: Accounts) -> Vec<Step> {
    let root = accounts.root();
    let mut steps = Vec::new();
    // The services of a cluster on this machine run the current executable, not an installed
    // version.
    if accounts != Accounts::CurrentUser {
        let folders = [paths.opt.clone(), paths.opt.join("versions"), paths.bin.clone()];
        steps.extend(folders.iter().map(|folder| directory(folder, root, 0o755)));
    }
    steps.extend([
        directory(&paths.etc, root, 0o755),
        directory(&paths.pki, root, 0o755),
        directory(&paths.var, root, 0o755),
    ]);
    for service in &host.services {
        // Tasks run as other users and must reach their sandboxes. The other folders are private.
        let mode = if *service == Service::Agent { 0o711 } else { 0o700 };
        steps.push(directory(&paths.var.join(service.name()), accounts.user_of(*service), mode));
    }
    steps
}

/// Folder in which a restore stages its data. The leftovers of an aborted restore can be deleted,
/// since the next restore stages its data again. The name is defined in the crate `quorum`.
const STAGED_RESTORE_DIR: &str = ".staged";

pub(super) fn remove_staged_restore(host: &HostSpec, paths: &HostPaths) -> Option<Step> {
    let path = paths.var.join(Service::Quorum.name()).join(STAGED_RESTORE_DIR);
    host.runs(Service::Quorum).then_some(Step::Absent { path, recursive: true })
}

pub(super) fn binary(host: &HostSpec, paths: &HostPaths, binary: &BinaryRef) -> Vec<Step> {
    let installed = paths.binary(&binary.sha256);
    let mut steps = vec![Step::Binary {
        path: installed.clone(),
        sha256: binary.sha256.clone(),
        size: binary.size,
    }];
    steps.push(Step::Link { path: paths.bin.join("mesoform"), target: installed.clone() });
    for service in &host.services {
        steps.push(Step::Link { path: service_link(paths, *service), target: installed.clone() });
    }
    steps
}

/// Removes the units that the user data from `mesoform render` installs for the first boot: they
/// download the binary and join the cluster. `up` does both itself. If the units stayed, the
/// services would wait for them.
pub(super) fn remove_first_boot_units() -> Vec<Step> {
    let absent = |path| Step::Absent { path, recursive: false };
    let units = [paths::JOIN_UNIT, paths::FETCH_UNIT];
    let mut steps: Vec<Step> = Vec::new();
    for unit in units {
        steps.push(Step::UnitAbsent { name: unit.to_owned() });
        steps.push(absent(wants_link(unit)));
    }
    steps.extend([paths::JOIN_FILE, paths::JOIN_KEYS_FILE].map(|path| absent(path.into())));
    steps
}

/// Each service has its own symlink to a version, so that services upgrade one by one.
pub(super) fn service_link(paths: &HostPaths, service: Service) -> std::path::PathBuf {
    paths.bin.join(format!("mesoform-{service}"))
}

/// The name and the CA of the cluster, and the certificates and credentials of the host's services.
pub(super) fn identity(
    builder: &PlanBuilder,
    host_context: &HostContext,
    accounts: Accounts,
) -> Vec<Step> {
    let (dns, ips) = host_context.host.subject_names();
    let mut steps = vec![
        Step::File {
            path: host_context.host_paths.etc.join("cluster"),
            ownership: accounts.root_ownership(0o644),
            content: format!("{} {}\n", host_context.spec.name, builder.ca_fingerprint),
        },
        Step::File {
            path: host_context.host_paths.pki.join("ca.crt"),
            ownership: accounts.root_ownership(0o644),
            content: builder.ca_pem.to_owned(),
        },
    ];
    for service in &host_context.host.services {
        steps.push(Step::Certificate {
            dir: host_context.host_paths.pki.clone(),
            role: service.role().to_string(),
            owner: accounts.user_of(*service).into(),
            // The master compares this name with the name that the agent reports.
            host: host_context.host.hostname.clone(),
            dns: [dns.clone(), service.role().names_in_dns(&host_context.host.hostname)].concat(),
            ips: ips.clone(),
            ca_fingerprint: builder.ca_fingerprint.to_owned(),
            renew_before_s: RENEW_BEFORE.as_secs(),
        });
    }
    steps.extend(renewal::issuer(builder, host_context, accounts));
    if let Some(key) =
        builder.secrets_key.as_ref().filter(|_| host_context.host.runs(Service::Scheduler))
    {
        steps.push(Step::Credential {
            path: host_context.host_paths.secrets_key(),
            ownership: Ownership::new(
                accounts.user_of(Service::Scheduler),
                accounts.user_of(Service::Scheduler),
                0o600,
            ),
            name: mesoform_identity::SECRETS_KEY.into(),
            sha256: hex::encode(Sha256::digest(key.expose())),
        });
    }
    if let Some(is_on) =
        host_context.spec.options.safeguards.filter(|_| host_context.host.runs(Service::Scheduler))
    {
        steps.push(Step::File {
            path: host_context.host_paths.etc.join(SchedulerSettings::SAFEGUARDS_FILE),
            ownership: accounts.root_ownership(0o644),
            content: if is_on { "yes\n" } else { "no\n" }.to_owned(),
        });
    }
    let inventory = &host_context.spec.shared.source;
    let has_inventory =
        host_context.launcher == mesoform_settings::Launcher::Systemd && !inventory.is_empty();
    if has_inventory && host_context.host.runs(Service::Scheduler) {
        steps.push(Step::File {
            path: host_context.host_paths.etc.join(SchedulerSettings::INVENTORY_FILE),
            ownership: accounts.root_ownership(0o644),
            content: format!("{inventory}\n"),
        });
    }
    if let Some(credentials) = builder.credentials {
        let sha256 = hex::encode(Sha256::digest(credentials));
        for service in host_context.host.services.iter().filter(|service| service.has_api()) {
            steps.push(Step::Credential {
                path: host_context.host_paths.credentials(*service),
                ownership: Ownership::new(accounts.root(), accounts.user_of(*service), 0o640),
                name: CREDENTIALS.into(),
                sha256: sha256.clone(),
            });
        }
    }
    steps
}
