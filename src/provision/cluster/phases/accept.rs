//! Lets agents accept the masters of a new quorum (a key-value store with a new Raft cluster id),
//! after confirmation by the operator.

use super::Confirm;
use super::{apply, connect, host_reports, preflight, units, wait_healthy};
use crate::hostplan::trusted_quorum_plan;
use crate::report::{FencedEntry, MasterStatus, View};
use crate::run::{HostRun, Run, RunError, RunSummary, event_reporter};
use crate::{ClusterSpec, Reports, RunObserver, Service};
use async_recursion::async_recursion as boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The quorum to accept, and the agents that refuse it.
#[derive(Debug, Clone)]
pub struct QuorumAcceptance {
    /// Id of the quorum that the leading master uses.
    pub quorum: String,
    /// Revision of this quorum at which the master was elected.
    pub revision: i64,
    /// Host of the leading master.
    pub master: String,
    /// The agents that refuse the master, with the quorums that they have accepted so far, by host.
    pub agents: BTreeMap<String, FencedEntry>,
}

/// Lets agents that refuse the leading master accept its quorum. `confirm` receives the list of
/// agents, and may refuse. Tasks continue to run.
///
/// # Errors
/// There is no leading master, `confirm` refused, a host failed, or the agents do not register.
#[boxed(?Send)]
pub async fn accept_quorum(
    run: &mut Run,
    confirm: &dyn Confirm<QuorumAcceptance>,
) -> Result<RunSummary, RunError> {
    run.phase("connect", "Connect and inspect", connect::inspect_all_for_restart).await?;
    preflight::refuse_other_clusters(run).await?;
    let reports = host_reports::query_all(run).await;
    let acceptance = find_refusing_agents(run, &reports)?;
    if acceptance.agents.is_empty() {
        run.check_hosts()?;
        return Ok(run.summary.clone());
    }
    if !confirm.ask(&acceptance).await {
        return Err(RunError::Refused("nothing was changed".into()));
    }
    let acceptance = Arc::new(acceptance);
    run.phase("lock", "Lock the hosts", async |run: &mut Run| {
        open_and_lock(run, &acceptance).await
    })
    .await?;
    run.phase("accept", "Update the agents", async |run: &mut Run| accept(run, &acceptance).await)
        .await?;
    run.phase("verify", "Check the cluster", wait_healthy::wait_until_healthy).await?;
    apply::unlock(run).await;
    run.check_hosts()?;
    Ok(run.summary.clone())
}

/// Finds the agents that refuse the leading master, using that master's report.
fn find_refusing_agents(run: &Run, reports: &Reports) -> Result<QuorumAcceptance, RunError> {
    let (master, view) = leading_master(reports).ok_or_else(|| {
        RunError::Refused(
            "there is no leading master among the hosts that answered, so there is no quorum to \
             accept; see `mesoform status`"
                .into(),
        )
    })?;
    let quorum = view.quorum.clone().filter(|quorum| is_quorum_id(quorum)).ok_or_else(|| {
        RunError::Refused(
            "the leading master does not name its quorum; run `mesoform up` first".into(),
        )
    })?;
    let refusing_agent = |host: &HostRun| {
        let fenced = view.fenced.iter().find(|f| f.hostname == host.spec.hostname)?;
        Some((host.spec.name.clone(), fenced.clone()))
    };
    let hosts = run.hosts.iter().filter(|host| host.failure.is_none());
    let hosts = hosts.filter(|host| host.spec.runs(Service::Agent));
    let agents = hosts.filter_map(refusing_agent).collect();
    let revision = view.revision.unwrap_or_default();
    Ok(QuorumAcceptance { quorum, revision, master: master.to_owned(), agents })
}

fn leading_master(reports: &Reports) -> Option<(&str, &MasterStatus)> {
    reports.iter().find_map(|(host, report)| {
        match report.as_ref().ok()?.services.get(&Service::Master)?.view.as_ref()? {
            View::Master(view) if view.leading => Some((host.as_str(), view)),
            _ => None,
        }
    })
}

/// Whether `text` is a 64-bit number in hex. A quorum id needs validation, since it comes from one
/// host and is written to others.
fn is_quorum_id(text: &str) -> bool {
    (1..=16).contains(&text.len()) && text.chars().all(|c| c.is_ascii_hexdigit())
}

async fn open_and_lock(run: &mut Run, acceptance: &Arc<QuorumAcceptance>) -> Result<(), RunError> {
    let observer = Arc::clone(&run.observer);
    run.for_each_host(move |host| {
        let (observer, acceptance) = (Arc::clone(&observer), Arc::clone(acceptance));
        Box::pin(async move {
            if !acceptance.agents.contains_key(&host.spec.name) {
                return Ok(());
            }
            apply::open_session(host, observer).await
        })
    })
    .await;
    run.check_reachable_hosts()?;
    apply::lock(run).await
}

async fn accept(run: &mut Run, acceptance: &QuorumAcceptance) -> Result<(), RunError> {
    run.summary.changed += acceptance.agents.len();
    write_trusted_quorum(run, &acceptance.quorum, acceptance.agents.keys().cloned().collect()).await
}

/// Lets the agents on `hosts` accept `quorum`: writes a file that the agents read when they start,
/// and restarts the running agents. Tasks continue to run.
pub(super) async fn write_trusted_quorum(
    run: &mut Run,
    quorum: &str,
    hosts: BTreeSet<String>,
) -> Result<(), RunError> {
    let (observer, deadline) = (Arc::clone(&run.observer), run.options.deadline);
    let file = Arc::new(AcceptanceFile {
        spec: run.spec.clone(),
        run_id: format!("{}-accept", run.id),
        quorum: quorum.to_owned(),
        hosts,
    });
    run.for_each_host(move |host| {
        let (observer, file) = (Arc::clone(&observer), Arc::clone(&file));
        Box::pin(async move {
            if !file.hosts.contains(&host.spec.name) {
                return Ok(());
            }
            file.write_to(host, &observer).await?;
            if !units::was_active(host, Service::Agent) {
                return Ok(());
            }
            let units = units::of_services(host, &[Service::Agent]);
            units::restart(host, units, deadline, &observer).await
        })
    })
    .await;
    run.check_reachable_hosts()
}

/// The file that lets the agents on `hosts` accept `quorum`.
struct AcceptanceFile {
    spec: ClusterSpec,
    run_id: String,
    quorum: String,
    hosts: BTreeSet<String>,
}

impl AcceptanceFile {
    async fn write_to(
        &self,
        host: &mut HostRun,
        observer: &Arc<dyn RunObserver>,
    ) -> Result<(), RunError> {
        let plan = trusted_quorum_plan(&self.spec, &host.spec, &self.quorum);
        let plan = plan.map_err(|e| RunError::Failed(e.to_string()))?;
        let on_event = event_reporter(&host.spec.name, observer, BTreeMap::new());
        apply::apply_without_certificates(host, &self.run_id, plan, &on_event).await
    }
}
