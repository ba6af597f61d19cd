//! The scheduler's registration as a framework.

use crate::SchedulerError;
use crate::api::Candidate;
use crate::mesos::DescribeFramework;
use crate::model::ROLE;
use mesoform_identity::{Identity, Role};
use mesoform_mesos::agent_protocol::QuorumId;
use mesoform_mesos::{ClientOptions, FrameworkId, FrameworkInfo, SchedulerClient, capability};
use mesoform_settings::SchedulerSettings;

/// The framework's name, the same as Marathon's.
const NAME: &str = "marathon";
/// Empty: tasks of apps without a user run as the user in the agent's settings (`task_user`).
const USER: &str = "";

/// The client for the masters' API. Only masters that lead with `quorum` accept its calls.
pub fn client(
    settings: &SchedulerSettings,
    identity: &Identity,
    quorum: QuorumId,
) -> Result<SchedulerClient, SchedulerError> {
    // The client always uses the masters' internal port. The public port may use plain HTTP and
    // passwords for old clients.
    let tls = Some(identity.client_config_to(&[Role::Master], &[b"http/1.1"])?);
    let options = ClientOptions { masters: settings.masters.clone(), tls, quorum: Some(quorum) };
    Ok(SchedulerClient::new(options)?)
}

/// Returns the function that describes the framework to a master.
pub fn description(settings: &SchedulerSettings, own_candidate: &Candidate) -> DescribeFramework {
    let scheme = own_candidate.scheme.as_deref().unwrap_or("http");
    let base = FrameworkInfo {
        failover_timeout: Some(settings.failover_timeout_ms as f64 / 1000.0),
        checkpoint: Some(true),
        role: Some(ROLE.to_owned()),
        hostname: Some(settings.hostname.clone()),
        webui_url: Some(format!("{scheme}://{}", own_candidate.http)),
        ..FrameworkInfo::new(NAME, USER)
    };
    let base = base
        .with_capability(capability::PARTITION_AWARE)
        .with_capability(capability::OBSTACLE_AWARE)
        .with_capability(capability::TASK_KILLING_STATE);
    Box::new(move |id: Option<FrameworkId>| FrameworkInfo { id, ..base.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::post;
    use axum::{Extension, Router};
    use mesoform_http::{Caller, HttpServer};
    use mesoform_identity::Authority;
    use mesoform_mesos::ClientError;
    use mesoform_mesos::client::{QUORUM, SCHEDULER_PATH};
    use mesoform_settings::{FORMAT, HttpSettings, PkiPaths, QuorumClientSettings, Scheme};
    use std::net::Ipv4Addr;
    use tokio_util::sync::CancellationToken;

    /// The settings of a cluster whose HTTP APIs use plain HTTP and passwords.
    fn settings(master: String, pki: PkiPaths) -> SchedulerSettings {
        SchedulerSettings {
            format: FORMAT,
            cluster: "demo".into(),
            hostname: "h1".into(),
            http: HttpSettings {
                listen: (Ipv4Addr::LOCALHOST, 0).into(),
                advertise: "127.0.0.1:8080".into(),
                scheme: Scheme::Http,
                credentials: Some("/etc/mesoform/credentials".into()),
            },
            masters: vec![master],
            quorum: QuorumClientSettings::for_cluster_quorum(Vec::new()),
            pki,
            failover_timeout_ms: 1000,
            store: None,
            leadership_ttl_ms: 1000,
            secrets: SchedulerSettings::SECRETS.into(),
            discovery: Default::default(),
        }
    }

    #[tokio::test]
    async fn masters_get_the_certificate_and_the_quorum_even_if_the_api_uses_http() {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("demo").unwrap();
        let pki = |role| mesoform_checks::issue(&authority, dir.path(), role, "h1");
        let master = Identity::load(&pki(Role::Master)).unwrap();
        let any_port = (Ipv4Addr::LOCALHOST, 0).into();
        let server = HttpServer::mutual_tls(any_port, &master, &[Role::Scheduler]).await.unwrap();
        let address = server.local_addr().to_string();
        // Respond with an error status, since the client returns the body of an error response.
        let show_caller =
            post(|Extension(caller): Extension<Caller>, headers: http::HeaderMap| async move {
                (http::StatusCode::IM_A_TEAPOT, format!("{caller} {:?}", headers[QUORUM]))
            });
        let router = Router::new().route(SCHEDULER_PATH, show_caller);
        tokio::spawn(server.serve(router, CancellationToken::new()));

        let settings = settings(address, pki(Role::Scheduler));
        let identity = Identity::load(&settings.pki).unwrap();
        let client = client(&settings, &identity, QuorumId(0xa1)).unwrap();
        let answer = client.subscribe(FrameworkInfo::new(NAME, USER)).await;
        let Err(ClientError::Refused { status, body, .. }) = answer else { panic!() };
        assert_eq!((status, body.as_str()), (418, r#"scheduler@h1 "a1""#));
    }
}
