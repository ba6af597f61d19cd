use super::incoming::{HandshakePolicy, MAX_HANDSHAKES, incoming};
use mesoform_checks::issue;
use mesoform_identity::{Authority, ClientCertificates, Identity, Role};
use mesoform_settings::PkiPaths;
use rustls_pki_types::ServerName;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use tokio_stream::StreamExt;

const TEST_TIMEOUT: Duration = Duration::from_secs(60);
/// Never expires, so an idle handshake ends only by eviction.
const NO_TIMEOUT: Duration = Duration::from_secs(1 << 30);

#[tokio::test]
async fn idle_handshakes_are_evicted_for_new_clients() {
    let keys = Keys::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let mut connections = incoming(listener, address, keys.policy());
    let mut idle = Vec::new();
    for _ in 0..MAX_HANDSHAKES + 100 {
        idle.push(connect(address, 1).await);
    }
    // A real client gets through from another address, and from the address of the idle clients.
    for host in [2, 1] {
        let tls_client = async {
            let stream = connect(address, host).await;
            let name = ServerName::from(IpAddr::from(Ipv4Addr::LOCALHOST));
            keys.client().connect(name, stream).await.unwrap()
        };
        let both_sides = async { tokio::join!(tls_client, connections.next()) };
        let (_client, connection) =
            timeout(TEST_TIMEOUT, both_sides).await.expect("idle clients block others");
        assert_eq!(connection.unwrap().unwrap().peer.role, Role::Operator, "from 127.0.0.{host}");
    }
}

/// Connects from 127.0.0.`host`.
async fn connect(address: SocketAddr, host: u8) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((Ipv4Addr::new(127, 0, 0, host), 0).into()).unwrap();
    socket.connect(address).await.unwrap()
}

/// The certificates of a voter and an operator.
struct Keys {
    dir: TempDir,
}

impl Keys {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("test").unwrap();
        for role in [Role::Quorum, Role::Operator] {
            issue(&authority, dir.path(), role, "any-host");
        }
        Self { dir }
    }

    fn identity(&self, role: Role) -> Identity {
        Identity::load(&PkiPaths::in_dir(self.dir.path(), role.as_str())).unwrap()
    }

    fn policy(&self) -> HandshakePolicy {
        let config =
            self.identity(Role::Quorum).server_config(ClientCertificates::Required, &[b"h2"]);
        HandshakePolicy {
            tls: TlsAcceptor::from(config.unwrap()),
            cluster: "test".to_owned(),
            roles: &[Role::Operator],
            timeout: NO_TIMEOUT,
        }
    }

    fn client(&self) -> TlsConnector {
        let identity = self.identity(Role::Operator);
        TlsConnector::from(identity.client_config_to(&[Role::Quorum], &[b"h2"]).unwrap())
    }
}
