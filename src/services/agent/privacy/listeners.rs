//! Finds the ports at which tasks in the host's network listen. An image such as `postgres` does so without
//! declaring its port.

use crate::core::TaskKey;
use crate::executor::tree;
use crate::live_task::MainProcess;
use crate::sockets;
use std::collections::BTreeMap;

const UDP_UNCONNECTED: u8 = 7;
/// Sockets of UDP from this port on are usually those of clients, and last for one query.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;

/// The result of the last search. A search of the tasks' files is costly, so it needs a change.
#[derive(Debug, Default)]
pub struct Listeners {
    /// Ports by the inode of their socket.
    sockets: BTreeMap<u64, u16>,
    tasks: BTreeMap<TaskKey, MainProcess>,
}

impl Listeners {
    /// May leave out the ports that an earlier call has returned.
    pub fn of(&mut self, tasks: BTreeMap<TaskKey, MainProcess>) -> Vec<(TaskKey, u16)> {
        let sockets = if tasks.is_empty() { BTreeMap::new() } else { listening_sockets() };
        let has_new_socket = sockets.keys().any(|inode| !self.sockets.contains_key(inode));
        let searched =
            tasks.iter().filter(|(key, _)| has_new_socket || !self.tasks.contains_key(key));
        let (mut found, mut processes) = (Vec::new(), None);
        for (key, main) in searched {
            let processes = processes.get_or_insert_with(tree::Processes::read);
            let inodes = sockets::of_task(*main, processes);
            found.extend(inodes.filter_map(|inode| Some((key.clone(), *sockets.get(&inode)?))));
        }
        *self = Self { sockets, tasks };
        found
    }
}

fn listening_sockets() -> BTreeMap<u64, u16> {
    let udp = |name| sockets::table(name).filter(|it| it.state == UDP_UNCONNECTED);
    let udp = udp("udp").chain(udp("udp6")).filter(|it| it.local.port() < FIRST_EPHEMERAL_PORT);
    let all = sockets::tcp_listeners("self").chain(udp);
    all.filter(|it| !it.local.ip().is_loopback()).map(|it| (it.inode, it.local.port())).collect()
}
