//! `GET /mesoform/status` of the services with an HTTP API.
//!
//! The requests always use TLS and the service's certificate. Ports with `mesoform_http=plain`
//! accept TLS, too. Password authentication is not possible, since the host has only the password's
//! hash.

use super::Depth;
use anyhow::Context as _;
use mesoform_cluster::report::{AgentView, MasterView, Obstacle, SchedulerView};
use mesoform_identity::{Identity, Role};
use mesoform_settings::{
    AgentSettings, HttpSettings, MasterSettings, PkiPaths, SchedulerSettings, load,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::path::Path;

const STATUS: &str = "/mesoform/status";

/// The parts of an agent's `/state` that say which tasks it cannot start.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AgentState {
    mesoform_obstacles: Vec<Obstacle>,
    flags: AgentFlags,
}

#[derive(Default, Deserialize)]
struct AgentFlags {
    /// Set while the agent has a container engine.
    docker_socket: Option<String>,
}

pub async fn master(config: &Path) -> anyhow::Result<MasterView> {
    let settings: MasterSettings = load(config)?;
    get(&service_client(&settings.pki, Role::Master)?, &settings.http, STATUS).await
}

pub async fn scheduler(config: &Path) -> anyhow::Result<SchedulerView> {
    let settings: SchedulerSettings = load(config)?;
    get(&service_client(&settings.pki, Role::Scheduler)?, &settings.http, STATUS).await
}

pub async fn agent(config: &Path, depth: Depth) -> anyhow::Result<AgentView> {
    let settings: AgentSettings = load(config)?;
    let client = service_client(&settings.pki, Role::Agent)?;
    let view: AgentView = get(&client, &settings.http, STATUS).await?;
    if depth == Depth::Readiness {
        return Ok(view);
    }
    let state: AgentState = get(&client, &settings.http, "/state").await?;
    let lacks_engine = state.flags.docker_socket.is_none();
    Ok(AgentView { lacks_engine, obstacles: state.mesoform_obstacles, ..view })
}

/// An HTTP client with the certificate in `pki`. It accepts only servers with a certificate for
/// `role`, since another service of the cluster may have taken the port.
pub fn service_client(pki: &PkiPaths, role: Role) -> anyhow::Result<reqwest::Client> {
    let tls = Identity::load(pki)?.client_config_to(&[role], &[b"http/1.1"])?;
    let client = reqwest::Client::builder().tls_backend_preconfigured((*tls).clone()).no_proxy();
    client.build().context("cannot create the HTTP client")
}

async fn get<T: DeserializeOwned>(
    client: &reqwest::Client,
    http: &HttpSettings,
    path: &str,
) -> anyhow::Result<T> {
    let url = format!("https://{}{path}", http.advertise);
    parse(client.get(&url).send().await?).await
}

/// Parses the JSON in a successful response.
pub async fn parse<T: DeserializeOwned>(response: reqwest::Response) -> anyhow::Result<T> {
    let body = response.error_for_status()?.bytes().await?;
    serde_json::from_slice(&body).context("the response is invalid")
}
