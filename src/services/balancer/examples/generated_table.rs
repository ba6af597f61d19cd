//! A balancer without a cluster, for `benches/run balancer`.
//!
//! Usage: `generated_table PORT THREADS APPS INSTANCES BACKEND_PORT`. The apps answer on 127.0.0.1 as
//! `app0.bench`, `app1.bench` and so on. All their instances are at `127.0.0.1:BACKEND_PORT`.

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
    let numbers =
        std::env::args().skip(1).map(|arg| arg.parse()).collect::<Result<Vec<u16>, _>>()?;
    let [port, threads, apps, instances, backend_port] = numbers[..] else {
        return Err("usage: generated_table PORT THREADS APPS INSTANCES BACKEND_PORT".into());
    };
    // Only `bind` and `routes` are used.
    let settings: BalancerSettings = serde_json::from_value(json!({
        "format": FORMAT,
        "bind": "127.0.0.1",
        "routes": { "domain": "bench", "groups": [], "http_port": port },
        "feed": {
            "cluster": "", "address": "", "services": {}, "schedulers": [], "data_dir": "",
            "pki": { "ca": "", "cert": "", "key": "" },
        },
        "api": { "listen": "127.0.0.1:0", "advertise": "", "scheme": "http" },
        "peers": [],
    }))?;
    let table: Table = (0..apps).map(|number| app(number, instances, backend_port)).collect();
    let (_tables, tables) = watch::channel(Some(Arc::new(table)));
    let (acknowledgement, traffic, warnings, api_port) = Default::default();
    let status = tokio::sync::watch::Sender::default().subscribe();
    let feed =
        Feed { tables, acknowledgement, traffic, warnings, api_port, status, host: "bench".into() };
    let limits = Limits { threads: threads.into(), ..Limits::default() };
    Balancer::start(settings, limits, feed, Vec::new())?.serve(CancellationToken::new()).await;
    Ok(())
}

fn app(number: u16, instances: u16, port: u16) -> AppEntry {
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
    let (id, ports) = (format!("/app{number}").into(), vec![Port::default()]);
    AppEntry::new(
        App { id, ports, has_health_checks: true, ..App::default() },
        (0..instances).map(instance),
    )
}
