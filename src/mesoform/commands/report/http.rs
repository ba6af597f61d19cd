//! `GET /mesoform/status` of the services with an HTTP API.
//!
//! The requests always use TLS and the service's certificate. Ports with `mesoform_http=plain`
//! accept TLS, too. Password authentication is not possible, since the host has only the password's
//! hash.

use super::Depth;
use anyhow::Context as _;
use mesoform_api::Route as _;
use mesoform_api::routes::ShowStatus;
use mesoform_cluster::report::{AgentView, MasterStatus, Obstacle, SchedulerStatus};
use mesoform_identity::{Identity, Role};
use mesoform_settings::{
    AgentSettings, HttpSettings, MasterSettings, PkiPaths, SchedulerSettings, load,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::path::Path;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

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

pub async fn master(config: &Path) -> anyhow::Result<MasterStatus> {
    let settings: MasterSettings = load(config)?;
    get(&service_client(&settings.pki, Role::Master)?, &settings.http, ShowStatus::PATH).await
}

pub async fn scheduler(config: &Path) -> anyhow::Result<SchedulerStatus> {
    let settings: SchedulerSettings = load(config)?;
    get(&service_client(&settings.pki, Role::Scheduler)?, &settings.http, ShowStatus::PATH).await
}

pub async fn agent(config: &Path, depth: Depth) -> anyhow::Result<AgentView> {
    let settings: AgentSettings = load(config)?;
    let client = service_client(&settings.pki, Role::Agent)?;
    let status = get(&client, &settings.http, ShowStatus::PATH).await?;
    if depth == Depth::Readiness {
        return Ok(AgentView { status, ..AgentView::default() });
    }
    let state: AgentState = get(&client, &settings.http, "/state").await?;
    let lacks_engine = state.flags.docker_socket.is_none();
    Ok(AgentView { status, lacks_engine, obstacles: state.mesoform_obstacles })
}

/// An HTTP client with the certificate in `pki`. It accepts only servers with a certificate for
/// `role`, since another service of the cluster may have taken the port.
pub fn service_client(pki: &PkiPaths, role: Role) -> anyhow::Result<reqwest::Client> {
    let tls = Identity::load(pki)?.client_config_to(&[role], &[b"http/1.1"])?;
    let client = mesoform_client::builder(&tls, CONNECT_TIMEOUT);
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
