//! Sends the requests of `cases.py` through the balancer and through HAProxy, to the servers of
//! `servers.py`. Client and server must see the same, except as `differences.txt` says.

use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app};
use mesoform_endpoints::AppEntry;
use mesoform_skip::Port;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Stdio;
use tokio::net::TcpStream;
use tokio::process::Command;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/comparison");
/// Of the password `secret`.
const HASH: &str = "$6$saltsalt$TVLlQcbpFVof5W3Yz4DTP6gRstiNuHwwTt6GLc1E5n0U0aDehy0S5knV8wiOQSpT0Y77vwPZN.Pq.H91p5hVO1";

#[derive(Deserialize)]
struct Outcome {
    is_expected: bool,
    seen: Value,
}

/// The same as in `haproxy.cfg`.
fn apps([nginx, gunicorn, small, grpc]: &[TestInstance; 4]) -> Vec<AppEntry> {
    let prefixed = [
        ("HAPROXY_0_VHOST", "big.saas.test"),
        ("HAPROXY_0_PATH", "/auth"),
        ("HAPROXY_0_HTTP_BACKEND_PROXYPASS_PATH", "/auth"),
        ("HAPROXY_0_HTTP_BACKEND_REVPROXY_PATH", "/auth"),
    ];
    let headers = [
        ("MESOFORM_REQUEST_HEADERS", "X-Tenant: shop\nCookie:"),
        ("MESOFORM_RESPONSE_HEADERS", "X-Frame-Options: DENY\nX-App:"),
    ];
    vec![
        app("/nginx", &[("MESOFORM_DEFAULT_APP", "true")], &[nginx]),
        app("/gunicorn", &[("HAPROXY_0_VHOST", "*.saas.test")], &[gunicorn]),
        app("/small", &[], &[small]),
        app("/grpc", &[], &[grpc]),
        app("/stopped", &[], &[]),
        app("/prefixed", &prefixed, &[gunicorn]),
        app("/guarded", &[("HAPROXY_0_AUTH", &format!("Staging:alice:{HASH}"))], &[gunicorn]),
        app("/headers", &headers, &[gunicorn]),
        app("/root", &[("HAPROXY_0_HTTP_BACKEND_REDIR", "/start")], &[gunicorn]),
        app(
            "/old",
            &[("HAPROXY_0_VHOST", "new.test"), ("MESOFORM_REDIRECT_TO_HOST", "new.test")],
            &[gunicorn],
        ),
        app("/secure", &[("HAPROXY_0_REDIRECT_TO_HTTPS", "true")], &[gunicorn]),
    ]
}

fn python(script: &str) -> Command {
    let mut command = Command::new("/usr/bin/python3");
    command.arg(format!("{FOLDER}/{script}")).env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

async fn run_cases(proxy: &Port) -> BTreeMap<String, Outcome> {
    let output = python("cases.py").arg(proxy.address().port().to_string()).output().await.unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

#[tokio::test]
#[ignore = "needs HAProxy"]
async fn clients_and_servers_see_the_same_as_with_haproxy() {
    if mesoform_skip::installed_by("proxies.sh").is_none() {
        return;
    }
    let (haproxy, instances) =
        (Port::reserve(), ["NGINX", "GUNICORN", "SMALL", "GRPC"].map(TestInstance::silent));
    let mut ports = vec![("HAPROXY".into(), haproxy.address())];
    ports.extend(instances.iter().map(|it| (it.entry().task_id, it.port.address())));
    let (mut balancer, mut servers) = (TestBalancer::new(), python("servers.py"));
    servers.envs(
        ports.iter().map(|(name, address)| (format!("{name}_PORT"), address.port().to_string())),
    );
    servers.env("HASH", HASH).env("PATH", "/usr/sbin:/usr/bin").current_dir(balancer.dir.path());
    let mut servers = servers.stdin(Stdio::piped()).spawn().unwrap();
    for (name, address) in &ports {
        eventually(name, async || TcpStream::connect(address).await.is_ok()).await;
    }
    balancer.settings.trusted_proxies = vec!["127.0.0.2/32".parse().unwrap()];
    (balancer.settings.proxy_protocol, balancer.settings.routes.https_port) = (true, None);
    balancer.start(Vec::new());
    balancer.set_apps(apps(&instances)).await;

    // HAProxy comes last, since it leaves a long poll open at the server.
    let (own, reference) = (run_cases(&balancer.http).await, run_cases(&haproxy).await);
    servers.wait().await.unwrap();
    let lines = include_str!("differences.txt").lines().filter(|line| !line.starts_with('#'));
    let mut intended = BTreeMap::from_iter(lines.filter_map(|line| line.split_once(": ")));
    let mut failures = String::new();
    for ((name, own), reference) in own.iter().zip(reference.values()) {
        let fault = match (own.seen == reference.seen, intended.remove(name.as_str())) {
            _ if !own.is_expected => "is wrong",
            (false, None) => "differs",
            (true, Some(reason)) if !reason.starts_with("sometimes") => {
                "is listed as a difference, but equal"
            }
            _ => continue,
        };
        failures +=
            &format!("{name} {fault}:\n  mesoform: {}\n  HAProxy:  {}\n", own.seen, reference.seen);
    }
    assert!(failures.is_empty() && intended.is_empty(), "{failures}unknown cases: {intended:?}");
}
