//! The scheduler as a Mesos framework: converts between Mesos' messages and the types of the core
//! (the scheduler's state machine).

mod calls;
mod connection;
mod container;
mod environment;
mod health;
mod offers;
mod task;
mod task_group;
mod task_list;

pub use connection::{DescribeFramework, FrameworkConnection, ListReservations};
pub use offers::{offer as read_offer, reservations as read_reservations};
pub use task_list::read_task_list;

#[cfg(test)]
mod tests;
