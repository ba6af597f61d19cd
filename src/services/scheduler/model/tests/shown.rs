//! The JSON of an app in a response can be sent back unchanged.

use super::app;
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Map, Value, json};

/// Valid values for fields that can be combined.
fn fields() -> impl Strategy<Value = Map<String, Value>> {
    let choices = [
        ("instances", vec![json!(0), json!("3")]),
        ("cpus", vec![json!(0.1), json!(".25")]),
        ("user", vec![json!("nobody")]),
        ("env", vec![json!({ "A": "b", "N": 1, "S": { "secret": "s" } })]),
        ("labels", vec![json!({ "a": "b" }), json!({})]),
        ("ports", vec![json!([]), json!([0, 8080]), json!([80])]),
        ("requirePorts", vec![json!(true)]),
        ("constraints", vec![json!([["hostname", "UNIQUE"], ["rack", "like", "a.*"]])]),
        ("acceptedResourceRoles", vec![json!(["public", "*"]), json!([])]),
        ("dependencies", vec![json!(["/db", "cache"])]),
        ("fetch", vec![json!([{ "uri": "http://h/a.tgz", "destPath": "b", "cache": true }])]),
        ("uris", vec![json!([]), json!(["file:///etc/docker.tar.gz", "http://h/x.sh"])]),
        ("unreachableStrategy", vec![json!("disabled"), json!({ "expungeAfterSeconds": 9 })]),
        ("upgradeStrategy", vec![json!({ "minimumHealthCapacity": 0.5 })]),
        ("killSelection", vec![json!("OLDEST_FIRST")]),
        ("taskKillGracePeriodSeconds", vec![json!(7)]),
        (
            "healthChecks",
            vec![
                json!([{ "port": 80 }, { "protocol": "MESOS_TCP", "port": 1, "delaySeconds": 1 }]),
                json!([{ "protocol": "COMMAND", "command": { "value": "true" } }]),
            ],
        ),
        ("container", containers()),
    ];
    let field = |(name, values): (&'static str, Vec<Value>)| {
        prop::option::of(select(values)).prop_map(move |value| (name, value))
    };
    choices.map(field).into_iter().collect::<Vec<_>>().prop_map(|fields| {
        let set = fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
        let mut definition: Map<String, Value> = set.collect();
        definition.insert("secrets".to_owned(), json!({ "s": { "source": "web/password" } }));
        // Only one of `uris` and `fetch` may be set.
        if definition.contains_key("uris") {
            definition.remove("fetch");
        }
        definition
    })
}

fn containers() -> Vec<Value> {
    let mappings = json!([
        { "containerPort": 80, "hostPort": 0, "name": "http", "labels": { "VIP_0": "/web:80" } },
        { "containerPort": 53, "protocol": "udp,tcp", "servicePort": 9053 },
    ]);
    let volumes = json!([
        { "containerPath": "/data", "hostPath": "/srv", "mode": "RO" },
        { "containerPath": "key", "secret": "s" },
    ]);
    let parameters = json!([{ "key": "hostname", "value": "web" }]);
    let docker = json!({ "image": "x", "parameters": parameters, "privileged": true });
    let mut bridge = docker.clone();
    bridge["network"] = "BRIDGE".into();
    let mut none = docker.clone();
    none["network"] = "NONE".into();
    let pulled = json!({ "image": "x", "forcePullImage": true, "pullConfig": { "secret": "s" } });
    vec![
        json!({ "type": "MESOS" }),
        json!({ "type": "MESOS", "docker": pulled, "volumes": volumes }),
        json!({ "docker": docker, "volumes": volumes }),
        json!({ "docker": bridge, "portMappings": mappings }),
        json!({ "docker": none }),
        json!({ "image": "docker:///x/y", "options": ["-e", "A=B"] }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn what_the_api_shows_can_be_sent_back(fields in fields(), args in any::<bool>()) {
        let mut definition = Value::Object(fields);
        let (name, value) = if args { ("args", json!(["a", "b"])) } else { ("cmd", json!("run")) };
        definition[name] = value;
        let parsed = app(definition).unwrap();
        prop_assert_eq!(app(parsed.to_json()).unwrap(), parsed);
    }
}
