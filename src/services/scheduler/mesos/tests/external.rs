//! External volumes, from the definition to the task.

use super::{launch, task};
use crate::model::{AppDefinition, AppId, AppUpdate};
use serde_json::{Value, json};

fn definition(options: Value) -> Value {
    let external = json!({ "name": "db", "provider": "dvdi", "size": 10, "options": options });
    let volume = json!({ "containerPath": "/data", "mode": "RW", "external": external });
    json!({ "container": { "docker": { "image": "x" }, "volumes": [volume] } })
}

#[test]
fn the_driver_gets_size_and_options() {
    let definition = definition(json!({ "dvdi/driver": "rexray", "dvdi/iops": "150" }));
    let parameter = json!([{ "key": "iops", "value": "150" }, { "key": "size", "value": "10" }]);
    let volume =
        json!({ "driver": "rexray", "name": "db", "driver_options": { "parameter": parameter } });
    let source = &json!(task(definition.clone(), &[31000]))["container"]["volumes"][0]["source"];
    assert_eq!(*source, json!({ "type": "DOCKER_VOLUME", "docker_volume": volume }));

    let app = launch(definition, &[]).app;
    let strategy = app.replacement_strategy();
    assert_eq!((strategy.min_healthy(1), strategy.max_capacity(1)), (0, 1));
    assert!(app.needs_format_3());
    let stored: AppDefinition = serde_json::from_value(json!(*app)).unwrap();
    assert_eq!(stored.container, app.container);
}

#[test]
fn only_a_shared_volume_can_have_several_tasks() {
    let problems = |options: Value, field: &str, value: Value| {
        let mut definition = definition(options);
        definition[field] = value;
        let base = AppDefinition::with_defaults(AppId::parse("/db").unwrap());
        let app = AppUpdate::read(&definition).and_then(|update| update.apply_to(base));
        app.err().map(|problems| problems.to_json().to_string()).unwrap_or_default()
    };
    let driver = json!({ "dvdi/driver": "nfs" });
    let shared = json!({ "dvdi/driver": "nfs", "dvdi/shared": "true" });
    assert_eq!(problems(shared, "instances", json!(2)), "");
    let overlap = json!({ "minimumHealthCapacity": 1, "maximumOverCapacity": 1 });
    let volumes = &definition(driver.clone())["container"]["volumes"];
    for (problems, cause) in [
        (problems(driver.clone(), "instances", json!(2)), "must be 0 or 1"),
        (problems(driver.clone(), "upgradeStrategy", overlap), "not shared"),
        (
            problems(driver, "container", json!({ "type": "MESOS", "volumes": volumes })),
            "with an image",
        ),
        (problems(json!({}), "instances", json!(1)), "must name the volume driver"),
    ] {
        assert!(problems.contains(cause), "{problems}");
    }
}
