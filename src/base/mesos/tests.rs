//! Compares the messages with the examples in Mesos' documentation (`docs/scheduler-http-api.md`).

use crate::scheduler::{Call, CallBody, Event};
use crate::{AgentInfo, ContainerInfo, FrameworkInfo, TaskState};
use serde_json::{Value, json};

/// Reads a call, and checks that it is written in the same form.
fn round_trip_call(json: &Value) -> Call {
    let call: Call = serde_json::from_value(json.clone()).unwrap();
    assert_eq!(&serde_json::to_value(&call).unwrap(), json);
    call
}

fn round_trip_event(json: &Value) -> Event {
    let event: Event = serde_json::from_value(json.clone()).unwrap();
    assert_eq!(&serde_json::to_value(&event).unwrap(), json);
    event
}

#[test]
fn subscribe_keeps_unknown_fields() {
    let call = round_trip_call(&json!({
        "type": "SUBSCRIBE",
        "subscribe": {
            "framework_info": {
                "user": "foo", "name": "Example HTTP Framework", "roles": ["test"],
                "capabilities": [{"type": "MULTI_ROLE"}, {"type": "FROM_THE_FUTURE", "x": 1}],
                "offer_filters": {"test": {}},
            }
        }
    }));
    let CallBody::Subscribe(body) = call.body else { panic!("{call:?}") };
    assert_eq!(body.framework_info.effective_roles(), ["test"]);
}

#[test]
fn accept_keeps_all_fields_of_a_task() {
    let call = round_trip_call(&json!({
        "framework_id": {"value": "12220-3440-12532-2345"},
        "type": "ACCEPT",
        "accept": {
            "offer_ids": [{"value": "12220-3440-12532-O12"}],
            "operations": [{
                "type": "LAUNCH",
                "launch": {"task_infos": [{
                    "name": "My Task", "task_id": {"value": "12220-3440-12532-my-task"},
                    "agent_id": {"value": "12220-3440-12532-S1233"},
                    "resources": [
                        {"name": "cpus", "type": "SCALAR", "scalar": {"value": 1.0}, "role": "*",
                         "allocation_info": {"role": "engineering"}},
                        {"name": "ports", "type": "RANGES",
                         "ranges": {"range": [{"begin": 31000, "end": 31001}]}}
                    ],
                    "command": {"environment": {"variables": [{"name": "ENV", "value": "VALUE"}]},
                                "shell": true, "value": "sleep 100"},
                    "container": {"type": "DOCKER", "docker": {"image": "nginx", "network": "BRIDGE"}},
                    "health_check": {"type": "HTTP", "http": {"port": 80, "path": "/"}},
                    "kill_policy": {"grace_period": {"nanoseconds": 5_000_000_000i64}},
                    "discovery": {"visibility": "FRAMEWORK", "name": "x"},
                    "max_completion_time": {"nanoseconds": 1}
                }]}
            }],
            "filters": {"refuse_seconds": 5.0}
        }
    }));
    assert!(matches!(call.body, CallBody::Accept(_)));
}

#[test]
fn calls_may_have_no_message() {
    let teardown = json!({"framework_id": {"value": "f"}, "type": "TEARDOWN"});
    assert_eq!(round_trip_call(&teardown).body, CallBody::Teardown);
    let revive: Call =
        serde_json::from_value(json!({"framework_id": {"value": "f"}, "type": "REVIVE"})).unwrap();
    assert!(matches!(revive.body, CallBody::Revive(_)));
}

#[test]
fn an_incomplete_call_names_the_missing_field() {
    let error = |json| serde_json::from_value::<Call>(json).unwrap_err().to_string();
    assert_eq!(error(json!({"type": "KILL"})), "Expecting 'kill' to be present");
    assert_eq!(error(json!({"type": "DANCE"})), "Unknown scheduler::Call type 'DANCE'");
}

#[test]
fn events_are_written_as_they_were_read() {
    round_trip_event(&json!({
        "type": "SUBSCRIBED",
        "subscribed": {"framework_id": {"value": "12220"}, "heartbeat_interval_seconds": 15.0}
    }));
    round_trip_event(&json!({
        "type": "OFFERS",
        "offers": {"offers": [{
            "id": {"value": "o"}, "framework_id": {"value": "f"}, "agent_id": {"value": "a"},
            "hostname": "agent.host",
            "resources": [{"name": "mem", "type": "SCALAR", "scalar": {"value": 128.0}, "role": "*"}],
            "attributes": [{"name": "os", "type": "TEXT", "text": {"value": "ubuntu16.04"}}]
        }]}
    }));
    let update = round_trip_event(&json!({
        "type": "UPDATE",
        "update": {"status": {
            "task_id": {"value": "t"}, "state": "TASK_RUNNING", "source": "SOURCE_EXECUTOR",
            "agent_id": {"value": "a"}, "timestamp": 1.5, "uuid": "adfadfadbhgvjayd23r2uahj"
        }}
    }));
    let Event::Update(update) = update else { panic!("{update:?}") };
    assert_eq!(update.status.state, TaskState::Running);
    assert_eq!(update.status.uuid.unwrap().0.len(), 18);
    assert_eq!(round_trip_event(&json!({"type": "HEARTBEAT"})), Event::Heartbeat);
}

#[test]
fn events_of_unknown_types_are_accepted() {
    let event: Event = serde_json::from_value(json!({"type": "NEW", "new": {}})).unwrap();
    assert_eq!(event, Event::Unknown);
}

#[test]
fn unknown_messages_for_agents_are_accepted() {
    use crate::agent_protocol::{MasterMessage, MasterMessageKind, QuorumId};
    let kind = json!({"type": "dance", "x": 1});
    let message: MasterMessage =
        serde_json::from_value(json!({"leadership": 7, "quorum": "a1", "kind": kind})).unwrap();
    let quorum = QuorumId(0xa1);
    assert_eq!(message, MasterMessage { revision: 7, quorum, kind: MasterMessageKind::Unknown });
}

#[test]
fn agents_refuse_messages_without_a_quorum_id() {
    use crate::agent_protocol::MasterMessage;
    let message = json!({"leadership": 7, "kind": {"type": "ping"}});
    let error = serde_json::from_value::<MasterMessage>(message).unwrap_err().to_string();
    assert!(error.contains("quorum"), "{error}");
}

#[test]
fn a_framework_without_multi_role_has_one_role() {
    assert_eq!(FrameworkInfo::new("x", "y").effective_roles(), ["*"]);
}

#[test]
fn secrets_of_containers_are_not_shown() {
    let data = "c2VjcmV0";
    let secret = json!({"type": "VALUE", "value": {"data": data}});
    let input = json!({
        "type": "MESOS",
        "mesos": {"image": {"type": "DOCKER", "docker": {"name": "x", "config": secret}}},
        "volumes": [{"mode": "RO", "container_path": "key", "source": {"type": "SECRET", "secret": secret}}],
    });
    let container: ContainerInfo = serde_json::from_value(input.clone()).unwrap();
    assert_eq!(serde_json::to_value(&container).unwrap(), input);
    assert_eq!(container.image(), Some("x"));
    // 115 is the first byte of the secret, `s`.
    assert!(!format!("{container:?}").contains("115"), "{container:?}");
    let rendered = serde_json::to_string(&container.without_secrets()).unwrap();
    assert!(!rendered.contains(data) && rendered.contains("SECRET"), "{rendered}");
}

#[test]
fn attributes_are_shown_as_in_mesos() {
    use crate::{Attribute, attributes_json};
    let rendered =
        attributes_json(&[Attribute::text("rack", "a"), Attribute::scalar("level", 2.0)]);
    assert_eq!(json!(rendered), json!({"rack": "a", "level": 2.0}));
}

#[test]
fn the_pid_of_an_agent_can_be_parsed_with_any_address() {
    let pid = |address: Option<&str>| {
        let address = address.map(str::to_owned);
        AgentInfo { hostname: "h1".into(), port: Some(5052), address, ..AgentInfo::default() }.pid()
    };
    assert_eq!(pid(None), "slave(1)@h1:5052");
    assert_eq!(pid(Some("10.0.0.1")), "slave(1)@10.0.0.1:5052");
    assert_eq!(pid(Some("fd00::1")), "slave(1)@[fd00::1]:5052");
}
