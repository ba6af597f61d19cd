//! Posts unchanged definitions from guides and public repositories. Definitions with features that
//! mesoform does not support or mistakes that Marathon rejects must be rejected with an error that
//! names the field. All other definitions must be accepted, and the response must contain their
//! values.

use super::shared::files;
use crate::api::tests::test_scheduler::{TestResponse, scheduler};
use http::StatusCode;
use serde_json::Value;

#[tokio::test]
async fn guides_are_accepted() {
    for (name, text) in files("guides") {
        let response = post(&text).await;
        assert!(response.status.is_success(), "{name}: {} {}", response.status, response.body);
    }
}

#[tokio::test]
async fn public_definitions_are_accepted_or_refused_with_the_fields_name() {
    for (name, text) in files("public") {
        let response = post(&text).await;
        let Ok(definition) = serde_json::from_str::<Value>(&text) else {
            assert_eq!(response.status, StatusCode::BAD_REQUEST, "{name}");
            continue;
        };
        let refused = invalid_fields(&definition);
        if refused.is_empty() {
            assert!(response.status.is_success(), "{name}: {} {}", response.status, response.body);
            expect_same_values(&name, &definition, &response.json());
            continue;
        }
        assert_eq!(response.status, StatusCode::UNPROCESSABLE_ENTITY, "{name}: {}", response.body);
        for field in refused {
            assert!(
                response.body.contains(field),
                "{name} does not name {field}: {}",
                response.body
            );
        }
    }
}

/// Compares a posted app with the one in the response. Groups have none of these fields.
fn expect_same_values(name: &str, posted: &Value, returned: &Value) {
    for path in [
        "/cmd",
        "/args",
        "/instances",
        "/cpus",
        "/mem",
        "/disk",
        "/env",
        "/labels",
        "/constraints",
        "/upgradeStrategy",
        "/container/docker/image",
    ] {
        let value = |app: &Value| app.pointer(path).cloned().unwrap_or_default();
        let (posted, returned) = (value(posted), value(returned));
        assert!(is_same(&posted, &returned), "{name}: {path}: {posted} became {returned}");
    }
}

/// Whether `returned` has the values of `posted`. A posted number may be a string, and an empty
/// posted value may be missing in `returned`.
fn is_same(posted: &Value, returned: &Value) -> bool {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let number = |value: &Value| text(value).parse::<f64>().ok();
    match posted {
        Value::Null => true,
        Value::Object(fields) => fields.iter().all(|(name, value)| is_same(value, &returned[name])),
        Value::Array(items) => {
            items.iter().enumerate().all(|(n, item)| is_same(item, &returned[n]))
        }
        Value::String(empty) if empty.is_empty() => matches!(text(returned).as_str(), "" | "null"),
        _ => {
            text(posted) == text(returned)
                || number(posted).is_some_and(|n| number(returned) == Some(n))
        }
    }
}

/// Sends an app, a list of apps or a pod to `/v2/apps`, and a group to `/v2/groups`.
async fn post(text: &str) -> TestResponse {
    let scheduler = scheduler();
    let definition: Value = serde_json::from_str(text).unwrap_or_default();
    let has = |name: &str| definition.get(name).is_some();
    let path = if has("groups") || has("apps") { "/v2/groups" } else { "/v2/apps" };
    let method = if definition.is_array() { "PUT" } else { "POST" };
    scheduler.send(method, path, text).await
}

/// The fields for which a definition must be rejected.
fn invalid_fields(definition: &Value) -> Vec<&'static str> {
    let mut found = Vec::new();
    let set = |name: &str| definition.get(name).filter(|value| !value.is_null());
    let is_non_empty_list =
        |name: &str| set(name).and_then(Value::as_array).is_some_and(|l| !l.is_empty());
    let docker_network = &definition["container"]["docker"]["network"];
    for (is_refused, name) in [
        (is_non_empty_list("containers"), "containers"),
        (set("gpus").and_then(Value::as_f64).is_some_and(|gpus| gpus > 0.0), "gpus"),
        (set("cmd").is_some_and(|cmd| cmd == ""), "cmd"),
        (
            !docker_network.is_null() && is_non_empty_list("networks"),
            "container.docker.network and networks",
        ),
    ] {
        if is_refused {
            found.push(name);
        }
    }
    // Other fields are not searched: environments and labels may contain any names, and pods have
    // fields with the same names as apps.
    let inner = ["apps", "groups", "container", "volumes"].into_iter().filter_map(set);
    let listed = definition.as_array().into_iter().flatten();
    found.extend(inner.chain(listed).flat_map(invalid_fields));
    found
}
