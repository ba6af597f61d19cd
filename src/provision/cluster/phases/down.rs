//! Removes a cluster from its hosts.

use super::Confirm;
use super::{apply, connect, preflight, store, volumes, voter, voter_states, voter_stops};
use crate::hostplan::{certificate_removal, removal_plan};
use crate::membership::{Stop, check_stop};
use crate::run::{Run, RunError, RunSummary};
use crate::{RunEvent, Service};
use async_recursion::async_recursion as boxed;
use futures::future::LocalBoxFuture;
use mesoform_plan::{Change, changes};

/// The resources to remove, by host.
pub type Removals = Vec<(String, Vec<Change>)>;

/// Removes the cluster from its hosts. `confirm` receives the list of removals, and may cancel.
/// Then `move_instances` may move app instances to the hosts that stay, and returns the names of
/// the hosts that it has drained. If other hosts stay, the removed voters leave the quorum.
///
/// # Errors
/// The quorum would lose its majority, persistent volumes would be deleted without consent, `confirm` refused,
/// or a host failed. The message names the drained hosts.
#[boxed(?Send)]
pub async fn down<'a>(
    run: &'a mut Run,
    keep_data: bool,
    confirm: &dyn Confirm<Removals>,
    move_instances: LocalBoxFuture<'a, Vec<String>>,
) -> Result<RunSummary, RunError> {
    let removed = remove(run, keep_data, confirm, move_instances).await;
    removed.map_err(|error| match run.drained_hosts_message() {
        Some(message) => error.with_suffix(&format!("; {message}")),
        None => error,
    })
}

async fn remove(
    run: &mut Run,
    keep_data: bool,
    confirm: &dyn Confirm<Removals>,
    move_instances: LocalBoxFuture<'_, Vec<String>>,
) -> Result<RunSummary, RunError> {
    for index in 0..run.hosts.len() {
        let mut plan = removal_plan(&run.spec, &run.hosts[index].spec, keep_data);
        if keep_data && run.deletes_certificates {
            plan.steps.extend(certificate_removal());
        }
        run.hosts[index].plan = Some(plan);
    }
    run.phase("connect", "Connect and inspect", connect::inspect_all_planned).await?;
    preflight::refuse_other_clusters(run).await?;
    for host in run.hosts.iter_mut().filter(|h| h.failure.is_none()) {
        let Some(plan) = &host.plan else { continue };
        host.changes = changes(plan, &host.observed, host.observed_at);
    }
    let removals: Removals = run
        .hosts
        .iter()
        .filter(|host| !host.changes.is_empty())
        .map(|host| (host.spec.name.clone(), host.changes.clone()))
        .collect();
    match keep_data {
        true => volumes::report_kept(run).await?,
        false => volumes::check_deletion(run, |_| true, "--keep-data to keep it").await?,
    }
    let voters = check_leaving_voters(run).await?;
    let is_whole = run.hosts.len() == run.spec.hosts.len();
    if is_whole && !keep_data {
        store::announce_deletion(run).await?;
    }
    if !removals.is_empty() || !voters.is_empty() {
        if !confirm.ask(&removals).await {
            return Err(RunError::Refused("nothing was removed".into()));
        }
        if !is_whole && !keep_data {
            store::save(run, |_| true).await?;
        }
        run.drained =
            run.describe_interruptions_as("drain", async |_: &mut Run| move_instances.await).await;
        run.phase("open", "Open sessions", apply::open_sessions_for_removal).await?;
        run.phase("lock", "Lock the hosts", apply::lock).await?;
        run.phase("remove", "Stop and remove", async |run: &mut Run| {
            leave_quorum(run, &voters, keep_data).await?;
            apply::apply(run).await
        })
        .await?;
        apply::unlock(run).await;
        report_remaining_engines(run);
    }
    run.end()
}

/// Returns the hosts whose voters (servers of the key-value store) leave a cluster that keeps other
/// hosts. Refuses to remove voters that the majority needs.
async fn check_leaving_voters(run: &mut Run) -> Result<Vec<String>, RunError> {
    let hosts = run.hosts.iter().filter(|h| h.failure.is_none() && voter_states::may_vote(h));
    let mut hosts: Vec<String> = hosts.map(|host| host.spec.name.clone()).collect();
    if hosts.is_empty() || run.hosts.len() == run.spec.hosts.len() {
        return Ok(Vec::new());
    }
    let voters =
        voter_stops::check_before_changes(run, |voters| check_stop(voters, Stop::Remove, &hosts))
            .await?;
    // A host on which nothing is installed may still be a member.
    let is_member = |name: &str| voters.has_leader() && voters.on_host(name).is_some();
    let has_changes =
        |name: &str| run.hosts.iter().any(|h| h.spec.name == name && h.needs_changes());
    hosts.retain(|name| is_member(name) || has_changes(name));
    Ok(hosts)
}

async fn leave_quorum(run: &mut Run, hosts: &[String], keep_data: bool) -> Result<(), RunError> {
    if !voter_stops::remove_members(run, hosts).await? {
        let message = format!(
            "the quorum cannot remove {} from its members now; `mesoform status` shows how to \
             repair it",
            hosts.join(", ")
        );
        run.observer.on_event(RunEvent::Notice { message });
        return Ok(());
    }
    // With the data of a former member, a voter could not join again.
    for name in hosts.iter().filter(|_| keep_data) {
        let (deadline, unit) = (run.options.deadline, Service::Quorum.unit());
        let host = voter::reachable_host(run, name)?;
        if host.observed.units.get(&unit).is_some_and(|unit| unit.loaded) {
            host.session()?.stop(vec![unit], deadline).await?;
            voter::replace_data(run, name, voter::RESET_DATA_COMMAND).await?;
        }
    }
    Ok(())
}

/// Container engines remain on the hosts, since other programs may use them.
fn report_remaining_engines(run: &Run) {
    let with_engine = run.hosts.iter().filter(|host| host.spec.engine.is_some());
    let hosts: Vec<&str> = with_engine.map(|host| host.spec.name.as_str()).collect();
    if !hosts.is_empty() {
        let hosts = hosts.join(", ");
        let message = format!(
            "the container engine, its packages and its settings remain on {hosts}; if no \
             other program uses them, remove them with the package manager"
        );
        run.observer.on_event(RunEvent::Notice { message });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::phases::unselected_hosts::tests::{install, limited_run};

    #[tokio::test]
    async fn drained_hosts_are_named_if_the_removal_ends_early() {
        let mut run = limited_run("[masters]\nh1\n", &["h1"]);
        // The host needs no inspection. Its removal fails, since there is no connection.
        run.hosts[0].observed_at = jiff::Timestamp::now();
        install(&mut run.hosts[0], &[Service::Agent]);
        let (confirm, drain) =
            (async |_: &Removals| true, Box::pin(async { vec!["h1".to_owned()] }));
        let error = down(&mut run, false, &confirm, drain).await.unwrap_err().to_string();
        let interruption = run.interruption_message();
        for message in [&error, &interruption] {
            assert!(
                message.contains("; h1 may still be drained; `mesoform undrain h1`"),
                "{message}"
            );
        }
        assert!(interruption.contains(": no service was changed; "), "{interruption}");
    }
}
