use std::net::SocketAddrV4;

use jiff::Timestamp;

/// An instance of an app.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    pub id: String,
    /// Name of the host.
    pub host: String,
    /// Address of the app; port 0 if it has no port on the host.
    pub address: SocketAddrV4,
    /// When the scheduler staged the task. All test hosts have the same clock.
    pub staged_at: Timestamp,
}
