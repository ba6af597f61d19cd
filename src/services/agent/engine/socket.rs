use std::io::ErrorKind;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

/// Whether a process has an engine's socket open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SocketState {
    /// There is no socket that this process may use.
    Missing,
    /// The file is left from a process that has ended.
    Closed,
    Open,
}

impl SocketState {
    /// A connection would make systemd start the engine. So this function uses the wrong type of
    /// socket, which the kernel rejects with `EPROTOTYPE` if the socket is open.
    pub fn of(socket: &Path) -> Self {
        let connected = UnixDatagram::unbound().and_then(|probe| probe.connect(socket));
        match connected.map_err(|error| error.kind()) {
            Err(
                ErrorKind::NotFound
                | ErrorKind::NotADirectory
                | ErrorKind::PermissionDenied
                | ErrorKind::InvalidInput,
            ) => Self::Missing,
            Err(ErrorKind::ConnectionRefused) => Self::Closed,
            _ => Self::Open,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[test]
    fn the_state_is_found_without_a_connection() {
        let dir = tempfile::tempdir().unwrap();
        let socket = dir.path().join("engine.sock");
        assert_eq!(SocketState::of(&socket), SocketState::Missing);
        let listener = UnixListener::bind(&socket).unwrap();
        assert_eq!(SocketState::of(&socket), SocketState::Open);
        listener.set_nonblocking(true).unwrap();
        assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
        drop(listener);
        assert_eq!(SocketState::of(&socket), SocketState::Closed);
    }
}
