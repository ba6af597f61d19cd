//! A pod in Marathon's JSON.

use super::Pod;
use crate::model::{AppDefinition, Constraint};
use serde_json::{Value, json};

impl Pod {
    /// `common` is the definition that contains this pod.
    pub(in crate::model) fn to_json(&self, common: &AppDefinition) -> Value {
        let constraints: Vec<Value> = common.constraints.iter().map(constraint_json).collect();
        let mut pod = json!({
            "id": common.id,
            "labels": common.labels,
            "version": common.version,
            "user": common.user,
            "environment": common.env,
            "containers": self.containers,
            "secrets": common.secrets,
            "volumes": self.volumes,
            "networks": common.networks,
            "scaling": { "kind": "fixed", "instances": common.instances },
            "scheduling": {
                "backoff": {
                    "backoff": common.backoff_seconds,
                    "backoffFactor": common.backoff_factor,
                    "maxLaunchDelay": common.max_launch_delay_seconds,
                },
                "upgrade": common.upgrade_strategy,
                "placement": {
                    "constraints": constraints,
                    "acceptedResourceRoles": common.accepted_resource_roles,
                },
                "killSelection": common.kill_selection,
                "unreachableStrategy": common.unreachable_strategy,
            },
            "executorResources": self.executor_resources,
            "role": "*",
        });
        for container in pod["containers"].as_array_mut().into_iter().flatten() {
            container["resources"]["gpus"] = 0.into();
        }
        if let Some(fields) = pod.as_object_mut() {
            fields.retain(|_, value| !is_empty(value));
        }
        pod
    }
}

fn constraint_json(constraint: &Constraint) -> Value {
    let mut object = json!({ "fieldName": constraint.field, "operator": constraint.operator });
    if let Some(value) = &constraint.value {
        object["value"] = value.as_str().into();
    }
    object
}

fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
        _ => false,
    }
}
