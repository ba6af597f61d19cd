use super::*;
use rustls_pki_types::ServerName;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The client's identity that the server has received, and the negotiated protocol (ALPN).
pub(super) type HandshakeResult = (Option<Peer>, Option<Vec<u8>>);

pub(super) async fn handshake(
    server: std::sync::Arc<rustls::ServerConfig>,
    client: std::sync::Arc<rustls::ClientConfig>,
    name: &'static str,
) -> std::io::Result<HandshakeResult> {
    let (client_end, server_end) = tokio::io::duplex(16 * 1024);
    let serve = async move {
        let mut stream = TlsAcceptor::from(server).accept(server_end).await?;
        let state = stream.get_ref().1;
        let peer = state.peer_certificates().map(|chain| peer_of(&chain[0]).unwrap());
        let result = (peer, state.alpn_protocol().map(<[u8]>::to_vec));
        stream.write_all(b"hello").await?;
        stream.shutdown().await?;
        Ok::<HandshakeResult, std::io::Error>(result)
    };
    let call = async move {
        let name = ServerName::try_from(name).unwrap();
        let mut stream = TlsConnector::from(client).connect(name, client_end).await?;
        // In TLS 1.3, only reading shows whether the server has accepted the client's certificate.
        let mut hello = [0; 5];
        stream.read_exact(&mut hello).await
    };
    let (server_side, client_side) = tokio::join!(serve, call);
    client_side?;
    server_side
}

/// The TLS settings of a server and a client.
struct Pair {
    server: std::sync::Arc<rustls::ServerConfig>,
    client: std::sync::Arc<rustls::ClientConfig>,
}

impl Pair {
    fn of(server: &PkiPaths, client: &PkiPaths) -> Self {
        let (server, client) = (Identity::load(server).unwrap(), Identity::load(client).unwrap());
        Self {
            server: server.server_config(ClientCertificates::Required, &[]).unwrap(),
            client: client.client_config(&[]).unwrap(),
        }
    }

    async fn can_connect(&self) -> bool {
        handshake(self.server.clone(), self.client.clone(), "localhost").await.is_ok()
    }
}

#[tokio::test]
async fn connections_survive_certificate_renewal() {
    let authority = Authority::create("demo").unwrap();
    let dirs = [(); 4].map(|()| tempfile::tempdir().unwrap());
    let short = |role| CertificateSpec { lifetime: Duration::from_secs(6), ..grant(role) };
    let [master, agent, old_master, old_agent] =
        [(0, Role::Master), (1, Role::Agent), (2, Role::Master), (3, Role::Agent)]
            .map(|(at, role)| authority.issue(dirs[at].path(), &short(role)).unwrap());
    let renewed = Pair::of(&master, &agent);
    let expired = Pair::of(&old_master, &old_agent);
    assert!(renewed.can_connect().await && expired.can_connect().await);

    // This connection is opened with the old certificates and must still work after they expire.
    let (client_end, server_end) = tokio::io::duplex(16 * 1024);
    let name = ServerName::try_from("localhost").unwrap();
    let (server_side, client_side) = tokio::join!(
        TlsAcceptor::from(renewed.server.clone()).accept(server_end),
        TlsConnector::from(renewed.client.clone()).connect(name, client_end)
    );
    let (mut server_side, mut client_side) = (server_side.unwrap(), client_side.unwrap());
    install(&authority, dirs[0].path(), Role::Master);
    install(&authority, dirs[1].path(), Role::Agent);
    while expired.can_connect().await {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(renewed.can_connect().await, "new connections use the renewed certificates");
    server_side.write_all(b"hello").await.unwrap();
    server_side.flush().await.unwrap();
    client_side.read_exact(&mut [0; 5]).await.unwrap();
}

#[test]
fn wrong_certificate_is_reported() {
    let authority = Authority::create("demo").unwrap();
    let agent = identity(&authority, Role::Agent);
    assert!(agent.clone().require(Role::Agent, "demo").is_ok());
    let wrong = agent.clone().require(Role::Master, "demo").unwrap_err().to_string();
    assert!(wrong.contains("agent.crt: this is the certificate of the agent of h1"), "{wrong}");
    assert!(wrong.contains("the master of `demo` needs its own; run `mesoform up`"), "{wrong}");
    assert!(agent.require(Role::Agent, "other").is_err());
}

fn identity(authority: &Authority, role: Role) -> Identity {
    let dir = tempfile::tempdir().unwrap();
    Identity::load(&install(authority, dir.path(), role)).unwrap()
}

#[tokio::test]
async fn both_sides_verify_each_other() {
    let authority = Authority::create("demo").unwrap();
    let server =
        identity(&authority, Role::Master).server_config(ClientCertificates::Required, &[b"h2"]);
    let agent = identity(&authority, Role::Agent);
    for name in ["localhost", "127.0.0.1", "::1", "h1.example"] {
        let client = agent.client_config_to(&[Role::Master], &[b"h2"]).unwrap();
        let (peer, protocol) =
            handshake(server.as_ref().unwrap().clone(), client, name).await.unwrap();
        assert_eq!(peer.unwrap().to_string(), "mesoform://demo/agent/h1");
        assert_eq!(protocol.unwrap(), b"h2");
    }
}

#[tokio::test]
async fn server_with_wrong_name_or_role_is_refused() {
    let authority = Authority::create("demo").unwrap();
    let server =
        identity(&authority, Role::Agent).server_config(ClientCertificates::Required, &[]).unwrap();
    let scheduler = identity(&authority, Role::Scheduler);
    let any = scheduler.client_config(&[]).unwrap();
    assert!(handshake(server.clone(), any.clone(), "localhost").await.is_ok());
    assert!(handshake(server.clone(), any, "other.example").await.is_err());
    let masters = scheduler.client_config_to(&[Role::Master], &[]).unwrap();
    assert!(handshake(server, masters, "localhost").await.is_err());
}

#[tokio::test]
async fn clients_of_another_ca_are_refused() {
    let (ours, others) = (Authority::create("demo").unwrap(), Authority::create("demo").unwrap());
    let server = identity(&ours, Role::Master);
    let unknown_client = identity(&others, Role::Operator).client_config(&[]).unwrap();
    for clients in [
        ClientCertificates::Required,
        ClientCertificates::Optional,
        ClientCertificates::OptionalTls13,
    ] {
        let server = server.server_config(clients, &[]).unwrap();
        assert!(handshake(server, unknown_client.clone(), "localhost").await.is_err());
    }
}

#[tokio::test]
async fn client_certificate_is_optional_only_where_configured() {
    let authority = Authority::create("demo").unwrap();
    let server = identity(&authority, Role::Master);
    let roots = x509::certificates(authority.certificate_pem(), "ca").unwrap();
    let without_certificate = rustls::ClientConfig::builder_with_provider(mesoform_tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS12, &rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(tls::root_store(roots).unwrap())
        .with_no_client_auth();
    let without_certificate = std::sync::Arc::new(without_certificate);
    let optional = server.server_config(ClientCertificates::Optional, &[]).unwrap();
    assert_eq!(
        handshake(optional, without_certificate.clone(), "localhost").await.unwrap().0,
        None
    );
    let required = server.server_config(ClientCertificates::Required, &[]).unwrap();
    assert!(handshake(required, without_certificate, "localhost").await.is_err());
}

#[tokio::test]
async fn operator_certificate_is_refused_as_server_certificate() {
    let authority = Authority::create("demo").unwrap();
    let server =
        identity(&authority, Role::Operator).server_config(ClientCertificates::Optional, &[]);
    let client = identity(&authority, Role::Agent).client_config(&[]).unwrap();
    assert!(handshake(server.unwrap(), client, "localhost").await.is_err());
}

#[test]
fn only_complete_uris_are_identities() {
    let good: Peer = "mesoform://demo/quorum/fd00::1".parse().unwrap();
    assert_eq!((good.role, good.host.as_str()), (Role::Quorum, "fd00::1"));
    for bad in [
        "mesoform://demo/quorum",
        "mesoform://demo/quorum/h1/x",
        "mesoform:///quorum/h1",
        "mesoform://demo/root/h1",
        "mesoform://demo/Quorum/h1",
        "https://demo/quorum/h1",
        "mesoform://demo/quorum/",
    ] {
        assert!(bad.parse::<Peer>().is_err(), "{bad}");
    }
}

/// Like `install`, but the certificate was renewed by a master.
fn renew(authority: &Authority, dir: &Path, role: Role) -> PkiPaths {
    let issuer = authority.issue(dir, &CertificateSpec::new(Role::Issuer, "m1")).unwrap();
    let issuer = MasterCa::load(&issuer).unwrap();
    let paths = install(authority, dir, role);
    let info = inspect_file(&paths.cert, &paths.ca).unwrap();
    let request = KeyRequest::generate().unwrap();
    let near_expiry = info.not_after - jiff::ToSpan::hours(240_i64);
    let approved = approve_renewal(&info, &request.csr_pem, &issuer, near_expiry).unwrap();
    let chain = issuer.sign(&approved, jiff::Timestamp::now()).unwrap();
    write_public(&paths.cert, chain.as_bytes()).unwrap();
    write_secret(&paths.key, request.key_pem.expose().as_bytes()).unwrap();
    paths
}

#[tokio::test]
async fn renewed_certificates_are_trusted_like_original_ones() {
    let authority = Authority::create("demo").unwrap();
    let dirs = [(); 4].map(|()| tempfile::tempdir().unwrap());
    let pairs = [
        renew(&authority, dirs[0].path(), Role::Master),
        install(&authority, dirs[1].path(), Role::Master),
        renew(&authority, dirs[2].path(), Role::Agent),
        install(&authority, dirs[3].path(), Role::Agent),
    ];
    for (server, client) in [(0, 2), (0, 3), (1, 2)] {
        assert!(Pair::of(&pairs[server], &pairs[client]).can_connect().await, "{server} {client}");
    }
    let other = Authority::create("demo").unwrap();
    let foreign = tempfile::tempdir().unwrap();
    let foreign = renew(&other, foreign.path(), Role::Agent);
    assert!(!Pair::of(&pairs[0], &foreign).can_connect().await);
}

#[tokio::test]
async fn master_ca_certificate_is_refused_in_tls() {
    let authority = Authority::create("demo").unwrap();
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let master = install(&authority, dirs[0].path(), Role::Master);
    let ca = authority.issue(dirs[1].path(), &grant(Role::Issuer)).unwrap();
    assert!(!Pair::of(&master, &ca).can_connect().await);
    assert!(!Pair::of(&ca, &master).can_connect().await);
}
