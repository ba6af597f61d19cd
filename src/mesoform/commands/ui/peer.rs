//! Finds the user at the other end of a TCP connection on loopback, in the kernel's tables of sockets.

use mesoform_apply::{CommandLine, CommandRunner as _, SystemCommands};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

const TABLES: [&str; 2] = ["/proc/net/tcp", "/proc/net/tcp6"];
/// The kernel may skip a line if sockets are closed while the table is read.
const ATTEMPTS: usize = 3;
const LSOF_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether the socket at `peer` that is connected to `local` belongs to this user, or to root. Root can
/// read the credentials anyway, and relays the connections of Windows to its subsystem for Linux.
pub fn is_trusted(peer: SocketAddr, local: SocketAddr) -> bool {
    if !mesoform_platform::IS_LINUX {
        return is_listed_by_lsof(peer, local);
    }
    let mut tables = TABLES.iter().cycle().take(TABLES.len() * ATTEMPTS);
    let uid = tables.find_map(|path| owner(&std::fs::read_to_string(path).ok()?, peer, local));
    uid.is_some_and(|uid| uid == 0 || uid == nix::unistd::geteuid().as_raw())
}

/// Whether a process of this user has the socket. macOS has no `/proc`, but always has `lsof`.
fn is_listed_by_lsof(peer: SocketAddr, local: SocketAddr) -> bool {
    let (user, port) = (format!("-u{}", nix::unistd::geteuid()), format!("-iTCP:{}", peer.port()));
    let arguments = ["-n", "-P", "-Fn", "-a", &user, &port];
    let command = CommandLine::new("lsof", &arguments).with_timeout(LSOF_TIMEOUT);
    let wanted = format!("n{peer}->{local}");
    SystemCommands.run(&command).is_ok_and(|done| done.stdout.lines().any(|line| line == wanted))
}

/// See proc_net(5) for the columns.
fn owner(table: &str, peer: SocketAddr, local: SocketAddr) -> Option<u32> {
    let (peer, local) = (spellings(peer), spellings(local));
    table.lines().find_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let [_, from, to, _, _, _, _, uid, _, inode, ..] = columns[..] else { return None };
        // A socket that its process has closed has no inode, and is listed as root's.
        let is_open = inode != "0";
        let matches = peer.iter().any(|it| it == from) && local.iter().any(|it| it == to);
        uid.parse().ok().filter(|_| is_open && matches)
    })
}

/// The address as the tables print it: words of 32 bits in the machine's byte order. An IPv6 socket
/// can connect to an IPv4 address, too.
fn spellings(address: SocketAddr) -> Vec<String> {
    let print = |octets: &[u8]| {
        let words = octets.as_chunks::<4>().0.iter().map(|word| u32::from_ne_bytes(*word));
        let words: Vec<String> = words.map(|word| format!("{word:08X}")).collect();
        format!("{}:{:04X}", words.concat(), address.port())
    };
    match address.ip() {
        IpAddr::V4(ip) => vec![print(&ip.octets()), print(&ip.to_ipv6_mapped().octets())],
        IpAddr::V6(ip) => vec![print(&ip.octets())],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn the_owner_is_that_of_the_connecting_socket() {
        let table = "\
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1F90 0100007F:C350 01 00000000:00000000 00:00000000 00000000  1000        0 71 1
   1: 0100007F:C350 0100007F:1F90 01 00000000:00000000 00:00000000 00000000  1001        0 72 1";
        let address = |port| SocketAddr::from(([127, 0, 0, 1], port));
        assert_eq!(owner(table, address(50000), address(8080)), Some(1001));
        assert_eq!(owner(table, address(50001), address(8080)), None);
    }

    #[test]
    fn a_client_that_has_closed_its_socket_is_not_trusted() {
        expect_only_open_sockets(is_trusted);
    }

    #[test]
    #[ignore = "needs lsof"]
    fn lsof_gives_the_same_answers() {
        if std::process::Command::new("lsof").arg("-v").output().is_err() {
            return mesoform_skip::skip("lsof is not installed");
        }
        expect_only_open_sockets(is_listed_by_lsof);
    }

    fn expect_only_open_sockets(is_trusted: fn(SocketAddr, SocketAddr) -> bool) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let local = listener.local_addr().unwrap();
        let client = TcpStream::connect(local).unwrap();
        let (_connection, peer) = listener.accept().unwrap();
        assert!(is_trusted(peer, local));
        drop(client);
        assert!(!is_trusted(peer, local));
    }
}
