//! Runs the scheduler's health checks and readiness checks.

use super::{port_probes, tunnels};
use crate::api::Agents;
use crate::core::{Check, Input, Probe, ProbeResult, ReadinessProbeResult, ReadinessResponse};
use crate::model::{HealthCheck, HealthProtocol, ReadinessCheck, ReadinessProtocol};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use mesoform_health::{Page, read_page};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// Minimum timeout of a check, even if the definition has a shorter one.
const MIN_TIMEOUT: Duration = Duration::from_secs(1);
/// The part of a response that `preserveLastResponse` keeps, in bytes.
const MAX_BODY_BYTES: usize = 16 << 10;

/// Runs all requested checks concurrently, and sends the results to the core. The core limits the
/// number of concurrent checks.
pub async fn run(
    mut probes: mpsc::Receiver<Probe>,
    agents: Agents,
    inputs: mpsc::Sender<Input>,
    stop: CancellationToken,
) {
    let mut running = FuturesUnordered::new();
    loop {
        let probed = tokio::select! {
            () = stop.cancelled() => return,
            probe = probes.recv() => match probe {
                Some(probe) => {
                    running.push(check(probe, &agents));
                    continue;
                }
                None => return,
            },
            Some(probed) = running.next(), if !running.is_empty() => probed,
        };
        if inputs.send(probed).await.is_err() {
            return;
        }
    }
}

async fn check(probe: Probe, agents: &Agents) -> Input {
    let (instance, index) = (probe.instance.clone(), probe.index);
    match &probe.check {
        Check::Health(check) => {
            let result = check_health(&probe, check).await;
            Input::Probed(ProbeResult { instance, index, result })
        }
        Check::Ports(ports, listeners) => {
            let mismatch = port_probes::compare_listeners(listeners.as_ref(), agents).await;
            let (result, listens_elsewhere) = match mismatch {
                Some(mismatch) => (Err(mismatch.cause), mismatch.listens_elsewhere),
                None => (port_probes::check(ports).await, false),
            };
            let response = result.map(|()| ReadinessResponse::default());
            Input::ReadinessProbed(ReadinessProbeResult { instance, response, listens_elsewhere })
        }
        Check::Readiness(check) => {
            let limit = Duration::from_secs(check.timeout_seconds);
            let response = timeout(limit, request_readiness(&probe, check, limit)).await;
            let response =
                response.unwrap_or_else(|_| Err(format!("no response within {limit:?}")));
            Input::ReadinessProbed(ReadinessProbeResult {
                instance,
                response,
                listens_elsewhere: false,
            })
        }
    }
}

/// `None` if the check says nothing about the instance.
async fn check_health(probe: &Probe, check: &HealthCheck) -> Option<Result<(), String>> {
    let limit = Duration::from_secs(u64::from(check.timeout_seconds)).max(MIN_TIMEOUT);
    let address = match resolve(probe, check.port_index.unwrap_or(0), limit).await {
        Ok(address) => address,
        Err(cause) => return Some(Err(cause)),
    };
    let (host, started) = (probe.host_header.as_ref().unwrap_or(&probe.host), Instant::now());
    let result = health_probe(check, host, address).run(limit).await;
    if started.elapsed() >= limit && tunnels::is_cut_off(address.ip()).await {
        return None;
    }
    result
}

async fn request_readiness(
    probe: &Probe,
    check: &ReadinessCheck,
    limit: Duration,
) -> Result<ReadinessResponse, String> {
    let address = resolve(probe, 0, limit).await?;
    let max_body = if check.preserve_last_response { MAX_BODY_BYTES } else { 0 };
    let tls = check.protocol == ReadinessProtocol::Https;
    let Page { status, content_type, body } =
        read_page(tls, address, probe.host_header.as_deref(), &check.path, max_body).await?;
    Ok(ReadinessResponse {
        status,
        content_type,
        body: String::from_utf8_lossy(&body).into_owned(),
    })
}

async fn resolve(probe: &Probe, port_index: u16, limit: Duration) -> Result<SocketAddr, String> {
    let Some(port) = probe.port else {
        return Err(format!("the task has no port with the index {port_index}"));
    };
    let host = &probe.host;
    match timeout(limit, tokio::net::lookup_host((host.as_str(), port))).await {
        Ok(Ok(addresses)) => {
            preferred(addresses).ok_or_else(|| format!("the name {host} has no address"))
        }
        Ok(Err(error)) => Err(format!("the name {host} cannot be resolved: {error}")),
        Err(_) => Err(format!("the name {host} was not resolved within {limit:?}")),
    }
}

/// The first IPv4 address, if there is one, as in Marathon: many tasks do not listen on IPv6.
fn preferred(addresses: impl Iterator<Item = SocketAddr>) -> Option<SocketAddr> {
    addresses.min_by_key(SocketAddr::is_ipv6)
}

fn health_probe(check: &HealthCheck, host: &str, address: SocketAddr) -> mesoform_health::Probe {
    let http = |tls| mesoform_health::Probe::Http {
        tls,
        address,
        host: host.to_owned(),
        path: check.path.clone().unwrap_or_else(|| "/".to_owned()),
        ignore_1xx: check.ignore_http_1xx.unwrap_or(false),
    };
    // The executor runs COMMAND and MESOS_* checks, so the core does not request them here.
    match check.protocol {
        HealthProtocol::Http | HealthProtocol::MesosHttp => http(false),
        HealthProtocol::Https | HealthProtocol::MesosHttps => http(true),
        HealthProtocol::Tcp | HealthProtocol::MesosTcp | HealthProtocol::Command => {
            mesoform_health::Probe::Tcp { address }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{AppId, InstanceId};
    use std::sync::Arc;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    async fn result(check: HealthCheck, host: &str, port: Option<u16>) -> Result<(), String> {
        let instance = InstanceId::new(&AppId::parse("/web").unwrap(), uuid::Uuid::nil());
        let probe = Probe {
            instance,
            index: 0,
            check: Check::Health(Arc::new(check.clone())),
            host: host.to_owned(),
            port,
            host_header: Some("shop.example".into()),
        };
        check_health(&probe, &check).await.unwrap()
    }

    #[tokio::test]
    async fn http_and_tcp_checks_report_success_or_the_cause_of_the_failure() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let port = Some(listener.local_addr().unwrap().port());
        tokio::spawn(async move {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut request = vec![0; 1024];
                let length = stream.read(&mut request).await.unwrap_or(0);
                let is_known = request[..length].starts_with(b"GET /health ")
                    && String::from_utf8_lossy(&request).contains(": shop.example");
                let status = if is_known { "200 OK" } else { "404 Not Found" };
                let answer = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n");
                let _ = stream.write_all(answer.as_bytes()).await;
            }
        });
        let http = |path: &str| HealthCheck { path: Some(path.into()), ..HealthCheck::default() };
        assert_eq!(result(http("/health"), "127.0.0.1", port).await, Ok(()));
        assert_eq!(result(http("/health"), "localhost", port).await, Ok(()));
        assert_eq!(result(http("/"), "127.0.0.1", port).await, Err("status 404".to_owned()));
        let tcp = HealthCheck { protocol: HealthProtocol::Tcp, ..HealthCheck::default() };
        assert_eq!(result(tcp.clone(), "127.0.0.1", port).await, Ok(()));
        let missing = result(tcp, "127.0.0.1", None).await;
        assert_eq!(missing, Err("the task has no port with the index 0".to_owned()));
    }

    #[test]
    fn hosts_with_both_kinds_of_addresses_are_checked_over_ipv4() {
        let [v6, v4, other] =
            ["[fd00::1]:80", "10.0.0.1:80", "10.0.0.2:80"].map(|address| address.parse().unwrap());
        assert_eq!(preferred([v6, v4, other].into_iter()), Some(v4));
        assert_eq!(preferred([v6].into_iter()), Some(v6));
    }

    #[test]
    fn https_checks_of_a_definition_use_tls_and_its_options() {
        let fields = serde_json::json!({ "cmd": "x", "healthChecks": [{ "protocol": "HTTPS", "ignoreHttp1xx": true }] });
        let id = AppId::parse("/web").unwrap();
        let update = crate::model::AppUpdate::read(&fields).unwrap();
        let app = update.apply_to(crate::model::AppDefinition::with_defaults(id)).unwrap();
        let probe = health_probe(&app.health_checks[0], "h1", ([127, 0, 0, 1], 443).into());
        assert!(matches!(probe, mesoform_health::Probe::Http { tls: true, ignore_1xx: true, .. }));
    }
}
