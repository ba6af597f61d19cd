//! Opens and closes the listening sockets. A port that another program uses is left to it.

mod accept;

pub(crate) use accept::Acceptor;

use crate::proxy::PortKind;
use crate::state::problem;
use mesoform_api::monitoring::Problem;
use mesoform_endpoints::port_files;
use mesoform_notify::{forget_socket, keep_socket};
use socket2::{Domain, Socket, TcpKeepalive, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, TcpListener};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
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

/// Whether a balancer with an IPv4 address has a second socket for each port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ipv6 {
    Off,
    IfAvailable,
    Required,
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
    open: BTreeMap<SocketAddr, AbortOnDropHandle<()>>,
    /// The ports that were in use, and since when they have been free.
    busy: BTreeMap<SocketAddr, Option<Instant>>,
    /// The service ports that wait for their encryption, and since when.
    unencrypted: BTreeMap<u16, Instant>,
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
        Self {
            address,
            reserved,
            required_free_time,
            acceptor,
            inherited,
            open,
            busy,
            unencrypted: BTreeMap::new(),
        }
    }

    /// Listens on exactly the `wanted` ports. Returns a problem for each one that stays closed.
    pub fn update(&mut self, wanted: &BTreeMap<u16, WantedPort>, ipv6: Ipv6) -> Vec<Problem> {
        let own = self.address;
        let second = if own.is_loopback() { Ipv6Addr::LOCALHOST } else { Ipv6Addr::UNSPECIFIED };
        let second = (own.is_ipv4() && ipv6 != Ipv6::Off).then_some(IpAddr::from(second));
        let find = |address: &SocketAddr| {
            wanted
                .get(&address.port())
                .filter(|_| address.ip() == own || Some(address.ip()) == second)
        };
        self.busy.retain(|address, _| find(address).is_some());
        self.unencrypted.retain(|number, _| wanted.contains_key(number));
        self.open.retain(|address, _| {
            let is_wanted = find(address).is_some();
            if !is_wanted {
                forget_socket(&socket_name(*address, own));
            }
            is_wanted
        });
        for listener in std::mem::take(&mut self.inherited) {
            let Ok(address) = listener.local_addr() else { continue };
            if find(&address).is_none_or(|port| self.accept(address, port.kind, listener).is_err())
            {
                forget_socket(&socket_name(address, own));
            }
        }
        let mut problems = Vec::new();
        for (&number, WantedPort { kind, purpose, setting }) in wanted {
            let mut addresses =
                [own].into_iter().chain(second).map(|ip| SocketAddr::new(ip, number));
            let failure =
                addresses.find_map(|it| Some((it.ip() == own, self.open_port(it, *kind).err()?)));
            let Some((is_first, error)) = failure else { continue };
            let (cause, other_cure) = match error.kind() {
                _ if self.reserved.contains(&number) => {
                    ("belongs to a service of the cluster".into(), "")
                }
                ErrorKind::AddrInUse => ("is in use".into(), "stop the program that uses it, or "),
                _ if !is_first && ipv6 == Ipv6::IfAvailable => continue,
                _ => (format!("cannot be opened: {error}"), ""),
            };
            let (family, cure) = if is_first {
                ("", format!("select another port with {setting}"))
            } else {
                (" over IPv6", "set mesoform_balancer_ipv6=no".to_owned())
            };
            problems.push(problem(
                &format!("port {number}"),
                format!("port {number} for {purpose}{family} {cause}"),
                format!("{other_cure}{cure}"),
            ));
        }
        if !own.is_loopback() {
            self.announce(wanted);
        }
        let overdue =
            self.unencrypted.iter().filter(|(_, since)| since.elapsed() > port_files::MAX_WAIT);
        problems.extend(overdue.map(|(number, _)| {
            problem(
                &format!("encryption {number}"),
                format!("port {number} stays closed until it is encrypted"),
                "check that the overlay service runs, and that the balancer's unit has the \
                 RuntimeDirectory of the built-in template",
            )
        }));
        problems
    }

    fn announce(&self, wanted: &BTreeMap<u16, WantedPort>) {
        let open = wanted
            .iter()
            .filter(|(number, it)| it.kind == PortKind::Service && self.is_open(**number));
        let all = open.map(|(number, _)| number).chain(self.unencrypted.keys());
        port_files::announce(port_files::OF_BALANCER, &all.copied().collect(), &BTreeSet::new());
    }

    pub fn is_open(&self, number: u16) -> bool {
        self.open.contains_key(&SocketAddr::new(self.address, number))
    }

    fn open_port(&mut self, address: SocketAddr, kind: PortKind) -> io::Result<()> {
        if self.open.contains_key(&address) {
            return Ok(());
        }
        if self.reserved.contains(&address.port()) {
            return Err(ErrorKind::AddrInUse.into());
        }
        let socket = bind(address, address.ip() != self.address).inspect_err(|_| {
            self.busy.insert(address, None);
        })?;
        if let Some(free_since) = self.busy.get_mut(&address)
            && free_since.get_or_insert_with(Instant::now).elapsed() < self.required_free_time
        {
            return Err(ErrorKind::AddrInUse.into());
        }
        if kind == PortKind::Service
            && !self.address.is_loopback()
            && !port_files::may_open(&[address.port()].into(), &BTreeSet::new())
        {
            self.unencrypted.entry(address.port()).or_insert_with(Instant::now);
            return Ok(());
        }
        self.unencrypted.remove(&address.port());
        socket.listen(BACKLOG)?;
        self.busy.remove(&address);
        keep_socket(&socket_name(address, self.address), socket.as_fd());
        self.accept(address, kind, socket.into())
    }

    fn accept(
        &mut self,
        address: SocketAddr,
        kind: PortKind,
        listener: TcpListener,
    ) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        // SAFETY: the socket owns its descriptor, which stays the same until it is dropped.
        let listener =
            unsafe { AsyncFd::register_with_interest(Socket::from(listener), Interest::READABLE) }?;
        let accepting = self.acceptor.clone().run(listener, address.port(), kind);
        self.open.insert(address, AbortOnDropHandle::new(tokio::spawn(accepting)));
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

/// `own` is the address in the settings.
fn socket_name(address: SocketAddr, own: IpAddr) -> String {
    let is_second = address.is_ipv6() && own.is_ipv4();
    format!("port-{}{}", address.port(), if is_second { "-ipv6" } else { "" })
}

/// Binds without listening, which keeps no other server from the port.
fn bind(address: SocketAddr, is_only_ipv6: bool) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    socket.set_reuse_address(true)?;
    if is_only_ipv6 {
        socket.set_only_v6(true)?;
    }
    // Accepted connections inherit these options.
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_TIME))?;
    socket.bind(&address.into())?;
    Ok(socket)
}
