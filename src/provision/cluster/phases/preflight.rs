//! Refuses hosts that are not ready for the run.

use super::{etcd, overlay, trust};
use crate::HostPaths;
use crate::preflight::{self, ExpectedHost, PreflightProblem};
use crate::run::{HostRun, Run, RunError};
use mesoform_identity::Root;

/// Checks all hosts before any is changed, and reports all problems together.
pub(super) async fn check(run: &mut Run) -> Result<(), RunError> {
    trust::refuse_during_other_rotation(run)?;
    let problems = find_problems(run, true).await;
    refuse(run, problems)
}

/// The problems of each host of the run, in their order. `tries_port`: see [`overlay::check`].
pub(super) async fn find_problems(run: &Run, tries_port: bool) -> Vec<Vec<PreflightProblem>> {
    let overlay_problems = overlay::check(run, tries_port).await;
    check_each(run, |host, expected| {
        let mut problems = preflight::check(&host.spec, &host.facts, &host.observed, expected);
        // For a host of another cluster, other problems do not matter.
        if preflight::check_cluster(&host.facts, expected).is_none() {
            problems.extend(etcd::check_quorum_kind(&run.spec, host));
            problems.extend(
                overlay_problems
                    .get(&host.spec.name)
                    .into_iter()
                    .flatten()
                    .cloned()
                    .map(PreflightProblem::Overlay),
            );
        }
        problems
    })
}

/// Refuses hosts of another cluster.
pub(super) async fn refuse_other_clusters(run: &mut Run) -> Result<(), RunError> {
    let problems = check_each(run, |host, expected| {
        preflight::check_cluster(&host.facts, expected).into_iter().collect()
    });
    refuse(run, problems)
}

/// Skips the hosts that have failed.
fn check_each(
    run: &Run,
    check: impl Fn(&HostRun, &ExpectedHost) -> Vec<PreflightProblem>,
) -> Vec<Vec<PreflightProblem>> {
    let fingerprint = run.operator_dir.fingerprint();
    let ports = run.spec.options.ports_of_services();
    let ours = Root::all(run.operator_dir.certificate_pem());
    let check_host = |host: &HostRun| {
        // A host may have missed a rotation, or a part of it.
        let found = host.facts.cluster.as_ref().map(|it| &it.fingerprint);
        let is_known = |found: &&String| {
            trust::roots_of(host)
                .iter()
                .chain(&ours)
                .any(|it| it.fingerprint == **found && trust::is_known(it, &ours))
        };
        let expected = ExpectedHost {
            cluster: &run.spec.name,
            ca_fingerprint: found.filter(is_known).unwrap_or(&fingerprint),
            state_dir: &run.operator_dir.dir,
            ports: &ports,
            task_user: &run.spec.options.task_user,
            upload_size: upload_size(host),
            now_ms: host.observed_at.as_millisecond(),
        };
        if host.failure.is_none() { check(host, &expected) } else { Vec::new() }
    };
    run.hosts.iter().map(check_host).collect()
}

/// Records the problems of each host as its failure.
fn refuse(run: &mut Run, problems: Vec<Vec<PreflightProblem>>) -> Result<(), RunError> {
    for (host, problems) in run.hosts.iter_mut().zip(problems) {
        for problem in problems {
            host.fail(RunError::Refused(problem.to_string()), &*run.observer);
        }
    }
    run.check_reachable_hosts()
}

/// Size of the binary, if it has to be uploaded.
fn upload_size(host: &HostRun) -> u64 {
    let Some(artifact) = &host.artifact else { return 0 };
    let path = HostPaths::system().binary(artifact.binary.sha256());
    if host.observed.paths.contains_key(&path) { 0 } else { artifact.binary.size() }
}
