//! Serves a generated table on loopback, for `benches/dns.rs`: `generated PORT APPS INSTANCES`. The apps are `/app0`,
//! `/app1` and so on. One of them changes ten times a second.

use mesoform_allocator as _;
use mesoform_dns::{Resolvers, Server};
use mesoform_endpoints::names::Naming;
use mesoform_endpoints::{App, AppEntry, Health, Instance, InstancePort, Port, Table};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let numbers: Result<Vec<u16>, _> = std::env::args().skip(1).map(|word| word.parse()).collect();
    let [port, apps, instances] = numbers?[..] else {
        return Err("usage: generated PORT APPS INSTANCES".into());
    };
    let mut table: Table = (0..apps).map(|number| app(number, instances, 0)).collect();
    let (tables, receiver) = watch::channel(Some(Arc::new(table.clone())));
    let server = Server::bind(([127, 0, 0, 1], port).into())?;
    tokio::spawn(server.serve("weave.local", Resolvers::in_file("/dev/null".into()), receiver));
    for (number, version) in (0..apps).cycle().zip(1..) {
        tokio::time::sleep(Duration::from_millis(100)).await;
        let entry = app(number, instances, version);
        table.apps.insert(entry.app.id.clone(), Arc::new(entry));
        tables.send_replace(Some(Arc::new(table.clone())));
    }
    Ok(())
}

fn app(number: u16, instances: u16, version: u64) -> AppEntry {
    let name = format!("app{number}");
    let instance = |index: u16| {
        let host = (u32::from(number) * u32::from(instances) + u32::from(index)) % 1000;
        let [.., high, low] = host.to_be_bytes();
        Instance {
            task_id: format!("{name}.instance-{version:018}{index:018}._app.1").into(),
            agent_id: format!("00000000-0000-0000-0000-000000000000-S{host}"),
            host: format!("node{host}.example.com"),
            address: [10, 0, high, low].into(),
            container_address: Some([172, 17, 0, 2].into()),
            is_on_overlay: false,
            ports: vec![InstancePort { host: Some(31000 + number % 1000), container: Some(80) }],
            health: Health::Healthy,
            index: None,
            is_draining: false,
            is_canary: false,
        }
    };
    let app = App {
        id: format!("/{name}").into(),
        ports: vec![Port {
            name: Some("http".into()),
            container_port: Some(80),
            ..Port::default()
        }],
        naming: Naming::new(Some(&name), [("hostname", name.as_str())], []),
        ..App::default()
    };
    AppEntry::new(app, (0..instances).map(instance))
}
