use mesoform_hostfiles::ResolvConf;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The file is read again after this time, since DHCP and VPN clients replace it.
const MAX_AGE: Duration = Duration::from_secs(1);
/// A server that did not answer gets its place in the order back after this time.
const RETRY_AFTER: Duration = Duration::from_secs(30);

/// The servers for names outside of the cluster.
#[derive(Debug)]
pub struct Resolvers {
    resolv_conf: PathBuf,
    port: u16,
    servers: Vec<SocketAddr>,
    read_at: Option<Instant>,
    /// When each server last failed to answer.
    failed_at: HashMap<SocketAddr, Instant>,
}

impl Resolvers {
    /// The servers in a `resolv.conf`.
    pub fn in_file(resolv_conf: PathBuf) -> Self {
        Self {
            resolv_conf,
            port: 53,
            servers: Vec::new(),
            read_at: None,
            failed_at: HashMap::new(),
        }
    }

    /// Uses another port than 53, which the file cannot express.
    #[must_use]
    pub fn with_port(self, port: u16) -> Self {
        Self { port, ..self }
    }

    /// The servers to try, without this server itself. Those that failed recently come last, so that a dead server
    /// delays only few queries.
    pub(super) fn in_order(&mut self, own_address: SocketAddr) -> Vec<SocketAddr> {
        if self.read_at.is_none_or(|read_at| read_at.elapsed() > MAX_AGE) {
            let bytes = std::fs::read(&self.resolv_conf).unwrap_or_default();
            let file = ResolvConf::parse(&String::from_utf8_lossy(&bytes));
            let servers = file.servers.into_iter().map(|ip| SocketAddr::new(ip, self.port));
            let servers = servers.filter(|server| *server != own_address);
            self.servers = servers.take(ResolvConf::MAX_SERVERS).collect();
            self.read_at = Some(Instant::now());
        }
        self.failed_at.retain(|_, failed_at| failed_at.elapsed() < RETRY_AFTER);
        let mut servers = self.servers.clone();
        servers.sort_by_key(|server| self.failed_at.get(server).copied());
        servers
    }

    pub(super) fn note_failure(&mut self, server: SocketAddr) {
        self.failed_at.insert(server, Instant::now());
    }
}
