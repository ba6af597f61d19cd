//! Removes services that are still on a host, but not in the inventory. Hosts that were removed
//! from the inventory cannot be reached; the health check reports what is known about them.

use super::apply::apply_without_certificates;
use super::drain::{self, AgentHost};
use super::voter_stops;
use crate::membership::{QuorumState, Stop};
use crate::run::{HostRun, Run, RunError};
use crate::{HostPaths, RunEvent, Service, hostplan};
use mesoform_plan::{PathDetail, StateQuery};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Adds the files that show which services are installed to `query`.
pub(super) fn extend_query(host: &HostRun, query: &mut StateQuery) {
    for service in Service::ALL.into_iter().filter(|service| !host.spec.runs(*service)) {
        hostplan::installation_files(service)
            .iter()
            .for_each(|path| query.add_path(path, PathDetail::Stat));
    }
}

/// Determines the services to remove. With `--check`, also reports them. Without `--prune`, only
/// reports that they exist, unless a variable switches them off.
/// Omits voters that are Raft members of the quorum (the key-value store):
/// the module `membership` removes their services after they have left the quorum.
pub(super) fn compare(run: &mut Run, quorum: &QuorumState) {
    for host in run.hosts.iter_mut().filter(|host| host.failure.is_none()) {
        // If no voter has reported the members, assume that the host's voter is a member.
        let is_member = quorum.members.is_empty()
            || quorum.members.iter().any(|member| member.name == host.spec.name);
        let leftover = Service::ALL.into_iter().filter(|service| {
            let files = hostplan::installation_files(*service);
            let is_installed = files.iter().any(|path| host.observed.paths.contains_key(path));
            is_installed && !host.spec.runs(*service) && !(*service == Service::Quorum && is_member)
        });
        let leftover: BTreeSet<Service> = leftover.collect();
        let name = &host.spec.name;
        let is_removed =
            |service: &Service| run.prune || run.spec.options.is_switched_off(*service);
        for service in &leftover {
            run.observer.on_event(match (is_removed(service), run.options.check) {
                (true, true) => removal_event(name, *service),
                (true, false) => continue,
                (false, _) => RunEvent::Notice { message: not_removed_message(name, *service) },
            });
        }
        host.services_to_remove = leftover.into_iter().filter(is_removed).collect();
    }
}

fn removal_event(host: &str, service: Service) -> RunEvent {
    let change = match service {
        Service::Agent => "remove the agent, with its tasks and their files".to_owned(),
        _ => format!("remove the {service}, with its data"),
    };
    RunEvent::Change { host: host.to_owned(), change, diff: None }
}

fn not_removed_message(host: &str, service: Service) -> String {
    let suffix = if service == Service::Agent { ", with its tasks" } else { "" };
    format!(
        "{host}: the {service} is still installed, but not in the inventory; `mesoform up \
         --prune` removes it{suffix}"
    )
}

/// Removes the services that [`compare`] found. Called after all other services have started.
pub(super) async fn remove_all(run: &mut Run) -> Result<(), RunError> {
    super::store::save(run, |host| host.services_to_remove.contains(&Service::Scheduler)).await?;
    let agents = removed_agents(run);
    run.drained = agents.iter().map(|(name, _)| name.clone()).collect();
    move_instances_away(run, &agents).await;
    let all = run.hosts.iter().filter(|host| host.failure.is_none()).flat_map(|host| {
        host.services_to_remove.iter().map(|service| (host.spec.name.clone(), *service))
    });
    for (host, service) in all.collect::<Vec<_>>() {
        match remove_service(run, &host, service).await {
            Ok(()) => run.observer.on_event(removal_event(&host, service)),
            Err(error) => {
                let observer = Arc::clone(&run.observer);
                let failed = run.hosts.iter_mut().find(|h| h.spec.name == host);
                failed.into_iter().for_each(|host| host.fail(error.clone(), &*observer));
            }
        }
    }
    // Undrain the hosts, since they may become agents again. If this fails, `status` suggests the fix.
    if drain::allow_instances(run, &agents).await.is_ok() {
        run.drained.clear();
    }
    run.check_reachable_hosts()
}

/// The hosts whose agents are being removed. Empty if no agent remains in the cluster.
fn removed_agents(run: &Run) -> Vec<AgentHost> {
    if run.spec.hosts_with(Service::Agent).next().is_none() {
        return Vec::new();
    }
    let hosts = run.hosts.iter().filter(|host| host.failure.is_none());
    let removed = hosts.filter(|host| host.services_to_remove.contains(&Service::Agent));
    removed.map(|host| (host.spec.name.clone(), host.spec.hostname.clone())).collect()
}

/// Starts the instances on other hosts first, so that clients see no downtime. Instances that no
/// other host can run are stopped with their agent.
async fn move_instances_away(run: &Run, agents: &[AgentHost]) {
    if agents.is_empty() {
        return;
    }
    if let Err(error) = drain::move_instances(run, agents).await {
        let message = format!("some instances could not be moved to other hosts: {error}");
        run.observer.on_event(RunEvent::Notice { message });
    }
}

/// Removes the unit, data and certificates of a service from a host that stays in the inventory.
pub(super) async fn remove_service(
    run: &mut Run,
    name: &str,
    service: Service,
) -> Result<(), RunError> {
    if service == Service::Quorum {
        voter_stops::check_again(run, Stop::Erase, &[name.to_owned()]).await?;
    }
    let (id, cluster) = (format!("{}-retire-{service}", run.id), run.spec.name.clone());
    let no_connection = || RunError::Failed(format!("there is no connection to {name}"));
    let host = run.hosts.iter_mut().find(|h| h.spec.name == name).ok_or_else(no_connection)?;
    // Stop the service before listing its data folder, since a running service may still write.
    let stop = hostplan::stop_plan(&cluster, name, service);
    apply_without_certificates(host, &format!("{id}-end"), stop, &|_| ()).await?;
    let data = list_data(host, service).await?;
    let removal = hostplan::service_removal_plan(&cluster, name, service, &data);
    apply_without_certificates(host, &id, removal, &|_| ()).await?;
    for path in hostplan::retained_quorum_data(service, &data) {
        let message = format!(
            "{name}: old data of its {service}, from before a new quorum started, is in {}; \
             delete it if nobody needs it",
            path.display()
        );
        run.observer.on_event(RunEvent::Notice { message });
    }
    Ok(())
}

/// Lists the entries of a service's data folder.
async fn list_data(host: &HostRun, service: Service) -> Result<Vec<String>, RunError> {
    let folder = HostPaths::system().var.join(service.name());
    let folder = folder.display();
    let command = format!("sh -c 'test ! -d {folder} || ls -A {folder}'");
    let output = host.connection()?.exec_as_root(&command, b"").await?;
    if !matches!(output.exit, mesoform_transport::Exit::Code(0)) {
        let stderr = output.stderr.trim();
        return Err(RunError::Failed(format!("{folder} cannot be read: {stderr}")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}
