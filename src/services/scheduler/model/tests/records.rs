//! The stored records of apps, as read by older and newer versions of mesoform.

use super::app;
use crate::model::{Action, AppDefinition, Deployment, OriginalApp, Target, Timestamp};
use crate::records::{FORMAT, decode, encode};
use serde_json::{Value, json};
use std::sync::Arc;

/// A record written by the last version of mesoform that had no containers. It must never be
/// regenerated.
const FORMAT_1: &str = include_str!("fixtures/app-format-1.json");

fn format(record: &str) -> u64 {
    serde_json::from_str::<Value>(record).unwrap()["format"].as_u64().unwrap()
}

#[test]
fn apps_without_newer_fields_are_stored_in_format_1() {
    let stored = FORMAT_1.trim_end();
    let decoded: AppDefinition = decode(stored.as_bytes()).unwrap();
    assert_eq!(encode(&decoded), stored);
}

#[test]
fn apps_with_fields_that_older_versions_would_drop_have_a_newer_format() {
    let image = json!({ "docker": { "image": "nginx" } });
    for (name, value) in [
        ("container", image),
        ("networks", json!([{ "mode": "container/bridge" }])),
        ("fetch", json!([{ "uri": "http://h/x" }])),
        ("secrets", json!({ "a": { "source": "b" } })),
        ("healthChecks", json!([{}])),
        ("dependencies", json!(["/db"])),
        ("acceptedResourceRoles", json!(["public"])),
        ("unreachableStrategy", json!("disabled")),
    ] {
        let app = app(json!({ "cmd": "x", name: value })).unwrap();
        let record = encode(&app);
        assert_eq!(format(&record), 2, "{name}");
        assert_eq!(decode::<AppDefinition>(record.as_bytes()).unwrap(), app);
        let original = OriginalApp {
            app: app.id.clone(),
            definition: Some(Arc::new(app.clone())),
            version: None,
        };
        let deployment = Deployment {
            id: "d".to_owned(),
            version: Timestamp::default(),
            targets: vec![Target {
                app: app.id,
                action: Action::Stop,
                step_number: 0,
                is_pod: false,
                since: None,
            }],
            originals: vec![original],
            inherited: Vec::new(),
            groups: Vec::new(),
            progress: Default::default(),
            release: Default::default(),
        };
        assert_eq!(format(&encode(&deployment)), 2, "{name}");
    }
}

#[test]
fn records_of_later_versions_are_refused() {
    let record = encode(&app(json!({ "cmd": "x" })).unwrap());
    let later = record.replace("{\"format\":1", &format!("{{\"format\":{}", FORMAT + 1));
    let error = decode::<AppDefinition>(later.as_bytes()).unwrap_err();
    assert!(error.contains("run the version of mesoform that wrote it"), "{error}");
}

#[test]
fn an_app_that_mounts_the_volumes_of_another_one_has_format_4() {
    let fields = json!({ "container": { "docker": { "image": "a" } }, "labels": { "MESOFORM_VOLUMES_OF": "/other" } });
    assert_eq!(format(&encode(&app(fields).unwrap())), 4);
}

#[test]
fn only_safeguards_that_are_on_keep_earlier_versions_out() {
    assert_eq!([false, true].map(|is_on| format(&encode(&is_on))), [1, 5]);
}
