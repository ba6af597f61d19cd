//! The protocols for the output of tasks and for commands in tasks. Agent, scheduler and command line share them.
//! - [`agent`]: the requests of a scheduler to an agent.
//! - [`exec`]: the frames between the command line and the executor of a task.
//! - [`forward`]: a TCP connection between the command line and a port of an instance.
//! - [`upgrade`]: HTTP connections that change to another protocol.

pub mod agent;
pub mod exec;
pub mod forward;
pub mod load;
pub mod transfer;
pub mod upgrade;
