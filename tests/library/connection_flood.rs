use std::collections::VecDeque;
use std::io::Write;
use std::net::{SocketAddr, SocketAddrV4, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::Host;
use crate::rig::Rig;
use crate::wait::eventually;

/// A port with a full backlog does not answer for a while.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit until all connections are open.
const ALL_CONNECTED_TIMEOUT: Duration = Duration::from_secs(240);
/// Pause between new connections once all are open. The test is about connection limits, not about
/// speed.
const PAUSE: Duration = Duration::from_millis(20);

/// Clients on the operator's machine that open connections to a port continuously, send the same
/// text, and keep the connections open.
pub struct ConnectionFlood {
    stop: Arc<AtomicBool>,
    opened_count: Arc<AtomicUsize>,
    size: usize,
    clients: Option<JoinHandle<()>>,
}

impl Rig {
    /// Keeps up to `size` connections to a port of `host` open, and continues to open new ones.
    pub fn flood(
        &self,
        host: &Host,
        port: u16,
        size: usize,
        request: &'static str,
    ) -> ConnectionFlood {
        let address = SocketAddrV4::new(host.address(), port);
        let (stop, opened_count) = (Arc::<AtomicBool>::default(), Arc::<AtomicUsize>::default());
        let (stopped, count) = (Arc::clone(&stop), Arc::clone(&opened_count));
        let clients =
            self.spawn_inside(move || open_connections(address, size, request, &stopped, &count));
        ConnectionFlood { stop, opened_count, size, clients: Some(clients) }
    }
}

impl ConnectionFlood {
    /// Waits until all clients have connected.
    #[track_caller]
    pub fn expect_all_connected(&self) {
        eventually("all connections are open", ALL_CONNECTED_TIMEOUT, || {
            self.opened_count.load(Ordering::Relaxed) >= self.size
        });
    }
}

impl Drop for ConnectionFlood {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(clients) = self.clients.take() {
            let _ = clients.join();
        }
    }
}

fn open_connections(
    address: SocketAddrV4,
    size: usize,
    request: &str,
    stop: &AtomicBool,
    opened_count: &AtomicUsize,
) {
    let mut connections = VecDeque::new();
    while !stop.load(Ordering::Relaxed) {
        let Ok(mut stream) = TcpStream::connect_timeout(&SocketAddr::V4(address), CONNECT_TIMEOUT)
        else {
            continue;
        };
        // The server may have closed the connection.
        let _ = stream.write_all(request.as_bytes());
        connections.push_back(stream);
        if connections.len() > size {
            connections.pop_front();
        }
        if opened_count.fetch_add(1, Ordering::Relaxed) > size {
            std::thread::sleep(PAUSE);
        }
    }
}
