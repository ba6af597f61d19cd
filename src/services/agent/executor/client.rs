use super::protocol::{ExecutorMessage, ExecutorRequest, MAX_LINE};
use std::io::{ErrorKind, Read as _, Write as _};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;

/// A connection to the executor, usually from the agent.
pub struct Client {
    stream: UnixStream,
    unread: Vec<u8>,
    /// Whether the client has acknowledged the exit.
    pub acknowledged: bool,
    /// Whether the client has disconnected, or sent invalid data.
    pub is_closed: bool,
}

/// The client has disconnected, or does not read its messages.
pub struct Disconnected;

impl Client {
    pub fn new(stream: UnixStream) -> std::io::Result<Self> {
        stream.set_nonblocking(true)?;
        Ok(Self { stream, unread: Vec::new(), acknowledged: false, is_closed: false })
    }

    /// Sends a message without waiting. Messages are few and short, so if the socket's buffer is full, the client does
    /// not read, and counts as disconnected.
    pub fn send(&mut self, message: &ExecutorMessage) -> Result<(), Disconnected> {
        let mut line = serde_json::to_vec(message).map_err(|_| Disconnected)?;
        line.push(b'\n');
        match self.stream.write_all(&line) {
            // The client's last requests may still be buffered. `read` returns them, and then detects EOF.
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            sent => sent.map_err(|_| Disconnected),
        }
    }

    /// The requests that were received since the last call. Sets `is_closed` at the end of the
    /// connection; the requests before it are valid.
    pub fn read(&mut self) -> Vec<ExecutorRequest> {
        self.is_closed = self.receive().is_err();
        let mut requests = Vec::new();
        while let Some(end) = self.unread.iter().position(|b| *b == b'\n') {
            let line: Vec<u8> = self.unread.drain(..=end).collect();
            let Ok(request) = serde_json::from_slice(&line) else {
                self.is_closed = true;
                return requests;
            };
            requests.push(request);
        }
        self.is_closed |= self.unread.len() > MAX_LINE;
        requests
    }

    /// Reads what the client has sent, up to a little more than `MAX_LINE`.
    fn receive(&mut self) -> Result<(), Disconnected> {
        let mut chunk = [0; 4096];
        while self.unread.len() <= MAX_LINE {
            match self.stream.read(&mut chunk) {
                Ok(0) => return Err(Disconnected),
                Ok(n) => self.unread.extend_from_slice(&chunk[..n]),
                Err(e) if e.kind() == ErrorKind::WouldBlock => break,
                Err(e) if e.kind() == ErrorKind::Interrupted => {}
                Err(_) => return Err(Disconnected),
            }
        }
        Ok(())
    }
}

impl AsFd for Client {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KILL: &[u8] = b"{\"order\":\"kill\",\"grace_ms\":7}\n";

    fn connection() -> (UnixStream, Client) {
        let (agent, stream) = UnixStream::pair().unwrap();
        (agent, Client::new(stream).unwrap())
    }

    #[test]
    fn requests_before_the_end_of_the_connection_are_read() {
        let (mut agent, mut client) = connection();
        agent.write_all(KILL).unwrap();
        assert_eq!(client.read(), [ExecutorRequest::Kill { grace_ms: 7 }]);
        assert!(!client.is_closed);
        agent.write_all(&[KILL, b"{\"order\":"].concat()).unwrap();
        drop(agent);
        let message = ExecutorMessage::Preparing { message: "x".to_owned() };
        assert!(client.send(&message).is_ok(), "the last request of the client can still be read");
        assert_eq!(client.read(), [ExecutorRequest::Kill { grace_ms: 7 }]);
        assert!(client.is_closed);
    }

    #[test]
    fn invalid_data_ends_the_connection_after_the_requests_before_it() {
        let (mut agent, mut client) = connection();
        agent.write_all(&[KILL, b"nonsense\n", KILL].concat()).unwrap();
        assert_eq!(client.read(), [ExecutorRequest::Kill { grace_ms: 7 }]);
        assert!(client.is_closed);
    }
}
