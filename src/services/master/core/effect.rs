use super::{AgentRecord, Policy};
use mesoform_mesos::AgentId;
use mesoform_mesos::agent_protocol::MasterMessage;
use mesoform_mesos::scheduler::Event;
use std::sync::Arc;

/// Identifies a stream of messages to an agent, or of events to a framework: the bits of a UUID. For
/// frameworks it is the `Mesos-Stream-Id`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u128);

/// An action for the engine, which carries out a list of them in order.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Send a message to an agent, for example to launch a task.
    Message { stream_id: StreamId, message: Box<MasterMessage> },
    /// Send an event to a framework, for example an offer.
    Event { stream_id: StreamId, event: Box<Event> },
    /// Send an event of the operator API.
    Publish { stream_id: StreamId, event: Arc<serde_json::Value> },
    /// Close the stream after everything that was sent before.
    Close { stream_id: StreamId },
    /// Change the registry, and call [`super::Core::handle_write_done`] when that is done.
    Write(RegistryWrite),
}

/// A change of the registry.
#[derive(Debug, Clone, PartialEq)]
pub enum RegistryWrite {
    Put(AgentRecord),
    Delete(AgentId),
    Policy(Arc<Policy>),
}

impl RegistryWrite {
    /// The agent whose record changes.
    pub fn agent_id(&self) -> Option<&AgentId> {
        match self {
            Self::Put(record) => Some(&record.id),
            Self::Delete(id) => Some(id),
            Self::Policy(_) => None,
        }
    }
}
