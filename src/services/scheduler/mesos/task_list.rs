//! What the scheduler needs to take a task over: writes it into new tasks, and reads it from the
//! master's list.

use crate::core::{ListedTask, TaskList};
use crate::model::{
    AppDefinition, Instance, LocalVolume, RestartRule, UnreachableStrategy, Volume,
};
use mesoform_mesos::{Extra, Keeping, Offer, Port, Resources, TaskInfo, TaskState};
use serde::Deserialize;

/// Fields of `TaskInfo` that masters and agents keep, and that no public API shows.
const FINGERPRINT: &str = "mesoform_fingerprint";
const INDEX: &str = "mesoform_index";
const NUMBER: &str = "mesoform_number";

/// The answer of `/mesoform/live-tasks`.
#[derive(Deserialize)]
pub struct LiveTasks {
    agents: Vec<Agent>,
    is_complete: bool,
}

#[derive(Deserialize)]
struct Agent {
    offer: Offer,
    tasks: Vec<(TaskInfo, TaskState)>,
}

pub fn takeover_fields(app: &AppDefinition, instance: &Instance) -> Extra {
    let fingerprint = (!app.id.is_job_run())
        .then(|| (FINGERPRINT.to_owned(), app.fingerprint(&instance.id).into()));
    fingerprint
        .into_iter()
        .chain(instance.index.map(|index| (INDEX.to_owned(), index.into())))
        .chain(instance.number.map(|number| (NUMBER.to_owned(), number.into())))
        .chain(keeping(app, instance).map(Keeping::field))
        .collect()
}

fn keeping(app: &AppDefinition, instance: &Instance) -> Option<Keeping> {
    let mut volumes = app.container.iter().flat_map(|it| &it.volumes);
    let is_unique = instance.reservation.is_some()
        || volumes.any(|it| matches!(it, Volume::External { .. }))
        || app.is_single_instance()
        || app.has_stable_index()
        || matches!(app.unreachable_strategy, UnreachableStrategy::Wait(_));
    (app.restart_rule() == RestartRule::Always).then_some(if is_unique {
        Keeping::Unique
    } else {
        Keeping::MayOverlap
    })
}

pub fn read_task_list(list: LiveTasks) -> TaskList {
    let agents = list.agents.into_iter().map(|Agent { offer, tasks }| {
        (
            super::read_offer(offer),
            tasks.iter().map(|(task, state)| read_task(task, *state)).collect(),
        )
    });
    TaskList { agents: agents.collect(), is_complete: list.is_complete }
}

pub fn read_task(task: &TaskInfo, state: TaskState) -> ListedTask {
    let is_on_host = |port: &&Port| {
        port.labels.as_ref().and_then(|it| it.get("network-scope")) != Some("container")
    };
    let listed =
        task.discovery.iter().flat_map(|it| &it.ports).flat_map(|it| &it.ports).filter(is_on_host);
    let mut ports: Vec<(_, u16)> =
        listed.filter_map(|it| Some((it.name.clone(), it.number.try_into().ok()?))).collect();
    // A port has an entry for each protocol.
    ports.dedup();
    // The volumes of a pod belong to its executor.
    let resources = task.executor.as_ref().map_or(&task.resources, |executor| &executor.resources);
    ListedTask {
        id: task.task_id.value.clone(),
        state,
        ports,
        volumes: Resources::read(resources)
            .unwrap_or_default()
            .volumes()
            .map(LocalVolume::from)
            .collect(),
        fingerprint: task.extra.get(FINGERPRINT).and_then(|it| it.as_str()).map(str::to_owned),
        number: task.extra.get(NUMBER).and_then(|it| it.as_u64()?.try_into().ok()),
        index: task.extra.get(INDEX).and_then(|it| it.as_u64()?.try_into().ok()),
    }
}
