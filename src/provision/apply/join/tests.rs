use super::*;
use crate::unit_tests::TestHost;
use mesoform_identity::{
    Authority, JoinClaims, JoinRefusal, JoinServer, TokenVerifier, UsedTokens, VerifiedJoin,
    inspect_file,
};
use mesoform_plan::{ResourceKind, changes, inputs_file, sha256_hex};
use std::fs;
use std::os::unix::fs::PermissionsExt;

const PKI: &str = "/etc/mesoform/pki";
const CREDENTIALS: &str = "admin:00:11\n";
const UNIT: &str = "mesoform-agent.service";
/// The argument `servers_send_settings` of `JoinConfig::new` if the document has the settings.
const DOCUMENT_HAS_SETTINGS: bool = false;

/// A host that was set up by its boot document (user data), and the operator who rendered it.
struct Fixture {
    test_host: TestHost,
    root: Authority,
    used_tokens: UsedTokens,
}

impl Fixture {
    fn new() -> Self {
        let (test_host, root) = (TestHost::new(), Authority::create("prod").unwrap());
        fs::create_dir_all(test_host.at(PKI)).unwrap();
        fs::write(test_host.at("/etc/mesoform/pki/ca.crt"), root.certificate_pem()).unwrap();
        fs::write(test_host.at("/etc/mesoform/cluster"), "prod f1\n").unwrap();
        fs::write(test_host.at("/etc/systemd/system").join(UNIT), "[Service]\n").unwrap();
        let fixture = Self { test_host, root, used_tokens: UsedTokens::default() };
        let plan = fixture.plan();
        let join_claims = JoinClaims {
            id: JoinClaims::new_id().unwrap(),
            cluster: "prod".into(),
            server: JoinServer::Operator,
            host: "h1".into(),
            unlisted_hosts: None,
            issued_at: 0,
            roles: vec![Role::Master, Role::Agent],
            dns: vec!["h1.example".into()],
            ips: Vec::new(),
            expires_at: jiff::Timestamp::now().as_second() + 3600,
        };
        let token = fixture.root.sign_join_token(&join_claims).unwrap();
        let config = JoinConfig::new(
            &plan,
            DOCUMENT_HAS_SETTINGS,
            token,
            vec!["https://192.0.2.1:1".into()],
        );
        fs::write(fixture.test_host.at(paths::JOIN_FILE), config.to_json().unwrap()).unwrap();
        fixture
    }

    fn plan(&self) -> Plan {
        let certificate = |role: Role| Step::Certificate {
            dir: PKI.into(),
            role: role.to_string(),
            owner: String::new(),
            host: "h1".into(),
            dns: vec!["h1.example".into()],
            ips: Vec::new(),
            ca_fingerprint: self.root.fingerprint(),
            renew_before_s: 60,
        };
        let credential = Step::Credential {
            path: "/etc/mesoform/agent.credentials".into(),
            ownership: Ownership::current_user(0o640),
            name: "credentials".into(),
            sha256: sha256_hex(CREDENTIALS),
        };
        let inputs = vec![mesoform_plan::unit_file(UNIT)];
        let unit = Step::Unit { name: UNIT.into(), enabled: true, inputs };
        let steps = vec![certificate(Role::Master), certificate(Role::Agent), credential, unit];
        Plan::new("prod", "h1", steps)
    }

    fn joining_host(&self) -> Option<JoiningHost> {
        JoiningHost::read(self.test_host.host(), self.test_host.state(), |_| {
            unreachable!("the document has no placeholders")
        })
        .unwrap()
    }

    fn verify(&self, request: &JoinRequest) -> VerifiedJoin {
        let verifier =
            TokenVerifier::new(JoinServer::Operator, self.root.certificate_pem()).unwrap();
        verifier.verify(request, jiff::Timestamp::now()).unwrap()
    }

    fn answer(&mut self, request: &JoinRequest) -> std::result::Result<JoinResponse, JoinRefusal> {
        let verified_join = self.verify(request);
        self.used_tokens.record_use(&verified_join, jiff::Timestamp::now())?;
        let secrets = request.secrets.iter().map(|name| (name.clone(), CREDENTIALS.to_owned()));
        let approved = verified_join.approved.iter();
        let chains = approved
            .map(|(role, approved)| (*role, self.root.sign_approved(approved).unwrap()))
            .collect();
        Ok(JoinResponse { chains, secrets: secrets.collect(), plan: None })
    }
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o7777
}

#[test]
fn host_joins_completely() {
    let mut fixture = Fixture::new();
    let mut host = fixture.joining_host().unwrap();
    assert_eq!(host.endpoints(), ["https://192.0.2.1:1"]);
    assert_eq!((host.cluster(), host.pin()), ("prod", fixture.root.fingerprint().as_str()));
    let request = host.request().unwrap().unwrap();
    assert_eq!(
        (request.host.as_str(), request.secrets.as_slice()),
        ("h1", &["credentials".to_owned()][..])
    );
    assert_eq!(mode(&fixture.test_host.at(paths::JOIN_KEYS_FILE)), 0o600);
    let answer = fixture.answer(&request).unwrap();
    host.install(answer).unwrap();

    for role in ["master", "agent"] {
        let [key, cert, _] = Step::certificate_paths(&fixture.test_host.at(PKI), role);
        assert_eq!((mode(&key), mode(&cert)), (0o600, 0o644));
        let info = inspect_file(&cert, &fixture.test_host.at(PKI).join("ca.crt")).unwrap();
        assert_eq!((info.role.as_str(), info.dns.join(" ")), (role, "h1.example".to_owned()));
    }
    assert_eq!(fixture.test_host.text("/etc/mesoform/agent.credentials"), CREDENTIALS);
    for removed in [paths::JOIN_FILE, paths::JOIN_KEYS_FILE, paths::LOCK_FILE] {
        assert!(!fixture.test_host.at(removed).exists(), "{removed}");
    }
    // systemd starts the unit, and `up` can read the fingerprint of its input files.
    let remaining = changes(&host.plan, &host.observe().unwrap(), jiff::Timestamp::now());
    let remaining: Vec<ResourceKind> = remaining.iter().map(|change| change.resource).collect();
    assert_eq!(remaining, [ResourceKind::Unit], "only the start of the unit remains");
    assert!(fixture.test_host.at(inputs_file(UNIT).to_str().unwrap()).exists());
    assert!(fixture.joining_host().is_none());
}

/// The host repeats its request if the answer was lost.
#[test]
fn used_join_token_is_valid_only_with_same_keys() {
    let mut fixture = Fixture::new();
    let first = fixture.joining_host().unwrap().request().unwrap().unwrap();
    fixture.answer(&first).unwrap();
    // The host restarts here.
    let mut host = fixture.joining_host().unwrap();
    let second = host.request().unwrap().unwrap();
    assert_eq!(fixture.verify(&first).keys, fixture.verify(&second).keys);
    let answer = fixture.answer(&second).unwrap();
    host.install(answer).unwrap();

    let Fixture { root, used_tokens, .. } = fixture;
    let mut other = Fixture::new();
    // Another machine has read the token in the user data, and sends other keys.
    fs::write(other.test_host.at("/etc/mesoform/pki/ca.crt"), root.certificate_pem()).unwrap();
    other.root = root;
    other.used_tokens = used_tokens;
    let config = JoinConfig::new(
        &other.plan(),
        DOCUMENT_HAS_SETTINGS,
        Secret::new(&first.token),
        Vec::new(),
    );
    fs::write(other.test_host.at(paths::JOIN_FILE), config.to_json().unwrap()).unwrap();
    let request = other.joining_host().unwrap().request().unwrap().unwrap();
    assert!(matches!(other.answer(&request), Err(JoinRefusal::AlreadyUsed { .. })));
}

#[test]
fn wrong_join_answers_are_refused() {
    let mut fixture = Fixture::new();
    let mut host = fixture.joining_host().unwrap();
    let request = host.request().unwrap().unwrap();
    let good = fixture.answer(&request).unwrap();
    let other_ca = Authority::create("prod").unwrap();
    let agent = request.requests[&Role::Agent].clone();
    let grant = mesoform_identity::CertificateSpec::new(Role::Agent, "h1");
    let with_agent_chain = |chain: String| {
        let mut answer = good.clone();
        answer.chains.insert(Role::Agent, chain);
        answer
    };
    let mut without_agent_chain = good.clone();
    without_agent_chain.chains.remove(&Role::Agent);
    let mut with_other_credential = good.clone();
    with_other_credential.secrets.insert("credentials".into(), "admin:other\n".into());
    for (answer, message) in [
        (with_agent_chain(other_ca.sign(&agent, &grant).unwrap()), "not signed by the CA"),
        (with_agent_chain(fixture.root.sign(&agent, &grant).unwrap()), "addresses differ"),
        (with_agent_chain(good.chains[&Role::Master].clone()), "prod/master/h1"),
        (without_agent_chain, "certificate"),
        (with_other_credential, "credentials"),
    ] {
        let error = host.install(answer).unwrap_err().failure().to_string();
        assert!(error.contains(message), "{error}");
        assert!(fixture.test_host.at(paths::JOIN_FILE).exists());
        assert!(!fixture.test_host.at("/etc/mesoform/agent.credentials").exists());
    }
    host.install(good).unwrap();
}

/// The document has placeholders for the host's name and address. The server sends the files that
/// depend on these values together with the certificates.
#[test]
fn unlisted_host_sends_its_name() {
    const SETTINGS: &str = "/etc/mesoform/agent.yml";
    let fixture = Fixture::new();
    let settings = |text: &str| Step::File {
        path: SETTINGS.into(),
        ownership: Ownership::current_user(0o644),
        content: format!("hostname: {text}\n"),
    };
    let plan_of = |fixture: &Fixture, name: &str| {
        let mut plan = Plan { host: name.to_owned(), ..fixture.plan() };
        for step in &mut plan.steps {
            if let Step::Certificate { host, dns, .. } = step {
                (*host, *dns) = (name.to_owned(), vec![name.to_owned()]);
            }
        }
        plan.steps.push(settings(name));
        plan
    };
    let join_claims = JoinClaims {
        id: JoinClaims::new_id().unwrap(),
        cluster: "prod".into(),
        server: JoinServer::Operator,
        host: String::new(),
        unlisted_hosts: Some(1),
        issued_at: 0,
        roles: vec![Role::Master, Role::Agent],
        dns: Vec::new(),
        ips: Vec::new(),
        expires_at: jiff::Timestamp::now().as_second() + 3600,
    };
    let token = fixture.root.sign_join_token(&join_claims).unwrap();
    let placeholder_plan = plan_of(&fixture, "mesoform-unknown-1");
    let servers_send_settings = true;
    let config = JoinConfig::new(
        &placeholder_plan,
        servers_send_settings,
        token,
        vec!["https://192.0.2.1:1".into()],
    );
    fs::write(fixture.test_host.at(paths::JOIN_FILE), config.to_json().unwrap()).unwrap();
    let identify = |endpoints: &[String]| {
        assert_eq!(endpoints.len(), 1);
        Ok(("a7".to_owned(), "192.0.2.7".parse().unwrap()))
    };
    let joining_host_of = |fixture: &Fixture| {
        JoiningHost::read(fixture.test_host.host(), fixture.test_host.state(), identify)
            .unwrap()
            .unwrap()
    };
    let mut joining_host = joining_host_of(&fixture);
    let request = joining_host.request().unwrap().unwrap();
    assert_eq!((request.host.as_str(), request.address), ("a7", "192.0.2.7".parse().ok()));
    assert!(request.wants_plan);

    let plan = plan_of(&fixture, "a7");
    let mut verified_join = fixture.verify(&request);
    for approved in verified_join.approved.values_mut() {
        approved.grant.dns = vec!["a7".into()];
    }
    let approved = verified_join.approved.iter();
    let chains =
        approved.map(|(role, approved)| (*role, fixture.root.sign_approved(approved).unwrap()));
    let secrets = [("credentials".to_owned(), CREDENTIALS.to_owned())].into();
    let answer =
        JoinResponse { chains: chains.collect(), secrets, plan: Some(plan.to_json().unwrap()) };
    let foreign = Plan { cluster: "other".into(), ..plan.clone() };
    let foreign = JoinResponse { plan: Some(foreign.to_json().unwrap()), ..answer.clone() };
    assert!(joining_host.install(foreign).is_err() && !fixture.test_host.at(SETTINGS).exists());
    joining_host.install(answer).unwrap();
    assert_eq!(fixture.test_host.text(SETTINGS), "hostname: a7\n");
    assert!(!fixture.test_host.at(paths::JOIN_FILE).exists());

    // The host restarted after it installed the certificates, but before it wrote the settings.
    fs::write(fixture.test_host.at(paths::JOIN_FILE), config.to_json().unwrap()).unwrap();
    fs::remove_file(fixture.test_host.at(SETTINGS)).unwrap();
    assert!(joining_host_of(&fixture).request().unwrap().is_some());
}

#[test]
fn unpinned_ca_is_refused() {
    let fixture = Fixture::new();
    let other = Authority::create("prod").unwrap();
    fs::write(fixture.test_host.at("/etc/mesoform/pki/ca.crt"), other.certificate_pem()).unwrap();
    let error = JoiningHost::read(fixture.test_host.host(), fixture.test_host.state(), |_| {
        unreachable!("the document has no placeholders")
    })
    .err()
    .unwrap();
    assert!(error.failure().to_string().contains("pinned"));
}

#[test]
fn joined_host_requests_nothing() {
    let mut fixture = Fixture::new();
    let join_file = fs::read_to_string(fixture.test_host.at(paths::JOIN_FILE)).unwrap();
    let mut host = fixture.joining_host().unwrap();
    let request = host.request().unwrap().unwrap();
    let answer = fixture.answer(&request).unwrap();
    host.install(answer).unwrap();
    // The document was applied again.
    fs::write(fixture.test_host.at(paths::JOIN_FILE), join_file).unwrap();
    let mut host = fixture.joining_host().unwrap();
    assert!(host.request().unwrap().is_none());
    host.install(JoinResponse::default()).unwrap();
    assert!(fixture.joining_host().is_none());
}
