use super::task::task_info;
use super::task_group::launch_group;
use crate::core::{Effect, StatusUpdate, TaskRef};
use crate::secrets::Secrets;
use mesoform_endpoints::routes::PrivacyRules;
use mesoform_mesos::scheduler::{
    Accept, Acknowledge, CallBody, Decline, Kill, Reconcile, ReconcileTask, Revive, Suppress,
};
use mesoform_mesos::{AgentId, Binary, Filters, OfferId, Operation, TaskId, TaskState};
use std::time::Duration;

/// Converts an effect to a call of Mesos' scheduler API; `None` if the effect does not concern the
/// master. Tasks with a secret that cannot be read are not launched, and their status is added to `failed`.
pub fn call(
    effect: Effect,
    secrets: &Secrets,
    privacy: &PrivacyRules,
    failed: &mut Vec<StatusUpdate>,
) -> Option<CallBody> {
    let body = match effect {
        Effect::Reply { .. } | Effect::Probe(_) | Effect::ListReservations => return None,
        Effect::Accept { offer_id, mut operations, launches, refuse } => {
            let mut tasks = Vec::new();
            for launch in &launches {
                let is_private = privacy.apply(launch.app.published()).privacy.closes_host_ports();
                let built = match launch.app.pod() {
                    Some(pod) => launch_group(launch, pod, secrets, is_private)
                        .map(|group| operations.push(group)),
                    None => task_info(launch, secrets).map(|mut task| {
                        task.set_private(is_private);
                        tasks.push(task);
                    }),
                };
                if let Err(cause) = built {
                    let ids = launch.instance.live_task_ids().into_iter();
                    failed.extend(ids.map(|id| not_launched(id, &cause)));
                }
            }
            operations.extend((!tasks.is_empty()).then(|| Operation::launch(tasks)));
            CallBody::Accept(Accept {
                offer_ids: vec![OfferId::new(offer_id)],
                operations,
                filters: filters(refuse),
            })
        }
        Effect::Decline { offer_ids, refuse } => CallBody::Decline(Decline {
            offer_ids: offer_ids.into_iter().map(OfferId::new).collect(),
            filters: filters(refuse),
        }),
        Effect::Revive => CallBody::Revive(Revive::default()),
        Effect::Suppress => CallBody::Suppress(Suppress::default()),
        Effect::Kill(task) => CallBody::Kill(Kill {
            task_id: TaskId::new(task.task_id),
            agent_id: task.agent_id.map(AgentId::new),
            kill_policy: None,
        }),
        Effect::Acknowledge { task, uuid } => CallBody::Acknowledge(Acknowledge {
            agent_id: AgentId::new(task.agent_id?),
            task_id: TaskId::new(task.task_id),
            uuid: Binary(uuid),
        }),
        Effect::ReconcileAll => CallBody::Reconcile(Reconcile { tasks: Vec::new() }),
        Effect::Reconcile(tasks) => CallBody::Reconcile(Reconcile {
            tasks: tasks.into_iter().map(reconcile_task).collect(),
        }),
    };
    Some(body)
}

/// The status that an agent would send for a failed launch.
fn not_launched(task_id: String, cause: &str) -> StatusUpdate {
    StatusUpdate {
        task_id,
        agent_id: None,
        state: TaskState::Failed,
        uuid: None,
        message: cause.to_owned(),
        reason: None,
        healthy: None,
        addresses: Vec::new(),
    }
}

fn reconcile_task(task: TaskRef) -> ReconcileTask {
    ReconcileTask { task_id: TaskId::new(task.task_id), agent_id: task.agent_id.map(AgentId::new) }
}

fn filters(refuse: Duration) -> Option<Filters> {
    Some(Filters { refuse_seconds: Some(refuse.as_secs_f64()) })
}
