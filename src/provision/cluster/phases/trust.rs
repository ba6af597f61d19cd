//! What runs must do because `mesoform rotate` replaces the cluster's CA, or has replaced it.

use super::host_reports;
use crate::report::View;
use crate::run::{HostRun, Run, RunError};
use crate::secrets::FORMER_KEYS;
use crate::{HostPaths, Rotation, Service};
use mesoform_identity::{Root, SECRETS_KEY};
use mesoform_plan::{Step, sha256_hex};
use mesoform_settings::StoreSettings;
use std::collections::BTreeSet;
use std::path::PathBuf;

pub(super) fn ca_file() -> PathBuf {
    HostPaths::system().pki.join("ca.crt")
}

pub(super) fn roots_of(host: &HostRun) -> Vec<Root> {
    Root::all(host.text_of(&ca_file()).unwrap_or_default())
}

/// Whether the operator has `root`, or its successor.
pub(super) fn is_known(root: &Root, ours: &[Root]) -> bool {
    ours.contains(root) || ours.iter().any(|it| it.replaces(root))
}

/// Another operator's run would take the new CA from the hosts, or bring the old one back.
pub(super) fn refuse_during_other_rotation(run: &Run) -> Result<(), RunError> {
    let ours = Root::all(run.operator_dir.certificate_pem());
    let is_newer = |root: Root| !is_known(&root, &ours) && ours.iter().any(|it| root.replaces(it));
    if run.hosts.iter().flat_map(roots_of).any(is_newer)
        || ours.len() > 1 && !Rotation::is_unfinished(&run.operator_dir.dir)
    {
        return Err(RunError::Refused(format!(
            "nothing was changed, since another operator has run `mesoform rotate`, so the keys in {} are outdated; when it has ended, `mesoform adopt` gets new ones. If that operator cannot finish it, run `mesoform adopt` and `mesoform rotate` here",
            run.operator_dir.dir.display()
        )));
    }
    let has_old_root = |host: &&HostRun| {
        roots_of(host).first().zip(ours.first()).is_some_and(|(old, new)| new.replaces(old))
    };
    match run.hosts.iter().filter(|host| host.spec.runs(Service::Master)).find(has_old_root) {
        Some(host) if !run.operator_dir.authority.has_key() => Err(RunError::Refused(format!(
            "nothing was changed, since the master {0} has missed `mesoform rotate`, and only the new ca.key can take it in; the operator who has that key runs `mesoform up`, or you leave it out with --limit '!{0}'",
            host.spec.name
        ))),
        _ => Ok(()),
    }
}

/// For the other operators, whose folders do not show it.
pub(super) fn has_other_rotation(run: &Run) -> bool {
    run.hosts.iter().any(|host| roots_of(host).len() > 1)
        && !Rotation::is_unfinished(&run.operator_dir.dir)
}

/// A host that misses a rotation is cut off from the cluster, which then replaces its tasks.
pub(super) async fn require_all_hosts(run: &Run) -> Result<(), RunError> {
    let Some(excused) = &run.rotation_without else { return Ok(()) };
    let mut missing = BTreeSet::from_iter(run.summary.unreachable.iter().cloned());
    let reports = host_reports::query_where(run, |host| host.spec.is_central()).await;
    for service in reports.values().flatten().flat_map(|report| report.services.values()) {
        if let Some(View::Master(master)) = &service.view {
            let unlisted = master
                .agents
                .iter()
                .filter(|it| it.registered && run.spec.host(&it.hostname).is_none());
            missing.extend(unlisted.map(|it| it.hostname.clone()));
        }
    }
    let missing = Vec::from_iter(&missing - excused).join(",");
    if missing.is_empty() {
        return Ok(());
    }
    Err(RunError::Unreachable(format!(
        "{missing} would not get the new keys, and would be cut off from the cluster; add each host to the inventory, and make it reachable. For hosts that are off, add --without {missing}"
    )))
}

/// Gives the schedulers the keys that a backup from before a rotation needs.
pub(super) fn add_former_keys(run: &mut Run) {
    let Some(keys) = run.operator_dir.former_secrets_keys() else { return };
    for plan in run.hosts.iter_mut().filter_map(|host| host.plan.as_mut()) {
        let former = plan.steps.iter().find_map(|step| match step {
            Step::Credential { path, ownership, name, .. } if name == SECRETS_KEY => {
                Some(Step::Credential {
                    path: path.with_file_name(StoreSettings::FORMER_KEYS_FILE),
                    ownership: ownership.clone(),
                    name: FORMER_KEYS.to_owned(),
                    sha256: sha256_hex(keys.expose()),
                })
            }
            _ => None,
        });
        plan.steps.extend(former);
    }
}
