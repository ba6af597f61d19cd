//! The sockets of the server, and the connections to other servers.

mod clients;
mod forward;
mod probe;
mod resolvers;
mod shared;
mod stream;
mod tcp;
mod udp;

pub use resolvers::Resolvers;

use crate::DnsError;
use crate::names::{Indexer, Zones};
use mesoform_endpoints::Table;
use mesoform_notify::{forget_socket, keep_socket, take_kept_sockets};
use probe::Probe;
use shared::Shared;
use socket2::{Domain, SockRef, Socket, Type};
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// Holds the queries of a burst, or of a restart. The kernel may grant less.
const RECEIVE_BUFFER: usize = 1024 * 1024;
const BACKLOG: i32 = 1024;

/// A DNS server on one address, for UDP and TCP.
pub struct Server {
    address: SocketAddr,
    udp: UdpSocket,
    tcp: TcpListener,
}

impl Server {
    /// # Errors
    /// The port is in use, or the host does not have the address.
    pub fn bind(address: SocketAddr) -> Result<Self, DnsError> {
        let sockets = bind_sockets(address, false);
        sockets
            .and_then(|(udp, tcp)| Self::new(udp, tcp))
            .map_err(|cause| DnsError::Listen { address, cause })
    }

    /// Checks that no other program has the port, even if the host does not have the address yet.
    pub(crate) fn check_port(address: SocketAddr) -> Result<(), DnsError> {
        bind_sockets(address, true).map(drop).map_err(|cause| DnsError::Listen { address, cause })
    }

    /// Continues with the sockets of the previous process, which systemd has kept. During a restart, clients would
    /// otherwise ask their next server, which denies that the cluster's names exist.
    pub(crate) fn resume_or(
        address: SocketAddr,
        bind: impl FnOnce() -> Result<Self, DnsError>,
    ) -> Result<Self, DnsError> {
        let mut kept = take_kept_sockets();
        let kept = kept.remove("udp").zip(kept.remove("tcp"));
        let server = kept.and_then(|(udp, tcp)| Self::new(udp.into(), tcp.into()).ok());
        if let Some(server) = server.filter(|server| server.address == address) {
            return Ok(server);
        }
        ["udp", "tcp"].into_iter().for_each(forget_socket);
        let server = bind()?;
        keep_socket("udp", server.udp.as_fd());
        keep_socket("tcp", server.tcp.as_fd());
        Ok(server)
    }

    fn new(udp: Socket, tcp: Socket) -> io::Result<Self> {
        udp.set_nonblocking(true)?;
        tcp.set_nonblocking(true)?;
        let udp = UdpSocket::from_std(udp.into())?;
        Ok(Self { address: udp.local_addr()?, udp, tcp: TcpListener::from_std(tcp.into())? })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    pub(crate) fn probe(&self) -> Result<Probe, DnsError> {
        let address = self.address;
        let server = SockRef::from(&self.udp).try_clone();
        Ok(Probe { address, server: server.map_err(|cause| DnsError::Listen { address, cause })? })
    }

    /// Answers from the newest of `tables` until the future is dropped. `zone` is the zone of containers' host names.
    pub async fn serve(
        self,
        zone: &str,
        resolvers: Resolvers,
        mut tables: watch::Receiver<Option<Arc<Table>>>,
    ) {
        let shared = Arc::new(Shared::new(Zones::new(zone), resolvers, self.address));
        let mut indexer = Indexer::new(zone, self.address.ip());
        let mut update = |table: Option<Arc<Table>>| {
            if let Some(table) = table {
                indexer.update(&shared.index, table);
            }
        };
        update(tables.borrow_and_update().clone());
        // Dropping the set ends its tasks.
        let mut tasks = JoinSet::new();
        tasks.spawn(udp::serve(Arc::new(self.udp), shared.clone()));
        tasks.spawn(tcp::serve(self.tcp, shared.clone()));
        while tables.changed().await.is_ok() {
            let table = tables.borrow_and_update().clone();
            update(table);
        }
        tasks.join_next().await;
    }
}

/// The sockets for UDP and TCP. The one for UDP has no `SO_REUSEADDR`, with which it would take queries away from a
/// server that listens on all addresses.
fn bind_sockets(address: SocketAddr, may_be_foreign: bool) -> io::Result<(Socket, Socket)> {
    let socket = |kind| {
        let socket = Socket::new(Domain::for_address(address), kind, None)?;
        // Linux applies this option to IPv6, too.
        socket.set_freebind_v4(may_be_foreign)?;
        io::Result::Ok(socket)
    };
    let (udp, tcp) = (socket(Type::DGRAM)?, socket(Type::STREAM)?);
    udp.set_recv_buffer_size(RECEIVE_BUFFER)?;
    udp.bind(&address.into())?;
    tcp.set_reuse_address(true)?;
    tcp.bind(&udp.local_addr()?)?;
    tcp.listen(BACKLOG)?;
    Ok((udp, tcp))
}
