//! The tasks that the scheduler launches for the apps in public guides (`model/tests/shared.rs`).

use super::task;
use crate::model::tests::shared::files;
use serde_json::{Value, json};

/// The apps of a definition, which may be a group.
fn apps(definition: Value) -> Vec<Value> {
    let inner = ["apps", "groups"].into_iter().filter_map(|name| definition.get(name)?.as_array());
    let inner: Vec<Value> = inner.flatten().cloned().flat_map(apps).collect();
    if inner.is_empty() { vec![definition] } else { inner }
}

#[test]
fn guides_apps_become_the_expected_tasks() {
    for (name, text) in files("guides") {
        let tasks: Vec<Value> = apps(serde_json::from_str(&text).unwrap())
            .into_iter()
            .map(|app| json!(task(app, &[31005])))
            .collect();
        insta::assert_json_snapshot!(name.trim_end_matches(".json"), tasks);
    }
}
