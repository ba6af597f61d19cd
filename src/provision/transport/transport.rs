use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::Result;
use crate::channel::Channel;

/// A connection that carries bytes in both directions.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// Starts commands on a host and connects their input and output.
///
/// To add an implementation, add a file beside `ssh/` and `local.rs`, a variant of
/// [`crate::ConnectionKind`], a value for `ansible_connection`, and a line in
/// [`crate::Connection::open`]. The implementation must limit its buffers, read the output while
/// the input is blocked, and report a lost connection as an error, never as EOF.
pub trait Transport: Send + Sync {
    /// Starts a command with the login shell of the user.
    fn start<'a>(&'a self, command: &'a str) -> BoxFuture<'a, Result<Channel>>;

    /// Opens a TCP connection from the host to `address`. Returns `None` if the transport cannot
    /// forward connections, or if the host forbids it.
    fn forward<'a>(
        &'a self,
        _address: &'a str,
        _port: u16,
    ) -> BoxFuture<'a, Result<Option<Box<dyn ByteStream>>>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Closes the connection. Commands that still run lose their input and output.
    fn close(&self) -> BoxFuture<'_, ()>;
}
