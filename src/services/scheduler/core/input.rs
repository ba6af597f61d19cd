use super::{
    Command, Demand, Offer, ProbeResult, ReadinessProbeResult, RequestSource, ReservationList,
};
use crate::model::AppId;
use mesoform_mesos::TaskState;

/// An event for the core (the scheduler's state machine).
#[derive(Debug)]
pub enum Input {
    /// A command. The core answers with an `Effect::Reply` that has the same `id`.
    Command {
        id: u64,
        command: Command,
        source: RequestSource,
    },
    /// The master has accepted the subscription.
    Connected {
        framework_id: String,
        master: String,
    },
    /// The subscription has ended.
    Disconnected,
    Offers(Vec<Offer>),
    Update(StatusUpdate),
    /// The result of a health check that the scheduler has run.
    Probed(ProbeResult),
    ReadinessProbed(ReadinessProbeResult),
    /// All connected agents.
    Agents(Vec<Offer>),
    /// Measurements for the autoscaler.
    Demand(Vec<(AppId, Demand)>),
    /// The answer to [`super::View::survey`]: one offer for each agent, with the resources that no
    /// task uses. `None`: the master has not answered.
    UnusedResources(Option<Vec<Offer>>),
    /// The answer to [`super::View::task_request`]; `None`: the master has not answered.
    Tasks(Option<super::TaskList>),
    /// The answer to `Effect::ListReservations`.
    Reservations(ReservationList),
    /// The master has removed this agent. If the agent was lost before the current master was
    /// elected, the master does not know the agent's tasks, and reports them as lost only in
    /// response to a reconciliation.
    AgentLost(String),
    /// The masters have removed the framework and reject its id.
    FrameworkRemoved,
    /// The time from [`super::Core::next_wake`] has come.
    Wake,
}

/// The status of a task from the master.
#[derive(Debug, Clone, PartialEq)]
pub struct StatusUpdate {
    pub task_id: String,
    pub agent_id: Option<String>,
    pub state: TaskState,
    /// The id for the acknowledgement; `None` in responses to reconciliation.
    pub uuid: Option<Vec<u8>>,
    pub message: String,
    pub reason: Option<String>,
    /// The result of the executor's health check.
    pub healthy: Option<bool>,
    /// The addresses of the task, or of its host.
    pub addresses: Vec<String>,
}
