//! A balancer without a cluster, for `benches/run balancer`.
//!
//! Usage: `generated_table MODE PORT THREADS APPS INSTANCES BACKEND_PORT`. The apps answer on 127.0.0.1 as
//! `app0.bench`, `app1.bench` and so on. All their instances are at `127.0.0.1:BACKEND_PORT`. `MODE` is `http`,
//! `https` with the certificate in `./site.pem`, or `tcp` for one app.

use mesoform_allocator as _;
use mesoform_balancer::{Balancer, Limits};
use mesoform_endpoints::{App, AppEntry, Feed, Health, Instance, InstancePort, Port, Table};
use mesoform_settings::{BalancerSettings, FORMAT};
use serde_json::json;
use std::error::Error;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let mode = args.next().unwrap_or_default();
    let numbers = args.map(|arg| arg.parse()).collect::<Result<Vec<u16>, _>>()?;
    let [port, threads, apps, instances, backend_port] = numbers[..] else {
        return Err("usage: generated_table MODE PORT THREADS APPS INSTANCES BACKEND_PORT".into());
    };
    let [http, https, tcp] = ["http", "https", "tcp"].map(|name| (mode == name).then_some(port));
    // Only `bind`, `routes` and `certificates` are used.
    let settings: BalancerSettings = serde_json::from_value(json!({
        "format": FORMAT,
        "bind": "127.0.0.1",
        "routes": { "domain": "bench", "groups": ["external"], "http_port": http.unwrap_or(0), "https_port": https },
        "certificates": https.map(|_| "site.pem"),
        "feed": {
            "cluster": "", "address": "", "services": {}, "schedulers": [], "data_dir": "",
            "pki": { "ca": "", "cert": "", "key": "" },
        },
        "api": { "listen": "127.0.0.1:0", "advertise": "", "scheme": "http" },
        "peers": [],
    }))?;
    let table: Table = (0..apps).map(|number| app(number, instances, backend_port, tcp)).collect();
    let (_tables, tables) = watch::channel(Some(Arc::new(table)));
    let (acknowledgement, traffic, warnings, api_port) = Default::default();
    let status = tokio::sync::watch::Sender::default().subscribe();
    let feed =
        Feed { tables, acknowledgement, traffic, warnings, api_port, status, host: "bench".into() };
    let limits = Limits { threads: threads.into(), ..Limits::default() };
    Balancer::start(settings, limits, feed, Vec::new())?.serve(CancellationToken::new()).await;
    Ok(())
}

fn app(number: u16, instances: u16, port: u16, service_port: Option<u16>) -> AppEntry {
    let instance = |index| Instance {
        task_id: format!("app{number}.instance-6f1c2a9e-0b7d-4c35-9a41-{index:012}._app.1").into(),
        agent_id: format!("0d5e8c1a-7f42-4b96-8e13-52c7a9d0b6f4-S{index}"),
        host: format!("node{index}.example.com"),
        address: [127, 0, 0, 1].into(),
        container_address: None,
        is_on_overlay: false,
        ports: vec![InstancePort { host: Some(port), container: None }],
        health: Health::Healthy,
        index: None,
        is_draining: false,
        is_canary: false,
    };
    let ports = vec![Port { service_port: service_port.unwrap_or(0), ..Port::default() }];
    let labels = service_port.iter().map(|_| ("HAPROXY_GROUP".into(), "external".into())).collect();
    let app = App {
        id: format!("/app{number}").into(),
        labels,
        ports,
        has_health_checks: true,
        ..App::default()
    };
    AppEntry::new(app, (0..instances).map(instance))
}
