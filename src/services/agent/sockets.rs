//! The sockets of the host's network or a container's, and the tasks that have them open. See proc(5).

use crate::executor::tree::Processes;
use crate::live_task::MainProcess;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::{IpAddr, SocketAddr};

const TCP_LISTEN: u8 = 10;

pub struct Socket {
    pub inode: u64,
    pub state: u8,
    pub local: SocketAddr,
    pub remote: SocketAddr,
}

/// Reads `/proc/net/{name}` as far as the caller needs it.
pub fn table(name: &str) -> impl Iterator<Item = Socket> + use<> {
    table_of("self", name)
}

/// In the network of `process`, which is an id or `self`.
pub fn tcp_listeners(process: &str) -> impl Iterator<Item = Socket> + use<> {
    // Listeners come before all connections.
    let listeners = |name| table_of(process, name).take_while(|it| it.state == TCP_LISTEN);
    listeners("tcp").chain(listeners("tcp6"))
}

fn table_of(process: &str, name: &str) -> impl Iterator<Item = Socket> + use<> {
    let file = File::open(format!("/proc/{process}/net/{name}")).into_iter();
    let lines = file.flat_map(|file| BufReader::new(file).lines().map_while(Result::ok).skip(1));
    lines.filter_map(|line| parse(&line))
}

/// The inodes of the sockets of all processes of a task.
pub fn of_task(main: MainProcess, processes: &Processes) -> impl Iterator<Item = u64> + use<> {
    // Orphans of a command become children of its executor.
    let executor = processes.parent_of(main.pid).filter(|_| !main.is_in_container);
    let root = executor.filter(|pid| *pid > 1).unwrap_or(main.pid);
    processes.descendants_of(root).into_iter().chain([root]).flat_map(of_process)
}

/// Parses `0: 0100007F:1538 00000000:0000 0A …`.
fn parse(line: &str) -> Option<Socket> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    Some(Socket {
        local: parse_address(fields.get(1)?)?,
        remote: parse_address(fields.get(2)?)?,
        state: u8::from_str_radix(fields.get(3)?, 16).ok()?,
        inode: fields.get(9)?.parse().ok()?,
    })
}

/// Each 32 bits of an address are in the host's byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (address, port) = text.split_once(':')?;
    let word = |index: usize| u32::from_str_radix(address.get(index * 8..index * 8 + 8)?, 16).ok();
    let bytes: Vec<u8> = (0..4).map_while(word).flat_map(u32::to_ne_bytes).collect();
    let ip = match <[u8; 16]>::try_from(&bytes[..]) {
        Ok(v6) => IpAddr::from(v6).to_canonical(),
        Err(_) => <[u8; 4]>::try_from(bytes).ok()?.into(),
    };
    Some(SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?))
}

fn of_process(pid: i32) -> impl Iterator<Item = u64> {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    files.filter_map(|file| {
        let target = fs::read_link(file.path()).ok()?;
        target.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
    })
}
