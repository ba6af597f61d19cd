mod containers;
mod ports;
mod public_apps;
mod records;
mod schemas;
pub mod shared;
mod shown;

use super::{
    AppDefinition, AppId, AppUpdate, Extent, HealthCheck, InstanceId, Timestamp, UpgradeStrategy,
};
use proptest::prelude::*;
use serde_json::{Value, json};
use uuid::Uuid;

/// The app `/web` after it was created with the fields in `value`.
fn app(value: Value) -> Result<AppDefinition, String> {
    let base = AppDefinition::with_defaults(AppId::parse("/web").unwrap());
    let update = AppUpdate::read(&value).map_err(|p| p.to_json().to_string())?;
    update.apply_to(base).map_err(|p| p.to_json().to_string())
}

/// Checks that the error for this definition contains the path of the invalid field.
fn expect_refused(value: Value, path: &str) {
    let error = app(value.clone()).expect_err(&value.to_string());
    assert!(error.contains(&format!("\"{path}\"")), "{value}: {error}");
}

#[test]
fn paths_are_read_as_marathon_reads_them() {
    for (text, id) in [
        ("web", "/web"),
        ("/web/", "/web"),
        ("//shop///web", "/shop/web"),
        ("/a/../b", "/b"),
        ("/v1.2/web-1", "/v1.2/web-1"),
    ] {
        assert_eq!(AppId::parse(text).unwrap().as_str(), id);
    }
    for text in ["", "/", "/Web", "/we b", "/-web", "/web-", "/a//tasks", "/a/_b", "/a/restart"] {
        assert!(AppId::parse(text).is_err(), "{text}");
    }
    assert!(AppId::parse(&"x".repeat(300)).is_err());
}

#[test]
fn a_task_id_contains_its_app() {
    let app = AppId::parse("/shop/web-1.x").unwrap();
    let id = InstanceId::new(&app, Uuid::nil());
    let task = "shop_web-1.x.instance-00000000-0000-0000-0000-000000000000._app.1";
    assert_eq!(super::Instance::for_test(&app).task_id(), task);
    for task in [task, id.as_str(), &format!("{id}.instance-1.12")] {
        assert_eq!(InstanceId::of_task(task), Some((id.clone(), app.clone())));
    }
    let run = AppId::of_job_run("ä_Tasks", 1);
    let id = InstanceId::new(&run, Uuid::nil());
    assert_eq!(InstanceId::of_task(id.as_str()), Some((id, run)));
    for foreign in ["", "x", "x.instance-1._app.1", "other-framework.task"] {
        assert_eq!(InstanceId::of_task(foreign), None);
    }
}

#[test]
fn apps_from_public_sources_are_read() {
    let echo = json!({
        "id": "basic-0", "cmd": "while [ true ] ; do echo 'Hello Folks!' ; sleep 5 ; done",
        "cpus": 0.1, "mem": 16.0, "instances": 1,
    });
    assert_eq!(app(echo).unwrap().cpus, 0.1);
    let old = json!({ "cmd": "x", "cpus": ".25", "mem": "64", "ports": [0], "uris": [] });
    let old = app(old).unwrap();
    assert_eq!((old.cpus, old.mem), (0.25, 64.0));
    assert_eq!(old.port_definitions.len(), 1);
}

#[test]
fn health_checks_have_the_defaults_of_marathon() {
    let checks =
        json!([{}, { "protocol": "COMMAND", "command": { "value": "true" }, "path": null }]);
    let checks = app(json!({ "cmd": "x", "healthChecks": checks })).unwrap().health_checks;
    assert_eq!(checks[0], HealthCheck { port_index: Some(0), ..HealthCheck::default() });
    assert_eq!(checks[1].command.as_ref().unwrap().value, "true");
    assert!(checks[1].protocol.is_run_by_executor() && checks[1].ignore_http_1xx.is_none());
}

#[test]
fn relative_dependencies_start_at_the_group() {
    let value = json!({ "id": "web", "dependencies": ["db", "/other", "../x"] });
    let (id, update) = AppUpdate::read_with_id(&value, "/shop", Extent::Complete).unwrap();
    assert_eq!(id.as_str(), "/shop/web");
    let dependencies: Vec<String> =
        update.dependencies.unwrap().iter().map(AppId::to_string).collect();
    assert_eq!(dependencies, ["/shop/db", "/other", "/x"]);
}

#[test]
fn features_that_are_not_supported_are_refused() {
    for (name, value) in [
        ("containers", json!([{ "name": "web" }])),
        ("gpus", json!(1)),
        ("executor", json!("/bin/mine")),
    ] {
        expect_refused(json!({ "cmd": "x", name: value }), &format!("/{name}"));
    }
}

#[test]
fn validation_errors_name_their_field() {
    expect_refused(json!({}), "/");
    expect_refused(json!({ "cmd": "x", "args": ["y"] }), "/");
    expect_refused(json!({ "cmd": "" }), "/cmd");
    expect_refused(json!({ "cmd": 5 }), "/cmd");
    expect_refused(json!({ "cmd": "x", "cpus": 0 }), "/cpus");
    expect_refused(json!({ "cmd": "x", "cpus": "many" }), "/cpus");
    expect_refused(json!({ "cmd": "x", "mem": -1 }), "/mem");
    expect_refused(json!({ "cmd": "x", "instances": -1 }), "/instances");
    expect_refused(json!({ "cmd": "x", "instances": 1.5 }), "/instances");
    expect_refused(json!({ "cmd": "x", "ports": [80, 80] }), "/portDefinitions");
    expect_refused(json!({ "cmd": "x", "ports": [70000] }), "/ports");
    expect_refused(json!({ "cmd": "x", "backoffFactor": 0.5 }), "/backoffFactor");
    expect_refused(
        json!({ "cmd": "x", "upgradeStrategy": { "minimumHealthCapacity": 2 } }),
        "/upgradeStrategy/minimumHealthCapacity",
    );
    expect_refused(json!({ "cmd": "x", "constraints": [["hostname", "NEAR"]] }), "/constraints(0)");
    expect_refused(json!({ "cmd": "x", "constraints": [["a", "LIKE", "("]] }), "/constraints(0)");
    expect_refused(json!({ "cmd": "x", "constraints": [["a"]] }), "/constraints(0)");
    expect_refused(json!({ "cmd": "x".repeat(200_000) }), "/");
    expect_refused(json!([]), "/");
}

#[test]
fn all_mistakes_are_reported_together() {
    let error =
        app(json!({ "cmd": 1, "cpus": "x", "healthChecks": [{ "port": -1 }] })).unwrap_err();
    for path in ["/cmd", "/cpus", "/healthChecks(0)/port"] {
        assert!(error.contains(path), "{error}");
    }
}

#[test]
fn timestamps_are_written_with_milliseconds() {
    let timestamp: Timestamp = "2015-09-29T15:59:51.164Z".parse().unwrap();
    assert_eq!(timestamp.to_string(), "2015-09-29T15:59:51.164Z");
    assert_eq!(Timestamp::from_millis(1_000).to_string(), "1970-01-01T00:00:01.000Z");
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_upgrade_can_always_launch_or_kill_an_instance(
        instances in 0..1000usize, health in 0.0..=1.0f64, over in 0.0..=1.0f64,
    ) {
        let strategy =
            UpgradeStrategy { minimum_health_capacity: health, maximum_over_capacity: over };
        prop_assert!(strategy.max_capacity(instances) > strategy.min_healthy(instances) || instances == 0);
        prop_assert!(strategy.min_healthy(instances) <= instances);
    }

    #[test]
    fn safe_paths_convert_back_to_the_app_id(parts in prop::collection::vec("[a-z0-9]([a-z0-9-]{0,8}[a-z0-9])?", 1..5)) {
        prop_assume!(!["tasks", "restart", "versions"].contains(&parts[parts.len() - 1].as_str()));
        let id = AppId::parse(&parts.join("/")).unwrap();
        prop_assert_eq!(AppId::from_safe_path(&id.safe_path()), Some(id));
    }

    #[test]
    fn arbitrary_json_causes_no_panic(text in "\\PC*", number in any::<f64>()) {
        for name in ["id", "cmd", "args", "env", "ports", "constraints", "cpus", "instances", "version"] {
            let _ = app(json!({ name: text }));
            let _ = app(json!({ name: [text] }));
            let _ = app(json!({ name: number }));
            let _ = app(json!({ name: { "x": number } }));
        }
        let _ = app(json!({ "cmd": "x", "constraints": [["a", "LIKE", text]] }));
    }
}
