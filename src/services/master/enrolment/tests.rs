use super::token_store::ClaimError;
use super::*;
use mesoform_identity::{
    Authority, CertificateSpec, JoinClaims, JoinRequest, JoinResponse, KeyRequest, UsedTokens,
    VerifiedJoin, inspect, inspect_file, pinned_client_config, write_public,
};
use std::path::Path;
use std::time::Duration;
use tempfile::TempDir;
use tokio_util::sync::{CancellationToken, DropGuard};

const DAY: Duration = Duration::from_secs(86_400);

/// The enrolment server of a master, and its clients.
struct Harness {
    root: Authority,
    dir: TempDir,
    address: std::net::SocketAddr,
    _shutdown: DropGuard,
}

impl Harness {
    async fn new() -> Self {
        let (root, dir) = (Authority::create("test").unwrap(), TempDir::new().unwrap());
        let master = issue(&root, dir.path(), &grant(Role::Master, "m1", 90 * DAY));
        let issuer = issue(&root, dir.path(), &CertificateSpec::new(Role::Issuer, "m1"));
        let settings = RenewalSettings { listen: "127.0.0.1:0".parse().unwrap(), issuer };
        let identity = Identity::load(&master).unwrap();
        let enrolment = EnrolmentServer::bind(&settings, &identity, 64).await.unwrap();
        let (address, shutdown) = (enrolment.local_addr(), CancellationToken::new());
        let credentials = dir.path().join("master.credentials");
        std::fs::write(&credentials, CREDENTIALS_LINE).unwrap();
        let files = JoinFiles::with_credentials(&credentials);
        tokio::spawn(enrolment.serve(MemoryTokenStore::default(), files, shutdown.clone()));
        Self { root, dir, address, _shutdown: shutdown.drop_guard() }
    }

    fn client(&self, grant: &CertificateSpec) -> reqwest::Client {
        let paths = issue(&self.root, &self.dir.path().join("client"), grant);
        let tls = Identity::load(&paths).unwrap().client_config(&[b"http/1.1"]).unwrap();
        let builder = reqwest::Client::builder().tls_backend_preconfigured((*tls).clone());
        builder.no_proxy().build().unwrap()
    }

    async fn send_renewal(
        &self,
        client: &reqwest::Client,
        body: impl Into<reqwest::Body>,
    ) -> reqwest::Result<reqwest::Response> {
        let url = format!("https://{}{RENEW_PATH}", self.address);
        client.post(url).header("content-type", "application/json").body(body).send().await
    }

    async fn renew(&self, grant: &CertificateSpec) -> (u16, String) {
        let response = self.send_renewal(&self.client(grant), request()).await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    }
}

fn request() -> String {
    let csr_pem = KeyRequest::generate().unwrap().csr_pem;
    serde_json::to_string(&RenewRequest { csr_pem }).unwrap()
}

/// What a certificate contains: the role, the names and addresses of the host, and its lifetime.
fn grant(role: Role, host: &str, lifetime: Duration) -> CertificateSpec {
    let ips = vec!["127.0.0.1".parse().unwrap()];
    CertificateSpec {
        dns: vec![format!("{host}.example")],
        ips,
        lifetime,
        ..CertificateSpec::new(role, host)
    }
}

fn issue(root: &Authority, dir: &Path, grant: &CertificateSpec) -> PkiPaths {
    std::fs::create_dir_all(dir).unwrap();
    root.issue(dir, grant).unwrap()
}

#[tokio::test]
async fn certificates_are_renewed_with_the_same_role_and_names() {
    let harness = Harness::new().await;
    for role in Role::RENEWABLE {
        let old_grant = grant(role, "h7", 10 * DAY);
        let (status, body) = harness.renew(&old_grant).await;
        assert_eq!(status, 200, "{body}");
        let response: RenewResponse = serde_json::from_str(&body).unwrap();
        let info = inspect(&response.chain_pem, harness.root.certificate_pem()).unwrap();
        assert_eq!((info.role, info.host.as_str()), (role, "h7"));
        assert_eq!((info.dns, info.ips), (old_grant.dns, old_grant.ips));
        let remaining = info.not_after.duration_since(Timestamp::now());
        assert!(remaining.as_hours() / 24 >= 89, "{remaining}");
    }
}

#[tokio::test]
async fn operators_early_renewals_and_foreign_certificates_are_refused() {
    let harness = Harness::new().await;
    let (status, message) = harness.renew(&grant(Role::Operator, "me", 10 * DAY)).await;
    assert_eq!((status, message.contains("operator")), (403, true), "{message}");
    let (status, message) = harness.renew(&grant(Role::Agent, "h1", 80 * DAY)).await;
    assert_eq!((status, message.contains("too early to renew")), (403, true), "{message}");

    let other = Authority::create("test").unwrap();
    let dir = harness.dir.path().join("foreign");
    let foreign = issue(&other, &dir, &grant(Role::Agent, "h1", 10 * DAY));
    // The client trusts this cluster's masters, so only the master can refuse the connection.
    write_public(&foreign.ca, harness.root.certificate_pem().as_bytes()).unwrap();
    let client = client_with_unvalidated_certificate(&foreign);
    assert!(harness.send_renewal(&client, request()).await.is_err(), "a foreign CA");
}

#[tokio::test]
async fn an_expired_certificate_is_refused() {
    let harness = Harness::new().await;
    let expired = grant(Role::Agent, "h1", Duration::ZERO);
    let paths = issue(&harness.root, &harness.dir.path().join("client"), &expired);
    let client = client_with_unvalidated_certificate(&paths);
    let end = inspect_file(&paths.cert, &paths.ca).unwrap().not_after;
    // Certificates have a precision of one second.
    while Timestamp::now().duration_since(end).as_secs() < 2 {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert!(harness.send_renewal(&client, request()).await.is_err());
    let valid =
        issue(&harness.root, &harness.dir.path().join("client"), &grant(Role::Agent, "h1", DAY));
    assert!(
        harness.send_renewal(&client_with_unvalidated_certificate(&valid), request()).await.is_ok()
    );
}

/// A client that does not check its own certificate before it sends it.
fn client_with_unvalidated_certificate(paths: &PkiPaths) -> reqwest::Client {
    use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
    let read = |path| CertificateDer::from_pem_file(path).unwrap();
    let mut roots = rustls::RootCertStore::empty();
    roots.add(read(&paths.ca)).unwrap();
    let provider = mesoform_tls::provider();
    let key = PrivateKeyDer::from_pem_file(&paths.key).unwrap();
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![read(&paths.cert)], key)
        .unwrap();
    let builder = reqwest::Client::builder().tls_backend_preconfigured(config);
    builder.no_proxy().build().unwrap()
}

#[tokio::test]
async fn invalid_and_oversized_requests_are_refused() {
    let harness = Harness::new().await;
    let client = harness.client(&grant(Role::Agent, "h1", 10 * DAY));
    let csr = |csr_pem: String| serde_json::to_string(&RenewRequest { csr_pem }).unwrap();
    for (body, status) in [
        (csr("nothing".into()), 400),
        (csr("x".repeat(17 << 10)), 400),
        (csr("x".repeat(MAX_BODY)), 413),
        ("{}".to_owned(), 422),
    ] {
        let response = harness.send_renewal(&client, body).await.unwrap();
        let (found, message) = (response.status().as_u16(), response.text().await.unwrap());
        assert_eq!(found, status, "{message}");
    }
}

#[tokio::test]
async fn renewals_are_limited_per_certificate() {
    let harness = Harness::new().await;
    let client = harness.client(&grant(Role::Agent, "h1", 10 * DAY));
    let mut refused = 0;
    for _ in 0..12 {
        let status = harness.send_renewal(&client, request()).await.unwrap().status().as_u16();
        assert!(matches!(status, 200 | 429), "{status}");
        refused += usize::from(status == 429);
    }
    assert!(refused > 0);
    let (status, message) = harness.renew(&grant(Role::Agent, "h2", 10 * DAY)).await;
    assert_eq!(status, 200, "{message}");
}

#[tokio::test]
async fn a_master_without_its_ca_key_refuses_renewals_and_names_the_file() {
    let harness = Harness::new().await;
    std::fs::remove_file(harness.dir.path().join("issuer.key")).unwrap();
    let (status, message) = harness.renew(&grant(Role::Agent, "h1", 10 * DAY)).await;
    assert_eq!((status, message.contains("issuer.key")), (503, true), "{message}");
}

#[derive(Default)]
struct MemoryTokenStore(Mutex<UsedTokens>);

impl TokenStore for MemoryTokenStore {
    async fn mark_used(
        &self,
        verified_join: &VerifiedJoin,
        now: Timestamp,
    ) -> Result<(), ClaimError> {
        let mut used_tokens = self.0.lock().unwrap();
        Ok(used_tokens.record_use(verified_join, now).map(drop)?)
    }
}

const CREDENTIALS_LINE: &str = "admin:00:11\n";

impl Harness {
    fn claims(&self) -> JoinClaims {
        JoinClaims {
            id: JoinClaims::new_id().unwrap(),
            cluster: "test".into(),
            server: mesoform_identity::JoinServer::Masters,
            host: "h7".into(),
            unlisted_hosts: None,
            issued_at: 0,
            roles: vec![Role::Agent, Role::Scheduler, Role::Master],
            dns: vec!["h7.example".into()],
            ips: vec!["127.0.0.1".parse().unwrap()],
            expires_at: Timestamp::now().as_second() + 3600,
        }
    }

    fn join_request(&self, claims: &JoinClaims, roles: &[Role]) -> JoinRequest {
        let csr = |role: &Role| (*role, KeyRequest::generate().unwrap().csr_pem);
        JoinRequest {
            token: self.root.sign_join_token(claims).unwrap().expose().to_owned(),
            host: claims.host.clone(),
            address: None,
            requests: roles.iter().map(csr).collect(),
            secrets: vec!["credentials".into()],
            wants_plan: false,
        }
    }

    /// Sends a join request without a certificate.
    async fn join(&self, request: &JoinRequest) -> (u16, String) {
        let pin = self.root.fingerprint();
        let ca = self.root.certificate_pem();
        let tls = pinned_client_config(ca, &pin, "test", &[Role::Master], &[b"http/1.1"]).unwrap();
        let builder = reqwest::Client::builder().tls_backend_preconfigured((*tls).clone());
        let client = builder.no_proxy().build().unwrap();
        let url = format!("https://{}{JOIN_PATH}", self.address);
        let body = serde_json::to_string(request).unwrap();
        let response = client.post(url).body(body).send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    }
}

#[tokio::test]
async fn a_host_joins_with_its_token_once() {
    let harness = Harness::new().await;
    let claims = harness.claims();
    let request = harness.join_request(&claims, &[Role::Agent, Role::Scheduler]);
    // A client that did not get the first response repeats the request.
    for _ in 0..2 {
        let (status, body) = harness.join(&request).await;
        assert_eq!(status, 200, "{body}");
        let response: JoinResponse = serde_json::from_str(&body).unwrap();
        assert_eq!(response.secrets["credentials"], CREDENTIALS_LINE);
        for role in [Role::Agent, Role::Scheduler] {
            let info = inspect(&response.chains[&role], harness.root.certificate_pem()).unwrap();
            assert_eq!((info.role, info.host.as_str()), (role, "h7"));
            assert_eq!((info.dns, info.ips), (claims.dns.clone(), claims.ips.clone()));
        }
    }
    // Another machine has the same token, but other keys.
    let other_machine = harness.join_request(&claims, &[Role::Agent, Role::Scheduler]);
    let (status, message) = harness.join(&other_machine).await;
    assert_eq!((status, message.contains("was used on")), (403, true), "{message}");
    assert!(!message.contains(&other_machine.token[..40]), "{message}");
}

/// The master answers with a temporary error (503), since another master may have a valid CA.
#[tokio::test]
async fn a_master_with_an_expired_ca_signs_nothing() {
    let harness = Harness::new().await;
    let expired =
        CertificateSpec { lifetime: Duration::ZERO, ..CertificateSpec::new(Role::Issuer, "m1") };
    issue(&harness.root, harness.dir.path(), &expired);
    let request = harness.join_request(&harness.claims(), &[Role::Agent]);
    let (status, message) = harness.join(&request).await;
    assert_eq!((status, message.contains("expired on")), (503, true), "{message}");
}

#[tokio::test]
async fn the_response_to_a_rejected_join_request_names_the_cause() {
    let harness = Harness::new().await;
    let valid_claims = harness.claims();
    let agent = [Role::Agent];
    let expired =
        JoinClaims { expires_at: Timestamp::now().as_second() - 1, ..valid_claims.clone() };
    let for_operator =
        JoinClaims { server: mesoform_identity::JoinServer::Operator, ..valid_claims.clone() };
    let mut with_forbidden_secret = harness.join_request(&valid_claims, &agent);
    with_forbidden_secret.secrets.push("etcd-key".into());
    let mut forged = harness.join_request(&valid_claims, &agent);
    forged.token = Authority::create("test")
        .unwrap()
        .sign_join_token(&valid_claims)
        .unwrap()
        .expose()
        .to_owned();
    for (request, status, expected) in [
        (harness.join_request(&expired, &agent), 403, "expired on"),
        (harness.join_request(&for_operator, &agent), 403, "accepted by `mesoform serve`"),
        (harness.join_request(&valid_claims, &[Role::Master]), 403, "can add a master"),
        (harness.join_request(&valid_claims, &[Role::Quorum]), 403, "the role quorum"),
        (harness.join_request(&valid_claims, &[]), 400, "no certificate request"),
        (with_forbidden_secret, 403, "may not get the secret file"),
        (forged, 403, "not signed by this cluster's CA"),
    ] {
        let (found, message) = harness.join(&request).await;
        assert_eq!((found, message.contains(expected)), (status, true), "{message}");
    }
    // The failed requests have not used the token.
    let (status, message) = harness.join(&harness.join_request(&valid_claims, &agent)).await;
    assert_eq!(status, 200, "{message}");
}

#[tokio::test]
async fn join_requests_are_limited_per_address() {
    let harness = Harness::new().await;
    let mut request = harness.join_request(&harness.claims(), &[Role::Agent]);
    request.token = "guess".into();
    let mut codes = Vec::new();
    for _ in 0..40 {
        codes.push(harness.join(&request).await.0);
    }
    assert!(codes.contains(&403) && codes.last() == Some(&429), "{codes:?}");
}
