//! Asks the leaders which agents are alive, and which have volumes.

use super::members::AgentFacts;
use futures::future::join_all;
use jiff::Timestamp;
use mesoform_api::Route as _;
use mesoform_api::agents::{AgentList, AgentRow, AgentState};
use mesoform_api::routes::{ListAgents, ListReservations, ListVolumes, ShowStatus};
use mesoform_api::status::MasterStatus;
use mesoform_api::volumes::{Reservations, VolumeList, VolumeState};
use mesoform_gateway::{ApiError, Gateway};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
const PAGE_SIZE: usize = 1000;
/// The label with which the scheduler marks its volumes.
const APP_LABEL: &str = "marathon_app_id";

pub async fn collect(gateway: &Gateway) -> Result<AgentFacts, ApiError> {
    let (agents, with_volumes) = tokio::try_join!(agents(gateway), hosts_with_volumes(gateway))?;
    let with_volumes = with_volumes.iter().map(|host| host.to_ascii_lowercase()).collect();
    let mut facts = AgentFacts { with_volumes, ..AgentFacts::default() };
    let drained = gateway.drained_hosts().await.unwrap_or_default();
    for agent in agents {
        let host = agent.host.to_ascii_lowercase();
        if agent.state == AgentState::Active && !drained.contains(&agent.host) {
            facts.connected.insert(host.clone(), agent.address);
        }
        if agent.state != AgentState::Unreachable {
            facts.alive.insert(host);
        } else if let Some(since) = agent.unreachable_since {
            facts
                .lost_at
                .extend(Timestamp::from_millisecond((since * 1000.0) as i64).map(|at| (host, at)));
        }
    }
    Ok(facts)
}

/// Takes those of `hosts` from `facts.connected` whose port does not answer. A deleted machine closes no connection, so its
/// agent seems connected for some seconds.
pub async fn probe(facts: &mut AgentFacts, hosts: Vec<String>) {
    let probes = hosts.into_iter().filter_map(|host| {
        let address = facts.connected.get(&host)?.clone()?;
        Some(async move {
            let connection = timeout(PROBE_TIMEOUT, TcpStream::connect(address)).await;
            (!matches!(connection, Ok(Ok(_)))).then_some(host)
        })
    });
    let probes = Vec::from_iter(probes);
    for host in join_all(probes).await.into_iter().flatten() {
        facts.connected.remove(&host);
    }
}

async fn agents(gateway: &Gateway) -> Result<Vec<AgentRow>, ApiError> {
    let mut all = Vec::new();
    loop {
        let (path, offset) = (ListAgents::PATH, all.len());
        let target = format!("{path}?without_drained=true&limit={PAGE_SIZE}&offset={offset}");
        all.extend(gateway.ask_master::<AgentList>(&target).await?.page.items);
        if all.len() < offset + PAGE_SIZE {
            return Ok(all);
        }
    }
}

/// The scheduler has records of its own volumes. Those of other frameworks are only known to the master that has seen
/// their agent, so after an election each lost agent may have some.
async fn hosts_with_volumes(gateway: &Gateway) -> Result<Vec<String>, ApiError> {
    let VolumeList { volumes } = gateway.ask_scheduler(ListVolumes::PATH).await?;
    let kept = volumes
        .into_iter()
        .filter(|it| !matches!(it.state, VolumeState::Missing | VolumeState::Deleting));
    let mut hosts = Vec::from_iter(kept.map(|volume| volume.host));

    let Reservations(reservations) = gateway.ask_master(ListReservations::PATH).await?;
    for agent in reservations.agents {
        if agent.reserved.volumes().any(|volume| volume.label(APP_LABEL).is_none()) {
            hosts.push(agent.hostname);
        }
    }
    if !reservations.unknown_hosts.is_empty()
        && gateway.ask_master::<MasterStatus>(ShowStatus::PATH).await?.frameworks.len() > 1
    {
        hosts.extend(reservations.unknown_hosts);
    }
    Ok(hosts)
}
