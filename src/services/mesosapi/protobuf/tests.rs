use super::schema::{Label, TYPES, UNSUPPORTED, fields};
use super::{decode, encode, normalize};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::Command;

/// Compares our type `ours` with `theirs`, and the types of their fields. So a type of v1 that a message of v0
/// contains is also compared with its counterpart in v0.
fn compare(all: &Value, ours: &str, theirs: &str, seen: &mut BTreeSet<String>) {
    if !theirs.starts_with("mesos.") {
        return assert_eq!(ours, theirs);
    }
    if ours == UNSUPPORTED || !seen.insert(format!("{ours} {theirs}")) {
        return;
    }
    assert!(TYPES.contains_key(ours), "{ours} is not declared");
    let declared = all[theirs].as_object().expect(theirs);
    for (name, field) in declared.iter().filter(|(_, field)| field[2] == "required") {
        assert!(fields(ours).iter().any(|it| field[0] == it.number), "{ours} lacks {name}");
    }
    for field in fields(ours) {
        let place = format!("{theirs}.{}", field.name);
        let in_v0 = field.name.replace("agent", "slave").replace("AGENT", "SLAVE");
        let found = declared.get(field.name).or(declared.get(&in_v0)).expect(&place);
        let kind = found[1].as_str().unwrap();
        let (label, kind) = match field.label {
            _ if field.kind.is_empty() => ("", kind),
            Label::Optional => ("optional", kind),
            Label::Required => ("required", kind),
            Label::Repeated => ("repeated", kind),
            Label::Map => ("repeated", all[kind]["value"][1].as_str().unwrap()),
        };
        assert!(found[0] == field.number && found[2] == label, "{place} is {found}");
        compare(all, field.kind, kind, seen);
    }
}

#[test]
#[ignore = "needs libmesos"]
fn the_fields_are_those_of_libmesos() {
    let Some(python) = mesoform_skip::installed_by("libmesos.sh") else { return };
    let script =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/oracles/mesos/descriptors.py");
    let output = Command::new(python).arg(script).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let (all, mut seen) = (serde_json::from_slice(&output.stdout).unwrap(), BTreeSet::new());
    for name in TYPES.keys().filter(|name| !name.starts_with("google.")) {
        compare(&all, name, &format!("mesos.v1.{name}").replace("v1.v0.", ""), &mut seen);
    }
    assert!(
        seen.contains("TaskInfo mesos.TaskInfo") && seen.contains("TaskInfo mesos.v1.TaskInfo")
    );
}

fn task() -> Value {
    json!({
        "name": "é", "task_id": {"value": "t"}, "agent_id": {"value": "a"}, "data": "AP8=",
        "limits": {"cpus": {"value": "Infinity"}, "mem": {"value": 1.5}},
        "command": {"shell": false, "arguments": ["", "b"]},
        "health_check": {"type": "HTTP", "http": {"port": 80, "statuses": [200, 204]}},
        "max_completion_time": {"nanoseconds": -1},
    })
}

#[test]
fn each_kind_of_field_is_converted_in_both_directions() {
    assert_eq!(decode("TaskInfo", &encode("TaskInfo", &task())), Ok(task()));
    assert_eq!(encode("Value.Range", &json!({"begin": 1, "end": 300})), [8, 1, 16, 0xac, 2]);
}

#[test]
fn errors_name_the_field() {
    assert_eq!(decode("scheduler.Call", &[10, 0]).unwrap_err(), "framework_id: value is missing");
    let nested = (0..40).fold(json!({}), |parent, _| json!({ "parent": parent }));
    assert!(
        decode("ContainerID", &encode("ContainerID", &nested)).unwrap_err().ends_with("too deeply")
    );
}

#[test]
fn json_may_have_null_and_quoted_numbers() {
    let mut task =
        json!({"name": "1", "resources": null, "max_completion_time": {"nanoseconds": "5"}});
    normalize("TaskInfo", &mut task);
    assert_eq!(task, json!({"name": "1", "max_completion_time": {"nanoseconds": 5}}));
    let mut task = json!({"resources": {}, "limits": [{"key": "mem", "value": {"value": "1"}}]});
    normalize("TaskInfo", &mut task);
    assert_eq!(task, json!({"resources": [{}], "limits": {"mem": {"value": 1}}}));
}

proptest! {
    #[test]
    fn a_damaged_message_is_refused_or_can_be_written_again(at: prop::sample::Index, byte: u8) {
        let mut bytes = encode("TaskInfo", &task());
        *at.get_mut(&mut bytes) = byte;
        if let Ok(task) = decode("TaskInfo", &bytes) {
            prop_assert!(decode("TaskInfo", &encode("TaskInfo", &task)).is_ok());
        }
    }
}
