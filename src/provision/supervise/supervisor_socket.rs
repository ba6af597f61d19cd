use std::io;
use std::net::Shutdown;
use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;
use tokio::io::AsyncReadExt;

/// Lets all started processes detect the end of the supervisor, by the file descriptor in the variable `SUPERVISOR_FD`.
///
/// This is a socket pair instead of a pipe, so that the supervisor also notices when the last
/// process has closed its end.
pub(crate) struct SupervisorSocket {
    own_end: UnixStream,
    /// The end that units inherit.
    unit_end: OwnedFd,
}

impl SupervisorSocket {
    pub fn new() -> io::Result<Self> {
        let (own_end, unit_end) = UnixStream::pair()?;
        Ok(Self { own_end, unit_end: unit_end.into() })
    }

    /// The descriptor for units. It has the close-on-exec flag, which must be removed between fork
    /// and exec.
    pub fn for_units(&self) -> RawFd {
        self.unit_end.as_raw_fd()
    }

    /// Shuts down the supervisor's end for writing, so that all processes see EOF and exit. Returns
    /// whether the processes have exited within `limit`.
    pub async fn close(self, limit: Duration) -> bool {
        // Close the supervisor's copy of the units' end. Otherwise the socket would stay open after
        // the last process has ended.
        drop(self.unit_end);
        let all_ended = async {
            self.own_end.shutdown(Shutdown::Write)?;
            self.own_end.set_nonblocking(true)?;
            let mut socket = tokio::net::UnixStream::from_std(self.own_end)?;
            // Ignore unexpected data.
            while socket.read(&mut [0; 256]).await? > 0 {}
            Ok::<(), io::Error>(())
        };
        matches!(tokio::time::timeout(limit, all_ended).await, Ok(Ok(())))
    }
}
