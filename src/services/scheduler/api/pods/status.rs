//! The status of pods, their instances and their containers, as in Marathon's `podStatus.raml`.

use crate::api::event_json::condition;
use crate::api::volumes::local_volumes;
use crate::core::View;
use crate::model::{
    AppDefinition, AppId, Goal, Instance, InstanceId, PodContainer, PodResources, Task,
    TaskFailure, Timestamp, UnreachableStrategy,
};
use mesoform_mesos::TaskState;
use serde::Serialize;
use serde_json::{Value, json};

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct PodStatus {
    id: AppId,
    spec: Value,
    #[serde(flatten)]
    status: Status<Phase>,
    instances: Vec<InstanceStatus>,
    /// Only the last failure.
    termination_history: Vec<Value>,
}

/// The fields that the statuses of pods, instances and containers share.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Status<T> {
    status: T,
    status_since: Timestamp,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    last_updated: Timestamp,
    last_changed: Timestamp,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Phase {
    Staging,
    Stable,
    Degraded,
    Terminal,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct InstanceStatus {
    id: InstanceId,
    #[serde(flatten)]
    status: Status<Phase>,
    conditions: [Condition; 0],
    agent_hostname: String,
    agent_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    agent_region: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    agent_zone: Option<String>,
    resources: Resources,
    networks: Vec<NetworkStatus>,
    containers: Vec<ContainerStatus>,
    spec_reference: String,
    local_volumes: Vec<Value>,
    role: &'static str,
}

#[derive(Serialize)]
struct Resources {
    #[serde(flatten)]
    amounts: PodResources,
    gpus: u32,
}

#[derive(Serialize)]
struct NetworkStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    addresses: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ContainerStatus {
    name: String,
    #[serde(flatten)]
    status: Status<TaskState>,
    conditions: Vec<Condition>,
    /// The id of the task.
    container_id: String,
    endpoints: Vec<EndpointStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    resources: Option<Resources>,
    #[serde(skip_serializing_if = "Option::is_none")]
    termination: Option<Termination>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Condition {
    name: &'static str,
    value: String,
    reason: &'static str,
    last_changed: Timestamp,
    last_updated: Timestamp,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct EndpointStatus {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    allocated_host_port: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    healthy: Option<bool>,
}

#[derive(Serialize)]
struct Termination {
    message: String,
}

impl<T> Status<T> {
    fn new(status: T, since: Timestamp, message: Option<String>, now: Timestamp) -> Self {
        Self { status, status_since: since, message, last_updated: now, last_changed: since }
    }
}

impl PodStatus {
    pub fn of(view: &View, pod: &AppDefinition, now: Timestamp) -> Self {
        let state = &view.state;
        let instances = state.instances_of(&pod.id).chain(state.stopped_of(&pod.id));
        let instances: Vec<_> =
            instances.map(|it| InstanceStatus::of(view, pod, it, now)).collect();
        let stable = instances.iter().filter(|it| it.status.status == Phase::Stable).count();
        let phase =
            if stable < state.wanted_instances(pod) { Phase::Degraded } else { Phase::Stable };
        let since = instances.iter().map(|it| it.status.status_since).max().unwrap_or(pod.version);
        let message = view.app_problem(&pod.id, now).map(|problem| problem.cause);
        Self {
            id: pod.id.clone(),
            spec: pod.to_json(),
            status: Status::new(phase, since, message, now),
            instances,
            termination_history: Vec::from_iter(state.failures.get(&pod.id).map(|it| history(it))),
        }
    }
}

/// The start of the failed instance is not kept, so `startedAt` is the version that it ran.
fn history(failure: &TaskFailure) -> Value {
    json!({
        "instanceID": InstanceId::of_task(&failure.task_id).map(|(id, _)| id),
        "startedAt": failure.version,
        "terminatedAt": failure.timestamp,
        "message": failure.message,
        "containers": [{
            "containerId": failure.task_id,
            "lastKnownState": failure.state,
            "termination": { "message": failure.message },
        }],
    })
}

impl InstanceStatus {
    fn of(view: &View, current: &AppDefinition, instance: &Instance, now: Timestamp) -> Self {
        let launched = view.state.launched_from(instance);
        let pod = launched.as_deref().unwrap_or(current);
        let state = view.state_of(instance);
        let containers = instance.tasks.iter().map(|task| {
            let is_unreachable = state == TaskState::Unreachable && !task.has_ended();
            let state = if is_unreachable { state } else { task.state };
            ContainerStatus::of(pod, instance, task, state, now)
        });
        let containers: Vec<ContainerStatus> = containers.collect();
        let is_unhealthy =
            containers.iter().flat_map(|it| &it.conditions).any(|it| it.value != "true");
        let (phase, message) = match state {
            TaskState::Unreachable => {
                (Phase::Degraded, Some("pod instance has become unreachable"))
            }
            _ if instance.goal != Goal::Running || instance.stopped_at.is_some() => {
                (Phase::Terminal, None)
            }
            TaskState::Staging | TaskState::Starting => (Phase::Staging, None),
            TaskState::Running if is_unhealthy => {
                (Phase::Degraded, Some("at least one container is not healthy"))
            }
            TaskState::Running => (Phase::Stable, None),
            _ => (Phase::Terminal, None),
        };
        let since = instance.stopped_at.or(instance.unreachable_since).or(instance.started_at);
        let network = NetworkStatus {
            name: pod.networks.iter().find_map(|network| network.name.clone()),
            addresses: instance.task_addresses.clone(),
        };
        let amounts = PodResources { cpus: pod.cpus, mem: pod.mem, disk: pod.disk };
        Self {
            id: instance.id.clone(),
            status: Status::new(
                phase,
                since.unwrap_or(instance.staged_at),
                message.map(Into::into),
                now,
            ),
            conditions: [],
            agent_hostname: instance.host.clone(),
            agent_id: instance.agent_id.clone(),
            agent_region: instance.attributes.get("@region").cloned(),
            agent_zone: instance.attributes.get("@zone").cloned(),
            resources: Resources { amounts, gpus: 0 },
            networks: Vec::from_iter(Some(network).filter(|it| !it.addresses.is_empty())),
            containers,
            spec_reference: format!("/v2/pods{}::versions/{}", pod.id, instance.version),
            local_volumes: local_volumes(instance),
            role: "*",
        }
    }
}

impl ContainerStatus {
    fn of(
        pod: &AppDefinition,
        instance: &Instance,
        task: &Task,
        state: TaskState,
        now: Timestamp,
    ) -> Self {
        let mut containers = pod.pod().into_iter().flat_map(|pod| &pod.containers);
        let live = containers.find(|it| it.name == task.name).filter(|_| !task.has_ended());
        let since = task.finished_at.or(task.started_at).unwrap_or(instance.staged_at);
        let is_checked =
            live.is_some_and(|it| it.health_check.is_some()) && task.started_at.is_some();
        let health = is_checked.then(|| Condition {
            name: "healthy",
            value: (task.healthy == Some(true)).to_string(),
            reason: match task.healthy {
                Some(_) => "health-reported-by-mesos",
                None => "health-unreported-by-mesos",
            },
            last_changed: since,
            last_updated: now,
        });
        Self {
            name: task.name.clone(),
            status: Status::new(state, since, None, now),
            conditions: Vec::from_iter(health),
            container_id: instance.task_id_of(&task.name),
            endpoints: live.map(|it| endpoints(pod, instance, it, task)).unwrap_or_default(),
            resources: live.map(|it| Resources { amounts: it.resources, gpus: 0 }),
            termination: task.has_ended().then(|| Termination { message: task.message.clone() }),
        }
    }
}

fn endpoints(
    pod: &AppDefinition,
    instance: &Instance,
    container: &PodContainer,
    task: &Task,
) -> Vec<EndpointStatus> {
    let checked = container.health_check.as_ref().and_then(|check| check.endpoint());
    let ports = pod.ports_of_container(container, instance).into_iter();
    let status = ports.map(|assigned| EndpointStatus {
        name: assigned.port.name.unwrap_or_default().to_owned(),
        allocated_host_port: assigned.host,
        healthy: task.healthy.filter(|_| assigned.port.name == checked),
    });
    status.collect()
}

/// An instance as it was before its kill, as in Marathon's `instance.raml`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct KilledInstance {
    instance_id: InstanceId,
    state: Value,
    agent_info: Value,
    run_spec_version: Timestamp,
    unreachable_strategy: UnreachableStrategy,
}

impl KilledInstance {
    pub fn of(pod: &AppDefinition, instance: &Instance) -> Self {
        let condition = condition(instance.state);
        let since = instance.started_at.unwrap_or(instance.staged_at);
        let (host, agent_id) = (&instance.host, &instance.agent_id);
        Self {
            instance_id: instance.id.clone(),
            state: json!({ "condition": condition, "since": since, "goal": "Running" }),
            agent_info: json!({ "host": host, "agentId": agent_id, "attributes": [] }),
            run_spec_version: instance.version,
            unreachable_strategy: pod.unreachable_strategy,
        }
    }
}
