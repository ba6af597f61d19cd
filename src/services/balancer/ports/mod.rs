//! Opens and closes the listening sockets. A port that another program uses is left to it.

mod accept;

pub(crate) use accept::Acceptor;

use crate::proxy::PortKind;
use mesoform_notify::{forget_socket, keep_socket};
use socket2::{Domain, Socket, TcpKeepalive, Type};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::task::AbortOnDropHandle;

/// Connections that may wait for `accept`, also during a restart.
const BACKLOG: i32 = 4096;
const KEEPALIVE_TIME: Duration = Duration::from_secs(60);

/// A port on which the balancer should listen.
#[derive(Debug)]
pub(crate) struct WantedPort {
    pub kind: PortKind,
    /// For warnings, such as "HTTP".
    pub purpose: String,
    /// The variable or label that selects another port.
    pub setting: &'static str,
}

#[derive(Debug)]
pub(crate) struct Ports {
    address: IpAddr,
    /// The ports of the cluster's own services, which may be down for a moment.
    reserved: Vec<u16>,
    required_free_time: Duration,
    acceptor: Arc<Acceptor>,
    /// The sockets of the previous process.
    inherited: Vec<TcpListener>,
    open: BTreeMap<u16, AbortOnDropHandle<()>>,
    /// The ports that were in use, and since when they have been free.
    busy: BTreeMap<u16, Option<Instant>>,
}

impl Ports {
    pub fn new(
        address: IpAddr,
        reserved: Vec<u16>,
        acceptor: Acceptor,
        inherited: Vec<TcpListener>,
    ) -> Self {
        let required_free_time = acceptor.state.limits.port_free;
        let (acceptor, open, busy) = (Arc::new(acceptor), BTreeMap::new(), BTreeMap::new());
        Self { address, reserved, required_free_time, acceptor, inherited, open, busy }
    }

    /// Listens on exactly the `wanted` ports. Returns a warning for each one that stays closed.
    pub fn update(&mut self, wanted: &BTreeMap<u16, WantedPort>) -> Vec<String> {
        self.busy.retain(|number, _| wanted.contains_key(number));
        self.open.retain(|number, _| {
            let is_wanted = wanted.contains_key(number);
            if !is_wanted {
                forget_socket(&socket_name(*number));
            }
            is_wanted
        });
        for listener in std::mem::take(&mut self.inherited) {
            let Ok(address) = listener.local_addr() else { continue };
            let port = wanted.get(&address.port()).filter(|_| address.ip() == self.address);
            if port.is_none_or(|port| self.accept(address.port(), port.kind, listener).is_err()) {
                forget_socket(&socket_name(address.port()));
            }
        }
        let mut warnings = Vec::new();
        for (&number, WantedPort { kind, purpose, setting }) in wanted {
            if self.open.contains_key(&number) {
                continue;
            }
            let cause = match self.open_port(number, *kind) {
                Ok(()) => continue,
                Err(_) if self.reserved.contains(&number) => {
                    "belongs to a service of the cluster; ".into()
                }
                Err(error) if error.kind() == ErrorKind::AddrInUse => {
                    "is in use; stop the program that uses it, or ".into()
                }
                Err(error) => format!("cannot be opened: {error}; "),
            };
            warnings.push(format!(
                "port {number} for {purpose} {cause}select another port with {setting}"
            ));
        }
        warnings
    }

    fn open_port(&mut self, number: u16, kind: PortKind) -> io::Result<()> {
        if self.reserved.contains(&number) {
            return Err(ErrorKind::AddrInUse.into());
        }
        let socket = bind(SocketAddr::new(self.address, number)).inspect_err(|_| {
            self.busy.insert(number, None);
        })?;
        if let Some(free_since) = self.busy.get_mut(&number)
            && free_since.get_or_insert_with(Instant::now).elapsed() < self.required_free_time
        {
            return Err(ErrorKind::AddrInUse.into());
        }
        socket.listen(BACKLOG)?;
        self.busy.remove(&number);
        keep_socket(&socket_name(number), socket.as_fd());
        self.accept(number, kind, socket.into())
    }

    fn accept(&mut self, number: u16, kind: PortKind, listener: TcpListener) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        let listener = tokio::net::TcpListener::from_std(listener)?;
        let accepting = self.acceptor.clone().run(listener, number, kind);
        self.open.insert(number, AbortOnDropHandle::new(tokio::spawn(accepting)));
        Ok(())
    }

    /// Stops accepting. The sockets stay with systemd, for the next process.
    pub async fn leave(&mut self) {
        for accepting in std::mem::take(&mut self.open).into_values() {
            accepting.abort();
            let _ = accepting.await;
        }
    }
}

fn socket_name(port: u16) -> String {
    format!("port-{port}")
}

/// Binds without listening, which keeps no other server from the port.
fn bind(address: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    // Accepted connections inherit these options.
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_TIME))?;
    socket.bind(&address.into())?;
    Ok(socket)
}
