use super::app;
use crate::model::{AppDefinition, AppId, Instance};
use serde_json::{Value, json};

fn instance(ports: &[u16]) -> Instance {
    Instance { ports: ports.to_vec(), ..Instance::for_test(&AppId::parse("/web").unwrap()) }
}

fn mapped(network: Value, mappings: Value) -> AppDefinition {
    let container = json!({ "docker": { "image": "x" }, "portMappings": mappings });
    app(json!({ "container": container, "networks": [network] })).unwrap()
}

fn assigned(app: &AppDefinition, ports: &[u16]) -> Vec<(Option<u16>, Option<u16>)> {
    app.assigned_ports(&instance(ports)).iter().map(|port| (port.host, port.container)).collect()
}

#[test]
fn ports_of_the_host_go_to_the_mappings_that_ask_for_them() {
    let mappings = json!([
        { "containerPort": 80 }, { "containerPort": 81, "hostPort": 0 }, { "hostPort": 0 },
    ]);
    let app = mapped(json!({ "name": "dev" }), mappings);
    let expected = [(None, Some(80)), (Some(31000), Some(81)), (Some(31001), Some(31001))];
    assert_eq!(assigned(&app, &[31000, 31001]), expected);
}

#[test]
fn mappings_without_ports_get_the_same_ports_each_time() {
    let app = mapped(json!({ "name": "dev" }), json!([{}, {}]));
    let ports = assigned(&app, &[]);
    assert_eq!(ports, assigned(&app, &[]));
    let numbers: Vec<u16> = ports.iter().map(|(_, container)| container.unwrap()).collect();
    assert!(numbers[0] != numbers[1] && numbers.iter().all(|port| *port > 1024), "{numbers:?}");
}

#[test]
fn service_ports_are_those_of_definitions_or_mappings() {
    assert_eq!(app(json!({ "cmd": "x", "ports": [80, 0] })).unwrap().service_ports(), [80, 0]);
    let bridge = json!({ "mode": "container/bridge" });
    let mut app = mapped(bridge, json!([{ "servicePort": 80 }, {}]));
    assert_eq!(app.service_ports(), [80, 0]);
    for port in app.unassigned_service_ports() {
        *port = 10_000;
    }
    assert_eq!(app.service_ports(), [80, 10_000]);
}
