//! Tries the connections that the hosts of a cluster need. Uses only shell scripts, so that it works on bare hosts and
//! leaves nothing there.

mod containers;
mod listeners;
mod needs;
mod outside;
mod probe;
mod survey;

pub(crate) use containers::{BlockedPath, Container, Goal, try_from_containers};
pub(crate) use needs::{Need, Port, Purpose, needs_of};
pub(crate) use outside::{Outside, Target, try_from_here};
pub(crate) use probe::{Blocked, Prober, Route};
pub(crate) use survey::{Survey, survey, try_unused_udp};
