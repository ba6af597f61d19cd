//! The gRPC server for a voter's client port and peer port. It verifies the certificates of its
//! clients.

mod caller;
mod connection;
mod incoming;
mod serve;
#[cfg(test)]
mod tests;

#[cfg(test)]
pub use caller::Caller;
pub use caller::caller;
pub use serve::GrpcServer;

use crate::error::{QuorumError, Result};
use std::net::SocketAddr;
use tokio::net::{TcpListener, TcpSocket};

/// Binds a port.
///
/// # Errors
/// The port is in use, or this user may not bind it.
pub fn listen(address: SocketAddr) -> Result<TcpListener> {
    let bind = || {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        // Otherwise the port would be blocked after a restart by connections of the previous process.
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        socket.listen(1024)
    };
    bind().map_err(|e| QuorumError::Listen { address, cause: e.to_string() })
}
