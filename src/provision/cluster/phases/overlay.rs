//! Asks the hosts whether the range and the port of the overlay network are free.

use crate::Service;
use crate::preflight::{PreflightProblem, overlay};
use crate::run::{HostRun, Run};
use futures::future::join_all;
use mesoform_subnets::OverlayRange;
use std::collections::BTreeMap;

/// The problems by host name. A lost connection is left to the next phase, and the service repeats the checks.
pub(super) async fn check(run: &Run) -> BTreeMap<String, Vec<PreflightProblem>> {
    let options = &run.spec.options.overlay;
    let Ok(range) = OverlayRange::try_from(options.range) else { return BTreeMap::new() };
    let hosts = run.hosts.iter().filter(|h| h.failure.is_none() && h.spec.runs(Service::Overlay));
    let checks: Vec<_> = hosts.map(|host| check_host(host, range, options.port)).collect();
    join_all(checks).await.into_iter().flatten().collect()
}

async fn check_host(
    host: &HostRun,
    range: OverlayRange,
    port: u16,
) -> Option<(String, Vec<PreflightProblem>)> {
    let output =
        host.connection().ok()?.exec_as_root("sh", overlay::SCRIPT.as_bytes()).await.ok()?;
    let problems = overlay::check(&String::from_utf8_lossy(&output.stdout), range, port);
    Some((host.spec.name.clone(), problems.into_iter().map(PreflightProblem::Overlay).collect()))
}
