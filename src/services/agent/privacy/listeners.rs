//! Finds the ports at which tasks in the host's network listen. An image such as `postgres` does so without
//! declaring its port.

use crate::core::TaskKey;
use crate::executor::tree;
use crate::live_task::MainProcess;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};

const TCP_LISTEN: &str = "0A";
const UDP_UNCONNECTED: &str = "07";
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
            // Orphans of a command become children of its executor.
            let executor = processes.parent_of(main.pid).filter(|_| !main.is_in_container);
            let root = executor.filter(|pid| *pid > 1).unwrap_or(main.pid);
            let inodes =
                processes.descendants_of(root).into_iter().chain([root]).flat_map(socket_inodes);
            found.extend(inodes.filter_map(|inode| Some((key.clone(), *sockets.get(&inode)?))));
        }
        *self = Self { sockets, tasks };
        found
    }
}

fn listening_sockets() -> BTreeMap<u64, u16> {
    let lines = |name: &str| {
        let file = File::open(format!("/proc/net/{name}")).into_iter();
        file.flat_map(|file| BufReader::new(file).lines().map_while(Result::ok).skip(1))
    };
    // Listeners come before all connections.
    let tcp = |name| lines(name).map_while(|line| socket_in_state(&line, TCP_LISTEN));
    let udp = |name| lines(name).filter_map(|line| socket_in_state(&line, UDP_UNCONNECTED));
    let udp = udp("udp").chain(udp("udp6")).filter(|it| it.port < FIRST_EPHEMERAL_PORT);
    let all = tcp("tcp").chain(tcp("tcp6")).chain(udp);
    all.filter(|it| !it.is_loopback).map(|it| (it.inode, it.port)).collect()
}

struct Socket {
    inode: u64,
    port: u16,
    is_loopback: bool,
}

/// Parses `0: 0100007F:1538 00000000:0000 0A …`. Each 32 bits of an address are in the host's byte order.
fn socket_in_state(line: &str, state: &str) -> Option<Socket> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let (address, port) =
        fields.get(1).filter(|_| fields.get(3) == Some(&state))?.split_once(':')?;
    let word = |index: usize| u32::from_str_radix(address.get(index * 8..index * 8 + 8)?, 16).ok();
    let bytes: Vec<u8> = (0..4).map_while(word).flat_map(u32::to_ne_bytes).collect();
    let is_loopback = match <[u8; 16]>::try_from(&bytes[..]) {
        Ok(v6) => std::net::IpAddr::from(v6).to_canonical().is_loopback(),
        Err(_) => bytes.first() == Some(&127),
    };
    let (inode, port) = (fields.get(9)?.parse().ok()?, u16::from_str_radix(port, 16).ok()?);
    Some(Socket { inode, port, is_loopback })
}

fn socket_inodes(pid: i32) -> impl Iterator<Item = u64> {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    files.filter_map(|file| {
        let target = fs::read_link(file.path()).ok()?;
        target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    })
}
