use super::*;
use crate::runs::RunFolder;
use crate::unit_tests::TestHost;
use mesoform_identity::{
    Authority, CertificateSpec, KeyRequest, MasterCa, approve_renewal, inspect_file, write_secret,
};
use std::fs;
use std::time::Duration;

const DAY: Duration = Duration::from_secs(86_400);
/// Remaining lifetimes: certificates are renewed about a month before they expire.
const DUE: Duration = Duration::from_secs(10 * 86_400);
const NOT_DUE: Duration = Duration::from_secs(80 * 86_400);
const PKI: &str = "/etc/mesoform/pki";

/// A host with certificates, and a master that signs renewals.
struct Fixture {
    test_host: TestHost,
    root: Authority,
    issuer: MasterCa,
}

impl Fixture {
    fn new() -> Self {
        let (test_host, root) = (TestHost::new(), Authority::create("prod").unwrap());
        fs::create_dir_all(test_host.at(PKI)).unwrap();
        let masters_pki = tempfile::tempdir().unwrap();
        let issuer =
            root.issue(masters_pki.path(), &CertificateSpec::new(Role::Issuer, "m1")).unwrap();
        Self { test_host, issuer: MasterCa::load(&issuer).unwrap(), root }
    }

    fn install_certificate(&self, role: Role, lifetime: Duration) -> PkiPaths {
        let dns = vec!["h1.example".to_owned()];
        self.root
            .issue(
                &self.test_host.at(PKI),
                &CertificateSpec { dns, lifetime, ..CertificateSpec::new(role, "h1") },
            )
            .unwrap()
    }

    fn renew(&self) -> Vec<(Role, String)> {
        self.renew_with(|request, paths| {
            let presented = inspect_file(&paths.cert, &paths.ca).map_err(|e| e.to_string())?;
            let now = Timestamp::now();
            let leaf = approve_renewal(&presented, &request.csr_pem, &self.issuer, now);
            let leaf = leaf.map_err(|e| e.to_string())?;
            self.issuer.sign(&leaf, now).map_err(|e| e.to_string())
        })
    }

    /// Returns the role of each certificate that was due, with an error text (empty on success).
    fn renew_with(
        &self,
        sign: impl FnMut(&SigningRequest, &PkiPaths) -> std::result::Result<String, String>,
    ) -> Vec<(Role, String)> {
        let (host, state) = (self.test_host.host(), self.test_host.state());
        let mut renewal = CertificateRenewal::on_host(host, state, "prod", Path::new(PKI));
        let result =
            |one: RenewedCertificate| (one.role, one.result.err().map_or(String::new(), message));
        renewal.renew(Timestamp::now(), sign).renewed.into_iter().map(result).collect()
    }

    fn pki_files(&self) -> Vec<String> {
        let mut names: Vec<String> = fs::read_dir(self.test_host.at(PKI))
            .unwrap()
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }
}

fn message(error: ApplyError) -> String {
    error.failure().to_string()
}

/// Returns the certificate and its key.
fn read_pair(paths: &PkiPaths) -> (String, String) {
    (fs::read_to_string(&paths.cert).unwrap(), fs::read_to_string(&paths.key).unwrap())
}

#[test]
fn only_due_certificates_are_renewed_with_new_keys() {
    let fixture = Fixture::new();
    let (due, not_due) = (
        fixture.install_certificate(Role::Agent, DUE),
        fixture.install_certificate(Role::Quorum, NOT_DUE),
    );
    let before = [read_pair(&due), read_pair(&not_due)];
    assert_eq!(fixture.renew(), [(Role::Agent, String::new())]);
    let after = [read_pair(&due), read_pair(&not_due)];
    let [(old_certificate, old_key), old_not_due] = before;
    let [(new_certificate, new_key), new_not_due] = after;
    assert!(old_certificate != new_certificate && old_key != new_key);
    assert_eq!(old_not_due, new_not_due);
    let info = inspect_file(&due.cert, &due.ca).unwrap();
    assert_eq!(
        (info.role, info.host, info.dns),
        (Role::Agent, "h1".into(), vec!["h1.example".into()])
    );
    // New certificates are valid for 90 days.
    assert!(info.not_after.duration_since(Timestamp::now()).as_hours() / 24 >= 89);
    assert!(Identity::load(&due).is_ok());
    assert_eq!(fixture.renew(), []);
    assert_eq!(
        fixture.pki_files(),
        ["agent.crt", "agent.key", "ca.crt", "quorum.crt", "quorum.key"]
    );
}

/// Signs a certificate request (CSR) with the given CA.
type SignFn = Box<dyn Fn(&str, &Authority) -> String>;

#[test]
fn wrong_certificates_are_refused() {
    let fixture = Fixture::new();
    let due = fixture.install_certificate(Role::Agent, DUE);
    let before = read_pair(&due);
    let other_ca = Authority::create("prod").unwrap();
    let sign_with =
        |grant: CertificateSpec| move |csr: &str, root: &Authority| root.sign(csr, &grant).unwrap();
    let dns = vec!["h1.example".to_owned()];
    let correct =
        || CertificateSpec { dns: dns.clone(), ..CertificateSpec::new(Role::Agent, "h1") };
    let cases: [(SignFn, &Authority, &str); 5] = [
        (
            Box::new(sign_with(CertificateSpec { host: "h2".into(), ..correct() })),
            &fixture.root,
            "it was issued for prod/agent/h2",
        ),
        (
            Box::new(sign_with(CertificateSpec { role: Role::Operator, ..correct() })),
            &fixture.root,
            "prod/operator/h1",
        ),
        (
            Box::new(sign_with(CertificateSpec { dns: vec![], ..correct() })),
            &fixture.root,
            "DNS names",
        ),
        (
            Box::new(sign_with(CertificateSpec { lifetime: 5 * DAY, ..correct() })),
            &fixture.root,
            "expires no later",
        ),
        (Box::new(sign_with(correct())), &other_ca, "not signed by the CA"),
    ];
    for (sign, root, cause) in cases {
        let refused = fixture.renew_with(|request, _| Ok(sign(&request.csr_pem, root)));
        let [(Role::Agent, message)] = refused.as_slice() else { panic!("{refused:?}") };
        assert!(message.contains(cause), "{message}");
        assert_eq!(read_pair(&due), before);
    }
    // The certificate is for a different key than the one in the request.
    let other = KeyRequest::generate().unwrap();
    let refused =
        fixture.renew_with(|_, _| Ok(fixture.root.sign(&other.csr_pem, &correct()).unwrap()));
    assert!(refused[0].1.contains("do not belong together"), "{refused:?}");
    assert_eq!(read_pair(&due), before);
    assert_eq!(fixture.pki_files(), ["agent.crt", "agent.key", "ca.crt"]);
}

#[test]
fn failed_renewal_does_not_stop_others() {
    let fixture = Fixture::new();
    fixture.install_certificate(Role::Quorum, DUE);
    let agent = fixture.install_certificate(Role::Agent, DUE);
    fs::write(&agent.cert, "garbage").unwrap();
    let renewed = fixture.renew();
    assert_eq!(renewed[0], (Role::Quorum, String::new()));
    assert!(renewed[1].0 == Role::Agent && !renewed[1].1.is_empty(), "{renewed:?}");
    let refused = |_: &SigningRequest, _: &PkiPaths| Err("no master answers".to_owned());
    fixture.install_certificate(Role::Master, DUE);
    let result = fixture.renew_with(refused);
    assert!(result[0].0 == Role::Master && result[0].1.contains("no master answers"), "{result:?}");
}

/// The host restarts during a renewal, before or after the key was replaced.
#[test]
fn interrupted_renewal_is_undone_or_completed() {
    for key_is_new in [false, true] {
        let fixture = Fixture::new();
        let paths = fixture.install_certificate(Role::Agent, NOT_DUE);
        let old = read_pair(&paths);
        let staged_path = fixture.test_host.at(PKI).join("agent.crt.new");
        let new = fixture.install_certificate(Role::Agent, 85 * DAY);
        let new = read_pair(&new);
        // An interrupted renewal leaves the new certificate in `agent.crt.new` and the old one in
        // `agent.crt`.
        fs::write(&staged_path, &new.0).unwrap();
        fs::write(&paths.cert, &old.0).unwrap();
        let key = if key_is_new { &new.1 } else { &old.1 };
        write_secret(&paths.key, key.as_bytes()).unwrap();
        assert_eq!(fixture.renew(), []);
        assert_eq!(read_pair(&paths), if key_is_new { new } else { old });
        assert_eq!(fixture.pki_files(), ["agent.crt", "agent.key", "ca.crt"]);
    }
}

#[test]
fn renewal_fails_while_operator_holds_lock() {
    let fixture = Fixture::new();
    let due = fixture.install_certificate(Role::Agent, DUE);
    let before = read_pair(&due);
    let held_lock =
        HeldLock::take_without_operator(&fixture.test_host.state(), "ann", "run-1").unwrap();
    let result = fixture.renew();
    assert!(result[0].1.contains("ann has been changing this host"), "{result:?}");
    assert_eq!(read_pair(&due), before);
    held_lock.release().unwrap();
    assert_eq!(fixture.renew(), [(Role::Agent, String::new())]);
}

/// A long job can still be active after its session has ended and the host's lock has expired.
#[test]
fn renewal_fails_while_a_job_is_active() {
    let fixture = Fixture::new();
    let due = fixture.install_certificate(Role::Agent, DUE);
    let before = read_pair(&due);
    let (state, plan) = (fixture.test_host.state(), Plan::new("prod", "h1", Vec::new()));
    let run = RunFolder::create(&state, "r1", &plan, &PlanSecrets::default()).unwrap();
    let job = run.try_lock_job().unwrap();
    let result = fixture.renew();
    assert!(result[0].1.contains("a job of an earlier run is still active"), "{result:?}");
    assert_eq!(read_pair(&due), before);
    drop(job);
    assert_eq!(fixture.renew(), [(Role::Agent, String::new())]);
}

#[test]
fn earliest_due_date_is_reported() {
    let fixture = Fixture::new();
    fixture.install_certificate(Role::Agent, NOT_DUE);
    let next = fixture.install_certificate(Role::Quorum, 60 * DAY);
    let (host, state) = (fixture.test_host.host(), fixture.test_host.state());
    let mut renewal = CertificateRenewal::on_host(host, state, "prod", Path::new(PKI));
    let result = renewal.renew(Timestamp::now(), |_, _| Err::<String, _>("no certificate is due"));
    assert!(result.renewed.is_empty(), "{result:?}");
    let due = renewal_time(&inspect_file(&next.cert, &next.ca).unwrap());
    assert_eq!(result.next, Some((due, Role::Quorum)));
}
