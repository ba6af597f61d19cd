use super::eventually;
use super::instance::TestInstance;
use super::test_balancer::{TestBalancer, app, assert_contains};
use mesoform_tlscert::{ServerCertificate, to_bundle};
use rcgen::{CertificateParams, KeyPair};
use rustls::crypto::ring::kx_group::{SECP256R1, SECP384R1, X25519};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, HandshakeKind, RootCertStore};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

/// A self-signed certificate, and the file in `dir` with which clients trust it.
pub fn generate(dir: &Path, params: CertificateParams) -> (ServerCertificate, PathBuf) {
    let key = KeyPair::generate().unwrap();
    let pem = params.self_signed(&key).unwrap().pem();
    let certificate = ServerCertificate::parse(&(key.serialize_pem() + &pem)).unwrap();
    let (_, file) = tempfile::NamedTempFile::new_in(dir).unwrap().keep().unwrap();
    std::fs::write(&file, pem).unwrap();
    (certificate, file)
}

pub fn named(name: &str) -> CertificateParams {
    CertificateParams::new([name.to_owned()]).unwrap()
}

#[tokio::test]
#[ignore = "needs curl"]
async fn certificates_are_selected_by_name_and_replaced_while_serving() {
    let web = TestInstance::web("web").await;
    let mut balancer = TestBalancer::new();
    let path = balancer.dir.path().join("public.pem");
    let install = |text: &str| mesoform_files::write_atomic(&path, text.as_bytes(), 0o600).unwrap();
    let [(wildcard, wildcard_ca), (site, site_ca), (renewed, renewed_ca)] =
        ["*.example.com", "site.org", "site.org"]
            .map(|name| generate(balancer.dir.path(), named(name)));
    install(to_bundle(&[wildcard, site]).expose());
    balancer.settings.certificates = Some(path.clone());
    balancer.start(Vec::new());
    let labels = [
        ("HAPROXY_0_VHOST", "site.org"),
        ("HAPROXY_0_REDIRECT_TO_HTTPS", "y"),
        ("HAPROXY_0_USE_HSTS", "y"),
    ];
    balancer.set_apps([app("/www", &labels, &[&web])]).await;
    let get = async |ca: &Path, url: &str| {
        balancer.curl(&["-i", "--cacert", ca.to_str().unwrap(), url]).await
    };

    let answer = get(&wildcard_ca, "https://www.example.com/echo").await;
    for part in ["HTTP/2 200", "strict-transport-security: max-age=", "x-forwarded-proto: https"] {
        assert_contains(&answer, part);
    }
    let answer = get(&site_ca, "http://site.org/a?b").await;
    assert_contains(&answer, "HTTP/1.1 301");
    assert_contains(
        &answer,
        &format!("location: https://site.org:{}/a?b\r\n", balancer.https.address().port()),
    );

    let replacement = async {
        web.await_held_request().await;
        install(to_bundle(&[renewed]).expose());
        let is_in_use = async || get(&renewed_ca, "https://site.org").await.ends_with("web");
        eventually("the new certificate is in use", is_in_use).await;
        web.release();
    };
    assert_contains(
        &tokio::join!(get(&site_ca, "https://site.org/hold"), replacement).0,
        "HTTP/2 200",
    );
    install("damaged");
    balancer.expect_warning("public.pem cannot be used").await;
    assert_contains(&get(&renewed_ca, "https://site.org").await, "HTTP/2 200");
}

#[tokio::test]
async fn the_first_key_share_of_a_client_needs_no_further_round_trip() {
    let mut balancer = TestBalancer::new();
    let path = balancer.dir.path().join("public.pem");
    let (site, ca) = generate(balancer.dir.path(), named("site.org"));
    std::fs::write(&path, to_bundle(&[site]).expose()).unwrap();
    balancer.settings.certificates = Some(path);
    balancer.start(Vec::new());
    balancer.set_apps([]).await;
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(ca).unwrap()).unwrap();

    let offers: [&[&dyn SupportedKxGroup]; 3] =
        [&[X25519, SECP256R1, SECP384R1], &[SECP256R1, SECP384R1], &[SECP384R1]];
    for groups in offers {
        let mut provider = CryptoProvider::clone(&mesoform_tls::provider());
        provider.kx_groups = groups.to_vec();
        let config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots.clone())
            .with_no_client_auth();
        let stream = TcpStream::connect(balancer.https.address()).await.unwrap();
        let connector = TlsConnector::from(Arc::new(config));
        let stream = connector.connect("site.org".try_into().unwrap(), stream).await.unwrap();
        let connection = stream.get_ref().1;
        assert_eq!(connection.negotiated_key_exchange_group().unwrap().name(), groups[0].name());
        assert_eq!(connection.handshake_kind(), Some(HandshakeKind::Full));
    }
}
