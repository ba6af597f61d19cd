mod connection;
mod external;
mod guides;
mod pods;
mod secrets;

use super::environment::environment;
use super::offers::offer;
use super::task::task_info;
use crate::core::Launch;
use crate::model::{AppDefinition, AppId, AppUpdate, Instance, Timestamp};
use crate::secrets::Secrets;
use mesoform_mesos::{TaskInfo, TaskState};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

pub fn launch(fields: Value, ports: &[u16]) -> Launch {
    let id = AppId::parse("/shop/web").unwrap();
    let base = AppDefinition::with_defaults(id.clone());
    let app = AppUpdate::read(&fields).unwrap().apply_to(base).unwrap();
    let version = Timestamp::from_millis(1_443_542_391_164);
    let app = AppDefinition { version, ..app };
    let instance = Instance {
        version,
        config_version: version,
        ports: ports.to_vec(),
        state: TaskState::Staging,
        staged_at: version,
        ..Instance::for_test(&id)
    };
    Launch {
        instance: Arc::new(instance),
        app: Arc::new(app),
        secrets: Default::default(),
        service: Default::default(),
        shared_volumes: Vec::new(),
    }
}

fn variables(launch: &Launch) -> BTreeMap<String, String> {
    let secrets = no_secrets();
    environment(&launch.app, &launch.instance, secrets.of(&launch.app, &launch.secrets)).unwrap()
}

fn no_secrets() -> Secrets {
    Secrets::new("/nowhere".into())
}

fn task(fields: Value, ports: &[u16]) -> TaskInfo {
    task_info(&launch(fields, ports), &no_secrets()).unwrap()
}

#[test]
fn the_environment_is_that_of_marathon() {
    let fields = json!({
        "cmd": "x", "cpus": 0.1, "mem": 16,
        "env": { "MINE": "1", "HOST": "my own" },
        "labels": { "team": "blue", "a.b--c": "d", "long": "x".repeat(600) },
        "portDefinitions": [{ "port": 10000, "name": "http" }, { "port": 0 }],
    });
    let launch = launch(fields, &[31005, 31001]);
    let env = variables(&launch);
    let lines: Vec<String> = env.iter().map(|(name, value)| format!("{name}={value}")).collect();
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn an_app_without_ports_has_no_port_variables() {
    let launch = launch(json!({ "cmd": "x", "ports": [] }), &[]);
    assert!(variables(&launch).keys().all(|name| !name.contains("PORT")));
}

#[test]
fn a_command_is_run_by_a_shell() {
    let fields = json!({
        "cmd": "echo $PORT0", "disk": 10, "taskKillGracePeriodSeconds": 7, "user": "bob",
        "portDefinitions": [{ "port": 10000, "name": "http", "labels": { "VIP": "1.2.3.4:80" } }],
    });
    let mut task = task(fields, &[31005]);
    task.command.as_mut().unwrap().environment = None;
    insta::assert_json_snapshot!(task);
}

#[test]
fn arguments_are_run_without_a_shell() {
    let task = task(json!({ "args": ["/bin/sleep", "5"], "ports": [] }), &[]);
    let command = task.command.unwrap();
    assert_eq!(command.shell, Some(false));
    assert_eq!(command.value.as_deref(), Some("/bin/sleep"));
    assert_eq!(command.arguments, ["/bin/sleep", "5"]);
}

#[test]
fn executors_check_the_port_in_the_network_of_the_task() {
    let mappings = json!([{ "containerPort": 80 }]);
    let container =
        json!({ "type": "DOCKER", "docker": { "image": "nginx" }, "portMappings": mappings });
    let bridged = json!({ "container": container, "networks": [{ "mode": "container/bridge" }] });
    let https = json!({ "protocol": "MESOS_HTTPS", "path": "/h", "ipProtocol": "IPv6" });
    let in_container = json!({ "scheme": "https", "port": 80, "path": "/h", "protocol": "IPv6" });
    for (mut app, mut check, kind, expected) in [
        (bridged, https, "http", in_container),
        (
            json!({ "cmd": "x" }),
            json!({ "protocol": "MESOS_TCP" }),
            "tcp",
            json!({ "port": 31005 }),
        ),
    ] {
        check["portIndex"] = json!(0);
        app["healthChecks"] = json!([check]);
        assert_eq!(json!(task(app, &[31005]).health_check)[kind], expected);
    }
}

#[test]
fn only_unreserved_resources_of_an_offer_are_used() {
    let scalar = |name: &str, value: f64| json!({ "name": name, "type": "SCALAR", "scalar": { "value": value } });
    let mut reserved = scalar("cpus", 8.0);
    reserved["role"] = "db".into();
    let mut unreserved = scalar("cpus", 0.5);
    unreserved["reservations"] = json!([]);
    let mut mounted = scalar("disk", 500.0);
    mounted["disk"] = json!({ "source": {} });
    let offer_json = json!({
        "id": { "value": "o1" }, "framework_id": { "value": "F" }, "agent_id": { "value": "S1" },
        "hostname": "h1",
        "resources": [
            scalar("cpus", 1.5), unreserved, reserved, scalar("mem", 1024.0), mounted,
            { "name": "ports", "type": "RANGES", "ranges": { "range": [
                { "begin": 31000, "end": 32000 }, { "begin": 65536, "end": 99999 },
            ] } },
        ],
        "attributes": [
            { "name": "rack", "type": "TEXT", "text": { "value": "r1" } },
            { "name": "gen", "type": "SCALAR", "scalar": { "value": 2.50 } },
            { "name": "set", "type": "SET", "set": { "item": ["b", "a"] } },
            { "name": "range", "type": "RANGES", "ranges": { "range": [{ "begin": 1, "end": 2 }] } },
        ],
        "domain": { "fault_domain": { "region": { "name": "eu" }, "zone": { "name": "eu-1" } } },
    });
    let offer = offer(serde_json::from_value(offer_json).unwrap());
    assert_eq!((offer.cpus(), offer.mem(), offer.disk()), (2000, 1_024_000, 0));
    assert_eq!(offer.ports().to_string(), "[31000-32000]");
    let attributes: Vec<String> =
        offer.attributes.iter().map(|(name, value)| format!("{name}:{value}")).collect();
    assert_eq!(
        attributes,
        ["@region:eu", "@zone:eu-1", "gen:2.5", "rack:r1", "range:[1-2]", "set:{a,b}"]
    );
}

#[test]
fn the_options_of_fetch_are_passed_to_the_agent() {
    let fetch = json!([{ "uri": "file:///a.tgz", "destPath": "b", "cache": true, "extract": false, "executable": true }]);
    let command = task(json!({ "cmd": "x", "fetch": fetch }), &[31000]).command.unwrap();
    let expected = json!([{ "value": "file:///a.tgz", "output_file": "b", "cache": true, "extract": false, "executable": true }]);
    assert_eq!(json!(command.uris), expected);
}

#[test]
fn a_task_has_what_is_needed_to_take_it_over() {
    let ports = json!([{ "name": "dns", "protocol": "udp,tcp" }, {}]);
    let launch = launch(json!({ "cmd": "x", "portDefinitions": ports }), &[31005, 31001]);
    let sent = json!(task_info(&launch, &no_secrets()).unwrap());
    let listed =
        super::task_list::read_task(&serde_json::from_value(sent).unwrap(), TaskState::Running);
    assert_eq!(listed.ports, [(Some("dns".to_owned()), 31005), (None, 31001)]);
    let scaled =
        AppDefinition { instances: 9, version: Timestamp::default(), ..(*launch.app).clone() };
    assert_eq!(listed.fingerprint, Some(scaled.fingerprint(&launch.instance.id)));
    assert_ne!(
        listed.fingerprint,
        Some(AppDefinition { mem: 1.0, ..scaled }.fingerprint(&launch.instance.id))
    );
}
