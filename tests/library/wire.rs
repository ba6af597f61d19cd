//! Searches the packets between the hosts of a rig for a text.

use crate::Rig;
use crate::network::OPERATOR;
use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, setsockopt, socket, sockopt,
};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The kernel keeps this much until the next search, which is enough for the transfer of a binary.
const BUFFER_BYTES: usize = 1 << 29;
const SEARCH_INTERVAL: Duration = Duration::from_millis(50);

pub struct Wire(Arc<Mutex<Search>>);

struct Search {
    socket: OwnedFd,
    marker: String,
    count: usize,
}

impl Rig {
    /// Ignores the packets from and to the operator's machine.
    pub fn watch_wire(&self, marker: &str) -> Wire {
        let open = || {
            socket(
                AddressFamily::Packet,
                SockType::Datagram,
                SockFlag::SOCK_CLOEXEC,
                SockProtocol::EthAll,
            )
        };
        let socket = self.inside(open).unwrap();
        setsockopt(&socket, sockopt::RcvBufForce, &BUFFER_BYTES).unwrap();
        let wire =
            Wire(Arc::new(Mutex::new(Search { socket, marker: marker.to_owned(), count: 0 })));
        let search = Arc::downgrade(&wire.0);
        std::thread::spawn(move || {
            while let Some(search) = search.upgrade() {
                search.lock().unwrap().read_all();
                std::thread::sleep(SEARCH_INTERVAL);
            }
        });
        wire
    }
}

impl Wire {
    /// How often a packet with the marker has passed a port of the bridge since the last call.
    pub fn take_count(&self) -> usize {
        let mut search = self.0.lock().unwrap();
        search.read_all();
        std::mem::take(&mut search.count)
    }
}

impl Search {
    fn read_all(&mut self) {
        let mut buffer = vec![0; 1 << 17];
        loop {
            let packet = match recv(self.socket.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Err(Errno::EAGAIN) => return,
                length => &buffer[..length.unwrap()],
            };
            let is_of_operator = [12..16, 16..20]
                .into_iter()
                .any(|at| packet.get(at) == Some(&OPERATOR.octets()[..]));
            if !is_of_operator && String::from_utf8_lossy(packet).split_once(&self.marker).is_some()
            {
                self.count += 1;
            }
        }
    }
}
