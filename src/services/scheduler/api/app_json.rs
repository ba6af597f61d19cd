use super::request::ApiRequest;
use super::task_counts::{TaskCounts, task_stats};
use super::volumes::local_volumes;
use crate::core::{CheckResult, View};
use crate::model::{AppDefinition, Deployment, Instance, Timestamp};
use serde_json::{Value, json};

/// The prefixes of `embed` that Marathon ignores, so that `apps.tasks` and `app.tasks` mean the
/// same.
const EMBED_PREFIXES: [&str; 3] = ["group.apps.", "apps.", "app."];

/// Which optional parts an app's JSON contains.
#[derive(Debug, Clone, Copy)]
pub struct Embed {
    pub tasks: bool,
    pub failure: bool,
    pub stats: bool,
    pub readiness: bool,
}

impl Embed {
    /// The parts that Marathon always includes for a single app.
    pub const SINGLE: Self = Self { tasks: true, failure: true, stats: false, readiness: false };

    /// The parts that a request asks for. Task counts and deployments are always included.
    pub fn of(request: &ApiRequest) -> Self {
        let has = |name: &str| request.params("embed").any(|embed| without_prefix(embed) == name);
        // As in Marathon, `failures` includes the tasks.
        let failures = has("failures");
        Self {
            tasks: failures || has("tasks"),
            failure: failures || has("lastTaskFailure"),
            stats: has("taskStats"),
            readiness: has("readiness"),
        }
    }
}

fn without_prefix(embed: &str) -> &str {
    EMBED_PREFIXES.iter().find_map(|prefix| embed.strip_prefix(prefix)).unwrap_or(embed)
}

/// The JSON for an app in `GET` responses.
pub fn app_json(view: &View, app: &AppDefinition, embed: Embed) -> Value {
    let mut value = app.to_json();
    let Some(fields) = value.as_object_mut() else { return value };
    if !app.is_app() {
        fields.insert("versionInfo".to_owned(), json!(app.version_info));
    }
    let state = &view.state;
    let counts = TaskCounts::of(view, state.instances_of(&app.id));
    fields.insert("tasksStaged".to_owned(), counts.staged.into());
    fields.insert("tasksRunning".to_owned(), counts.running.into());
    fields.insert("tasksHealthy".to_owned(), counts.healthy.into());
    fields.insert("tasksUnhealthy".to_owned(), counts.unhealthy.into());
    let deployments: Vec<Value> =
        state.locks(&app.id).map(|lock| json!({ "id": lock.deployment.id })).collect();
    fields.insert("deployments".to_owned(), deployments.into());
    if embed.tasks {
        let tasks: Vec<Value> = state.instances_of(&app.id).map(|i| task_json(view, i)).collect();
        fields.insert("tasks".to_owned(), tasks.into());
    }
    if embed.readiness {
        fields.insert("readinessCheckResults".to_owned(), readiness_json(view, app.id.as_str()));
    }
    if embed.stats {
        fields.insert("taskStats".to_owned(), task_stats(view, app, Timestamp::now()));
    }
    if let Some(failure) = state.failures.get(&app.id).filter(|_| embed.failure) {
        let failure = serde_json::to_value(&**failure).unwrap_or_default();
        fields.insert("lastTaskFailure".to_owned(), failure);
    }
    value
}

/// A deployment as `/v2/deployments` shows it.
pub fn deployment_json(view: &View, deployment: &Deployment) -> Value {
    let mut value = deployment.to_json(&view.unfinished);
    for action in value["currentActions"].as_array_mut().into_iter().flatten() {
        action["readinessCheckResults"] =
            readiness_json(view, action["app"].as_str().unwrap_or_default());
    }
    value
}

/// The results of the tasks that are not ready, and during a deployment also of its other tasks.
fn readiness_json(view: &View, app: &str) -> Value {
    let instances = view.state.instances.get(app).into_iter().flat_map(|all| all.values());
    let shown = instances.filter_map(|instance| {
        let is_deploying =
            view.state.locks(&instance.app).any(|it| it.deployment.version == instance.version);
        view.readiness.get(&instance.id).filter(|result| is_deploying || !result.ready)
    });
    json!(shown.filter(|result| !result.is_start_check).collect::<Vec<_>>())
}

/// The JSON for a task in `GET` responses.
pub fn task_json(view: &View, instance: &Instance) -> Value {
    let results = view.health.get(&instance.app).and_then(|results| results.get(&instance.id));
    let results = results.into_iter().flat_map(|checks| checks.iter());
    let results = results.filter(|check| check.alive.is_some());
    let results: Vec<Value> = results.map(|check| check_json(instance, check)).collect();
    let app = launched_app(view, instance);
    let is_unchecked = results.is_empty() && app.is_some_and(|app| !app.health_checks.is_empty());
    let addresses: Vec<Value> = instance.task_addresses.iter().map(|a| address_json(a)).collect();
    let mut task = json!({
        "appId": instance.app,
        "healthCheckResults": results,
        "host": instance.host,
        "id": instance.task_id(),
        "ipAddresses": addresses,
        "localVolumes": local_volumes(instance),
        "ports": instance.ports,
        "servicePorts": app.map(|app| app.service_ports()).unwrap_or_default(),
        "slaveId": instance.agent_id,
        "state": view.state_of(instance),
        "stagedAt": instance.staged_at,
        "version": instance.version,
        "role": "*",
    });
    // Omit `healthCheckResults` until there is a first result, for example after a leader change.
    // marathon-lb then keeps the task's last known health, whereas an empty list would remove the
    // task from the load balancer.
    if let Some(fields) = task.as_object_mut().filter(|_| is_unchecked) {
        fields.shift_remove("healthCheckResults");
    }
    let optional = [
        ("startedAt", instance.started_at.map(|at| at.to_string())),
        ("region", instance.attributes.get("@region").cloned()),
        ("zone", instance.attributes.get("@zone").cloned()),
    ];
    for (name, value) in optional {
        if let Some(value) = value {
            task[name] = value.into();
        }
    }
    task
}

pub fn address_json(address: &str) -> Value {
    let protocol = if address.contains(':') { "IPv6" } else { "IPv4" };
    json!({ "ipAddress": address, "protocol": protocol })
}

fn check_json(instance: &Instance, check: &CheckResult) -> Value {
    let mut result = json!({
        "alive": check.alive == Some(true),
        "consecutiveFailures": check.consecutive_failures,
        "instanceId": instance.id,
        "taskId": instance.task_id(),
    });
    let timestamps = [
        ("firstSuccess", check.first_success),
        ("lastFailure", check.last_failure),
        ("lastSuccess", check.last_success),
    ];
    for (name, at) in timestamps {
        if let Some(at) = at {
            result[name] = json!(at);
        }
    }
    if let Some(cause) = &check.last_failure_cause {
        result["lastFailureCause"] = cause.as_str().into();
    }
    result
}

/// The version of the app that the instance was launched from, or the current version if the older
/// version has been deleted.
fn launched_app<'a>(view: &'a View, instance: &Instance) -> Option<&'a AppDefinition> {
    let versions = view.state.versions.get(&instance.app);
    let launched = versions.and_then(|all| all.get(&instance.version));
    launched.or_else(|| view.state.apps.get(&instance.app)).map(|app| &**app)
}
