use super::{DrainedHost, MasterStatus, Reports, SchedulerStatus, View};
use serde::Serialize;

/// Tasks on one host that the scheduler does not move, since they belong to another framework.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ForeignTasks {
    /// Id of the framework.
    pub framework: String,
    /// Name of the framework.
    pub name: String,
    pub tasks: usize,
}

/// The drained hosts, as the leading scheduler reports them.
pub fn drained_hosts(reports: &Reports) -> impl Iterator<Item = &DrainedHost> {
    schedulers(reports).filter(|view| view.leading).flat_map(|view| &view.drained)
}

/// The tasks of other frameworks on a host, as the leading master reports them.
pub fn foreign_tasks(reports: &Reports, hostname: &str) -> Vec<ForeignTasks> {
    let Some(master) = masters(reports).find(|view| view.leading) else { return Vec::new() };
    let scheduler_ids: Vec<&str> =
        schedulers(reports).filter_map(|view| view.framework_id.as_deref()).collect();
    let agents = master.agents.iter().filter(|agent| agent.hostname == hostname);
    let counts = agents.flat_map(|agent| &agent.frameworks);
    let foreign = counts.filter(|(id, _)| !scheduler_ids.contains(&id.as_str()));
    let name = |id: &String| {
        let entry = master.frameworks.iter().find(|framework| framework.id == *id);
        entry.map_or_else(|| id.clone(), |framework| framework.name.clone())
    };
    let tasks = foreign.map(|(id, tasks)| ForeignTasks {
        framework: id.clone(),
        name: name(id),
        tasks: *tasks,
    });
    tasks.collect()
}

fn views(reports: &Reports) -> impl Iterator<Item = &View> {
    let services = reports.values().flatten().flat_map(|report| report.services.values());
    services.filter_map(|service| service.view.as_ref())
}

fn schedulers(reports: &Reports) -> impl Iterator<Item = &SchedulerStatus> {
    views(reports).filter_map(|view| match view {
        View::Scheduler(view) => Some(view),
        _ => None,
    })
}

fn masters(reports: &Reports) -> impl Iterator<Item = &MasterStatus> {
    views(reports).filter_map(|view| match view {
        View::Master(view) => Some(view),
        _ => None,
    })
}
