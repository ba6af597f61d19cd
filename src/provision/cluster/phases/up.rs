//! Sets up a cluster, or updates it.

use super::{
    Confirm, applied, apply, batches, blocked_ports, connect, etcd, formats, master_ca, membership,
    operator_folder, overlay, preflight, remove_services, rollout, start, trust, volumes,
    voter_data, wait_healthy,
};
use crate::run::{HostRun, Run, RunError, RunSummary};
use crate::{HostPaths, Service};
use async_recursion::async_recursion as boxed;
use futures::future::LocalBoxFuture;
use mesoform_api::risks::OpenRisks;
use std::path::Path;

/// Sets up or updates the cluster. With `--check`, only reports the changes. If the run starts or
/// reconfigures a balancer or a scheduler of an existing cluster, it first awaits `before_exposing`, and at a switch
/// to WireGuard `before_encrypting`. `risks` decides whether it may go on with its risks.
///
/// # Errors
/// A phase failed. The next run makes the remaining changes.
#[boxed(?Send)]
pub async fn up<'a>(
    run: &'a mut Run,
    before_exposing: LocalBoxFuture<'a, ()>,
    before_encrypting: LocalBoxFuture<'a, ()>,
    risks: &'a dyn Confirm<OpenRisks>,
) -> Result<RunSummary, RunError> {
    run.etcd = etcd::read_files(&run.spec)?;
    run.phase("connect", "Connect and inspect", connect::inspect_all).await?;
    operator_folder::reload_if_created_by_another_run(run)?;
    run.phase("preflight", "Check requirements", preflight::check).await?;
    run.phase("plan", "Compare with the inventory", compare).await?;
    if may_expose_apps(run) {
        before_exposing.await;
    }
    if overlay::starts_encryption(run) {
        before_encrypting.await;
    }
    overlay::advise_encryption(run);
    let open = applied::risks(run);
    if !open.risks.is_empty() && !risks.ask(&open).await {
        return Err(RunError::Refused(open.to_string()));
    }
    if run.options.check {
        batches::report_all(run);
        return run.end();
    }
    operator_folder::create_folder_or_renew_certificate(run).await?;
    master_ca::use_if_root_key_is_missing(run).await?;
    let record = applied::add_to_plans(run);
    if run.hosts.iter().any(HostRun::needs_changes) {
        // "carry" is the name of the upload phase in JSON events.
        run.phase("carry", "Upload the binary", apply::open_sessions).await?;
        run.phase("lock", "Lock the hosts", apply::lock).await?;
        rollout::change_hosts(run).await?;
    }
    if run.hosts.iter().any(|host| !host.services_to_remove.is_empty()) {
        run.phase("remove", "Remove old services", remove_services::remove_all).await?;
    }
    applied::write_on_other_hosts(run, &record).await;
    let verify =
        async |run: &mut Run| blocked_ports::watch(run, wait_healthy::wait_until_healthy).await;
    run.phase("verify", "Check the cluster", verify).await?;
    apply::unlock(run).await;
    run.end()
}

fn may_expose_apps(run: &Run) -> bool {
    let file = |service: Service| HostPaths::system().etc.join(format!("{service}.yml"));
    let settings = [Service::Balancer, Service::Scheduler].map(file);
    let mut changes = run.hosts.iter().flat_map(|host| &host.changes);
    run.hosts.iter().any(|host| host.facts.cluster.is_some())
        && changes.any(|change| settings.iter().any(|it| it == Path::new(&change.subject)))
}

async fn compare(run: &mut Run) -> Result<(), RunError> {
    if let Some(lost) = voter_data::find_lost_quorum(run).await? {
        return Err(RunError::Refused(lost.to_string()));
    }
    trust::require_all_hosts(run).await?;
    applied::read(run).await;
    formats::check(run).await?;
    apply::compare(run).await?;
    membership::compare(run).await?;
    let loses_agent = |host: &HostRun| host.services_to_remove.contains(&Service::Agent);
    volumes::check_deletion(run, loses_agent, "keep these hosts as agents in the inventory")
        .await?;
    start::check_planned_voter_stops(run).await
}
