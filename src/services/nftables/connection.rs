use crate::encode::{self, HEADER_BYTES, NEW_GENERATION, NEW_RULE, NEW_SET_ELEMENTS};
use crate::flows::{self, Flow};
use crate::matches::UDP;
use crate::{Set, Table};
use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, SockFlag, SockProtocol, SockType, recv, send, setsockopt, socket,
    sockopt,
};
use std::collections::BTreeSet;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

const ERROR: u16 = 2;
/// Only the socket that has written the table can change it, and the table outlasts this socket.
const OWNED_AND_PERSISTENT: u32 = 0x2 | 0x4;
const LEGACY_TABLES: [&str; 2] =
    ["/proc/self/net/ip_tables_names", "/proc/self/net/ip6_tables_names"];

/// A socket to nftables, in the network namespace of the thread that has opened it.
#[derive(Debug)]
pub struct Connection(OwnedFd);

impl Connection {
    pub fn open() -> io::Result<Self> {
        let (family, protocol) = (AddressFamily::Netlink, SockProtocol::NetlinkNetFilter);
        Ok(Self(socket(family, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol)?))
    }

    /// Replaces the kernel's table in one transaction.
    pub fn write(&self, table: &Table) -> io::Result<()> {
        self.send(&encode::replacement(table, 0))
    }

    /// Like [`Self::write`]. Since Linux 6.9, `nft flush ruleset` then leaves the table alone while this connection
    /// is open.
    pub fn write_protected(&self, table: &Table) -> io::Result<()> {
        let protected = self.send(&encode::replacement(table, OWNED_AND_PERSISTENT));
        protected.or_else(|_| self.write(table))
    }

    /// Whether the kernel's table has as many rules and elements as this one. The reload of a firewall may have removed
    /// them.
    pub fn is_complete(&self, table: &Table) -> bool {
        let has_elements = |set: &Set| {
            let wanted = BTreeSet::from_iter(&set.elements).len();
            // While the kernel resizes a set, it may list elements twice.
            wanted == 0
                || self.count_elements(table.name, set.name).is_ok_and(|found| found >= wanted)
        };
        self.count_rules(table.name).ok() == Some(table.rule_count())
            && table.sets.iter().all(has_elements)
    }

    fn count_elements(&self, table: &str, set: &str) -> io::Result<usize> {
        let mut count = 0;
        self.exchange(&encode::element_query(table, set), |kind, body| {
            if kind == NEW_SET_ELEMENTS {
                count += attribute_of(body, 3).map_or(0, |list| flows::split(list).count());
            }
        })?;
        Ok(count)
    }

    /// A number that changes with each change of the packet filter, also by `iptables`. Reading it costs much less than
    /// running that program. `None`: unknown, since the host uses the legacy iptables.
    pub fn generation() -> Option<u32> {
        let has_tables = |file| std::fs::read(file).is_ok_and(|names| !names.is_empty());
        if LEGACY_TABLES.into_iter().any(has_tables) {
            return None;
        }
        let mut generation = None;
        let receive = |kind, body: &[u8]| {
            if kind == NEW_GENERATION {
                generation = attribute_of(body, 1).and_then(<[u8]>::first_chunk).copied();
            }
        };
        Self::open().ok()?.exchange(&encode::generation_query(), receive).ok()?;
        generation.map(u32::from_be_bytes)
    }

    pub fn count_rules(&self, table: &str) -> io::Result<usize> {
        let mut count = 0;
        self.exchange(&encode::rule_query(table), |kind, _| {
            count += usize::from(kind == NEW_RULE)
        })?;
        Ok(count)
    }

    /// Removes the table, if it exists.
    pub fn remove(&self, table: &str) -> io::Result<()> {
        match self.send(&encode::removal(table)) {
            // A kernel without such tables cannot have this one.
            Err(_) if self.count_rules(table).unwrap_or(0) == 0 => Ok(()),
            result => result,
        }
    }

    /// Passes on each connection that the kernel tracks.
    pub fn visit_flows(&self, mut visit: impl FnMut(Flow)) -> io::Result<()> {
        self.exchange(&flows::query(), |_, body| Flow::parse(body).into_iter().for_each(&mut visit))
    }

    /// Makes the kernel translate some flows of UDP again.
    pub fn forget_udp_flows(&self, is_stale: impl Fn(&Flow) -> bool) -> io::Result<()> {
        let mut removals = Vec::new();
        for query in flows::queries_of_protocol(UDP) {
            self.exchange(&query, |_, body| {
                let stale = Flow::parse(body).filter(|flow| flow.protocol == UDP && is_stale(flow));
                removals.extend(stale.map(|flow| flow.removal()));
            })?;
        }
        // A flow may have ended meanwhile.
        removals.iter().for_each(|removal| drop(self.send(removal)));
        Ok(())
    }

    fn send(&self, request: &[u8]) -> io::Result<()> {
        self.exchange(request, |_, _| {})
    }

    /// Sends messages, and passes on the type and body of each response. Returns the first error. The kernel queues responses during
    /// `send` and `recv`, so there is nothing to wait for.
    fn exchange(&self, request: &[u8], mut receive: impl FnMut(u16, &[u8])) -> io::Result<()> {
        // A transaction must fit the buffer. If this fails, the default size is enough for thousands of addresses.
        let _ = setsockopt(&self.0, sockopt::SndBufForce, &(request.len() + 4096));
        send(self.0.as_raw_fd(), request, MsgFlags::empty())?;
        let (mut error, mut buffer) = (None, vec![0; 1 << 16]);
        loop {
            let mut rest = match recv(self.0.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT) {
                Ok(length) => &buffer[..length],
                Err(Errno::EAGAIN) => return error.map_or(Ok(()), Err),
                // The errors did not fit the buffer. The first ones are still there.
                Err(Errno::ENOBUFS) => continue,
                Err(errno) => return Err(errno.into()),
            };
            while let Some((&[l0, l1, l2, l3, k0, k1, ..], body)) =
                rest.split_first_chunk::<HEADER_BYTES>()
            {
                let kind = u16::from_ne_bytes([k0, k1]);
                if let (ERROR, Some(code)) = (kind, body.first_chunk()) {
                    error.get_or_insert(io::Error::from_raw_os_error(-i32::from_ne_bytes(*code)));
                }
                let length = u32::from_ne_bytes([l0, l1, l2, l3]) as usize;
                receive(kind, rest.get(HEADER_BYTES..length).unwrap_or_default());
                rest = rest.get(length.max(HEADER_BYTES).next_multiple_of(4)..).unwrap_or_default();
            }
        }
    }
}

/// `body` begins with a `struct nfgenmsg`.
fn attribute_of(body: &[u8], kind: u16) -> Option<&[u8]> {
    flows::find(body.get(4..)?, kind)
}
