//! Finds the agents that have joined with the lasting token, so that commands treat them like hosts of the inventory.
//!
//! The masters list them. The operator's folder has a copy, for repairs while the masters do not answer, and for the agents
//! that a restored quorum does not know.

use super::api::ApiClient;
use super::spec::{Scope, SpecBuilder};
use crate::cli::{InventoryOptions, OutputOptions};
use futures::StreamExt as _;
use mesoform_api::Route as _;
use mesoform_api::agents::JoinedAgent;
use mesoform_api::routes::ListJoinedAgents;
use mesoform_cluster::{ClusterSpec, HostSpec, NewHost, Rotation, RunObserver, resolve};
use mesoform_identity::Root;
use mesoform_plan::paths::{BINARY_LINK, JOIN_FILE};
use mesoform_transport::{Auth, Connection};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use tokio::time::timeout;

const FILE: &str = "joined-agents.json";
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// For the host of a lost agent, which is usually gone.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Default, PartialEq, Serialize, Deserialize)]
struct Copy {
    /// The fingerprint of the CA. An agent that `rotate` has left out must not return through an old copy.
    ca: String,
    agents: Vec<JoinedAgent>,
}

/// Like [`Scope::of`], for a command that must also reach these agents.
pub async fn scope(
    options: &InventoryOptions,
    observer: &dyn RunObserver,
) -> anyhow::Result<Scope> {
    let builder = SpecBuilder::load(&options.inventory, &options.extra_vars, observer)?;
    let builder = builder.find_machines().await?.report_missing_machines(observer);
    add(builder, options).await?.select(options, observer)
}

/// Adds the agents that are connected, and the others if their hosts still run mesoform.
pub async fn add(builder: SpecBuilder, options: &InventoryOptions) -> anyhow::Result<SpecBuilder> {
    let mut builder = builder.with_joining_placeholders();
    // The command reports the mistakes of the inventory later.
    let Ok(spec) = resolve(&builder.inventory) else { return Ok(builder) };
    let (Some(ca), copy) = (fingerprint(&spec.state_dir), read_copy(&spec.state_dir)) else {
        return Ok(builder);
    };
    if spec.options.joining.networks.is_empty() && copy.agents.is_empty() {
        return Ok(builder);
    }
    let mut agents = ask_masters(options).await.unwrap_or_default();
    for old in copy.agents.iter().filter(|_| copy.ca == ca) {
        let is_rival = |agent: &JoinedAgent| agent.host == old.host || agent.address == old.address;
        // After a restore, the masters may list the machine that this one has replaced.
        if agents.iter().all(|agent| !is_rival(agent) || agent.joined_at < old.joined_at) {
            agents.retain(|agent| !is_rival(agent));
            agents.push(JoinedAgent { is_expected: false, ..old.clone() });
        }
    }
    agents.retain(|agent| is_unlisted(agent, &builder, &spec));
    builder.joined_agents.clone_from(&agents);
    if agents.iter().any(|agent| !agent.is_expected) {
        let all = builder.select_all(options)?.spec;
        let checks = agents.iter().map(async |agent| {
            let is_there = match all.host(&agent.host).filter(|_| !agent.is_expected) {
                Some(host) => timeout(LOGIN_TIMEOUT, runs_mesoform(host)).await == Ok(Some(true)),
                None => agent.is_expected,
            };
            is_there.then(|| agent.clone())
        });
        let found: Vec<_> =
            futures::stream::iter(checks).buffered(options.forks.into()).collect().await;
        builder.joined_agents = found.into_iter().flatten().collect();
    }
    // While no agent answers, the operator's own network may be down. An unfinished rotation has the new CA already, but may
    // still expel agents.
    if (!builder.joined_agents.is_empty() || copy.ca != ca)
        && !Rotation::is_unfinished(&spec.state_dir)
    {
        write_copy(&spec.state_dir, &copy, &Copy { ca, agents: builder.joined_agents.clone() });
    }
    Ok(builder)
}

/// The agents that the last command has found.
pub fn remembered(folder: &Path) -> Vec<JoinedAgent> {
    let copy = read_copy(folder);
    if fingerprint(folder).is_some_and(|ca| ca == copy.ca) { copy.agents } else { Vec::new() }
}

pub async fn ask_masters(options: &InventoryOptions) -> Option<Vec<JoinedAgent>> {
    let client = ApiClient::new(&options.api(OutputOptions::DEFAULT)).await.ok()?;
    Some(
        timeout(LIST_TIMEOUT, client.ask(ListJoinedAgents.call().with("probe", true)))
            .await
            .ok()?
            .ok()?
            .agents,
    )
}

/// The inventory has priority.
fn is_unlisted(agent: &JoinedAgent, builder: &SpecBuilder, spec: &ClusterSpec) -> bool {
    NewHost::is_valid_name(&agent.host, &builder.inventory)
        && builder.inventory.hosts().all(|host| !host.name().eq_ignore_ascii_case(&agent.host))
        && spec.hosts.iter().all(|host| host.address.parse() != Ok(agent.address))
}

async fn runs_mesoform(host: &HostSpec) -> Option<bool> {
    let mut target = host.connection.clone().resolve().await.ok()?;
    target.record_keys(false);
    let connection = Connection::open(&target, &Auth::from_environment()).await.ok()?;
    // A machine that still has the token's file sets itself up, or fails to. That must not stop a command.
    let test = format!("test -e {BINARY_LINK} -a ! -e {JOIN_FILE}");
    Some(connection.exec(&test, b"").await.ok()?.exit.success())
}

/// The fingerprint of the cluster's CA.
pub fn fingerprint(folder: &Path) -> Option<String> {
    let roots = Root::all(&std::fs::read_to_string(folder.join("ca.crt")).ok()?);
    roots.into_iter().max_by_key(|root| root.generation).map(|root| root.fingerprint)
}

fn read_copy(folder: &Path) -> Copy {
    let json = std::fs::read(folder.join(FILE)).unwrap_or_default();
    serde_json::from_slice(&json).unwrap_or_default()
}

fn write_copy(folder: &Path, old: &Copy, new: &Copy) {
    if let Some(json) = serde_json::to_vec(new).ok().filter(|_| new != old) {
        // A pipeline may have a folder that it can only read.
        let _ = mesoform_identity::write_public(&folder.join(FILE), &json);
    }
}
