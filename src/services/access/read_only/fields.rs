//! Hides the values that may be secrets in a JSON document. The structure stays, so that clients
//! can still parse the document.

use mesoform_api::deploy::HIDDEN;
use mesoform_api::labels::may_be_secret;
use serde_json::{Map, Value};

/// The fields of an app whose texts are shown. All others are hidden, among them `env`, `secrets`,
/// `cmd`, `args` and `fetch`.
const APP_FIELDS: &[&str] = &[
    "acceptedResourceRoles",
    "constraints",
    "container",
    "dependencies",
    "deployments",
    "executor",
    "healthChecks",
    "id",
    "killSelection",
    "labels",
    "lastTaskFailure",
    "networks",
    "portDefinitions",
    "readinessCheckResults",
    "readinessChecks",
    "residency",
    "resourceLimits",
    "role",
    "taskStats",
    "tasks",
    "unreachableStrategy",
    "user",
    "version",
    "versionInfo",
];

/// The same for a pod.
const POD_FIELDS: &[&str] = &[
    "containers",
    "deployments",
    "executorResources",
    "id",
    "labels",
    "lastTaskFailure",
    "networks",
    "role",
    "scaling",
    "scheduling",
    "taskStats",
    "tasks",
    "user",
    "version",
    "versionInfo",
    "volumes",
];

/// Fields that are hidden wherever they appear: in checks, containers and Mesos' tasks.
const SECRET_FIELDS: &[&str] = &[
    "args",
    "artifacts",
    "body",
    "cmd",
    "command",
    "credential",
    "env",
    "environment",
    "fetch",
    "uris",
];

/// Whether a query parameter filters by a hidden field, so that its results would reveal the values.
pub(super) fn is_secret_filter(parameter: &str, value: &str) -> bool {
    SECRET_FIELDS.contains(&parameter) && !value.is_empty()
}

/// The filtered document. `None` if `json` is invalid.
pub(super) fn filter(json: &[u8]) -> Option<Vec<u8>> {
    let mut document = serde_json::from_slice(json).ok()?;
    hide_secrets(&mut document);
    serde_json::to_vec(&document).ok()
}

/// Replaces the values that a read-only token must not see.
pub fn hide_secrets(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(hide_secrets),
        Value::Object(object) => filter_object(object),
        _ => {}
    }
}

fn filter_object(object: &mut Map<String, Value>) {
    let has = |name: &str| object.contains_key(name);
    let is_app = has("id") && has("instances") && has("backoffFactor");
    let is_pod = has("id") && has("containers") && has("scheduling");
    for (name, value) in object {
        match name.as_str() {
            // Users choose the keys of these, so the keys are no fields.
            "labels" | "attributes" => hide_secret_labels(value),
            // These are fields of jobs.
            "arguments" | "environmentVariables" | "secrets" => hide(value),
            // The options of `docker run`, such as `env`.
            "parameters" => {
                let parameters = value.as_array_mut().into_iter().flatten();
                parameters.filter_map(|parameter| parameter.get_mut("value")).for_each(hide);
            }
            // The options of a volume driver may contain the password of a file server.
            "options" | "driver_options" => hide(value),
            name if SECRET_FIELDS.contains(&name) => hide(value),
            name if is_app && !APP_FIELDS.contains(&name) => hide(value),
            name if is_pod && !POD_FIELDS.contains(&name) => hide(value),
            _ => hide_secrets(value),
        }
    }
}

/// Marathon has a map of labels, and Mesos a list of keys and values.
fn hide_secret_labels(labels: &mut Value) {
    match labels {
        Value::Array(pairs) => pairs.iter_mut().for_each(hide_secret_labels),
        Value::Object(map) => {
            let is_secret_pair = map.get("key").and_then(Value::as_str).is_some_and(may_be_secret);
            for (name, value) in map {
                match may_be_secret(name) || is_secret_pair && name == "value" {
                    true => hide(value),
                    false => hide_secret_labels(value),
                }
            }
        }
        _ => {}
    }
}

/// Replaces each text. Keys, numbers and booleans stay.
fn hide(value: &mut Value) {
    match value {
        Value::String(text) => HIDDEN.clone_into(text),
        Value::Array(items) => items.iter_mut().for_each(hide),
        Value::Object(object) => object.values_mut().for_each(hide),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_in_labels_are_hidden() {
        let document = |hash: &str| {
            let of_task = serde_json::json!([{ "key": "HAPROXY_0_AUTH", "value": hash }]);
            serde_json::json!([{ "labels": { "HAPROXY_0_AUTH": hash, "a": "b" } }, { "labels": of_task }])
        };
        let mut shown = document("realm:user:hash");
        hide_secrets(&mut shown);
        assert_eq!(shown, document(HIDDEN));
    }
    use serde_json::json;

    fn app(secret: &str) -> Value {
        json!({
            "id": "/db", "instances": 2, "backoffFactor": 1.15,
            "cmd": secret, "args": [secret], "laterField": { "a": [secret] },
            "env": { "KEY": secret, "labels": secret, "REF": { "secret": secret } },
            "fetch": [{ "uri": secret, "extract": true }],
            "labels": { "env": "production" },
            "healthChecks": [{ "protocol": "COMMAND", "command": { "value": secret } }],
            "container": { "docker": { "image": "db:1", "parameters": [{ "key": "env", "value": secret }] } },
        })
    }

    #[test]
    fn secrets_are_hidden_at_any_depth_and_all_else_stays() {
        let task =
            |secret| json!({ "id": "t", "health_check": { "command": { "value": secret } } });
        let document = |secret| json!({ "plan": { "target": { "groups": [{ "apps": [app(secret)] }] } }, "tasks": [task(secret)] });
        let filtered = filter(document("hunter2").to_string().as_bytes()).unwrap();
        assert_eq!(serde_json::from_slice::<Value>(&filtered).unwrap(), document(HIDDEN));
    }
}
