//! `GET /mesoform/status` of the services with an HTTP API.
//!
//! The requests always use TLS and the service's certificate. Ports with `mesoform_http=plain`
//! accept TLS, too. Password authentication is not possible, since the host has only the password's
//! hash.

use anyhow::Context as _;
use mesoform_cluster::report::{AgentView, MasterView, SchedulerView};
use mesoform_identity::{Identity, Role};
use mesoform_settings::{
    AgentSettings, HttpSettings, MasterSettings, PkiPaths, SchedulerSettings, load,
};
use serde::de::DeserializeOwned;
use std::path::Path;

pub async fn master(config: &Path) -> anyhow::Result<MasterView> {
    let settings: MasterSettings = load(config)?;
    get(&settings.http, &settings.pki, Role::Master).await
}

pub async fn scheduler(config: &Path) -> anyhow::Result<SchedulerView> {
    let settings: SchedulerSettings = load(config)?;
    get(&settings.http, &settings.pki, Role::Scheduler).await
}

pub async fn agent(config: &Path) -> anyhow::Result<AgentView> {
    let settings: AgentSettings = load(config)?;
    get(&settings.http, &settings.pki, Role::Agent).await
}

/// An HTTP client with the certificate in `pki`. It accepts only servers with a certificate for
/// `role`, since another service of the cluster may have taken the port.
pub fn service_client(pki: &PkiPaths, role: Role) -> anyhow::Result<reqwest::Client> {
    let tls = Identity::load(pki)?.client_config_to(&[role], &[b"http/1.1"])?;
    let client = reqwest::Client::builder().tls_backend_preconfigured((*tls).clone()).no_proxy();
    client.build().context("cannot create the HTTP client")
}

async fn get<T: DeserializeOwned>(
    http: &HttpSettings,
    pki: &PkiPaths,
    role: Role,
) -> anyhow::Result<T> {
    let client = service_client(pki, role)?;
    let url = format!("https://{}/mesoform/status", http.advertise);
    parse(client.get(&url).send().await?).await
}

/// Parses the JSON in a successful response.
pub async fn parse<T: DeserializeOwned>(response: reqwest::Response) -> anyhow::Result<T> {
    let body = response.error_for_status()?.bytes().await?;
    serde_json::from_slice(&body).context("the response is invalid")
}
