use super::*;
use crate::{Authority, KeyRequest, inspect, write_public, write_secret};
use jiff::ToSpan;
use mesoform_settings::PkiPaths;
use rcgen::{CertificateParams, KeyPair, SanType};

/// A root CA, and the CA of a master.
struct Fixture {
    root: Authority,
    master_ca: MasterCa,
    now: Timestamp,
}

impl Fixture {
    fn new() -> Self {
        let root = Authority::create("demo").unwrap();
        let master_ca = master_ca(&root);
        Self { root, master_ca, now: Timestamp::now() }
    }

    fn approve_renewal(&self, presented: &CertInfo) -> Result<ApprovedRequest, RenewalRefusal> {
        approve_renewal(
            presented,
            &KeyRequest::generate().unwrap().csr_pem,
            &self.master_ca,
            self.now,
        )
    }
}

fn master_ca(root: &Authority) -> MasterCa {
    let dir = tempfile::tempdir().unwrap();
    MasterCa::load(&files(root, dir.path(), Role::Issuer)).unwrap()
}

fn files(root: &Authority, dir: &std::path::Path, role: Role) -> PkiPaths {
    root.issue(dir, &CertificateSpec::new(role, "m1")).unwrap()
}

/// A certificate that expires `days` days after `now`.
fn certificate(role: Role, now: Timestamp, days: i64) -> CertInfo {
    CertInfo {
        cluster: "demo".into(),
        role,
        host: "h1".into(),
        dns: vec!["h1.example".into(), "localhost".into()],
        ips: vec!["10.0.0.1".parse().unwrap(), "::1".parse().unwrap()],
        not_before: now - (90 * 24).hours(),
        not_after: now + (days * 24).hours(),
        fingerprint: String::new(),
    }
}

#[test]
fn renewed_certificate_has_same_names_and_new_lifetime() {
    let fixture = Fixture::new();
    for role in Role::RENEWABLE {
        // Masters approve a renewal if the certificate expires within 32 days.
        for days in [1, 15, 30, 31, 32] {
            let presented = certificate(role, fixture.now, days);
            let approved = fixture.approve_renewal(&presented).unwrap();
            let chain = fixture.master_ca.sign(&approved, fixture.now).unwrap();
            let info = inspect(&chain, fixture.root.certificate_pem()).unwrap();
            assert_eq!(
                (info.peer(), &info.dns, &info.ips),
                (presented.peer(), &presented.dns, &presented.ips)
            );
            let life = info.not_after.duration_since(fixture.now).as_secs();
            let lifetime = i64::try_from(LIFETIME.as_secs()).unwrap();
            assert!((lifetime - 1..=lifetime).contains(&life), "{life}");
        }
    }
}

#[test]
fn renewal_never_changes_role_or_host() {
    let fixture = Fixture::new();
    let mut params = CertificateParams::new(vec!["evil.example".to_owned()]).unwrap();
    for uri in ["mesoform://demo/operator/h1", "mesoform://demo/agent/h2"] {
        params.subject_alt_names.push(SanType::URI(uri.try_into().unwrap()));
    }
    let csr = params
        .serialize_request(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
        .unwrap()
        .pem()
        .unwrap();
    let presented = certificate(Role::Agent, fixture.now, 10);
    let approved = approve_renewal(&presented, &csr, &fixture.master_ca, fixture.now).unwrap();
    let chain = fixture.master_ca.sign(&approved, fixture.now).unwrap();
    let info = inspect(&chain, fixture.root.certificate_pem()).unwrap();
    assert_eq!((info.peer(), info.dns), (presented.peer(), presented.dns));
}

#[test]
fn renewal_is_refused_for_other_roles_clusters_and_times() {
    let fixture = Fixture::new();
    let refused = |presented: &CertInfo| fixture.approve_renewal(presented).unwrap_err();
    let now = fixture.now;
    for role in [Role::Operator, Role::Issuer] {
        assert!(
            matches!(refused(&certificate(role, now, 10)), RenewalRefusal::Role(found) if found == role)
        );
    }
    let foreign = CertInfo { cluster: "other".into(), ..certificate(Role::Agent, now, 10) };
    assert!(matches!(refused(&foreign), RenewalRefusal::OtherCluster { .. }));
    for days_left in [0, -1, -400] {
        assert!(matches!(
            refused(&certificate(Role::Agent, now, days_left)),
            RenewalRefusal::Expired(_)
        ));
    }
    let early = CertInfo { not_before: now + 1.hours(), ..certificate(Role::Agent, now, 10) };
    assert!(matches!(refused(&early), RenewalRefusal::NotYetValid(_)));
    for days in [33, 90, 3650] {
        assert!(matches!(
            refused(&certificate(Role::Agent, now, days)),
            RenewalRefusal::TooEarly(_)
        ));
    }
}

#[test]
fn malformed_certificate_requests_are_refused() {
    let fixture = Fixture::new();
    let presented = certificate(Role::Agent, fixture.now, 10);
    let complete = KeyRequest::generate().unwrap().csr_pem;
    let huge = format!("{complete}{}", "#".repeat(16 << 10));
    for csr in ["", "x", &complete[..complete.len() / 2], &huge] {
        let refused =
            approve_renewal(&presented, csr, &fixture.master_ca, fixture.now).unwrap_err();
        assert!(matches!(refused, RenewalRefusal::Request(_)), "{refused}");
    }
}

#[test]
fn renewed_certificate_expires_with_the_master_ca() {
    let fixture = Fixture::new();
    let presented = |now| certificate(Role::Quorum, now, 20);
    for (days_before_ca_expiry, is_approved) in
        [(60, true), (22, true), (20, false), (3, false), (-5, false)]
    {
        let now = fixture.master_ca.expires_at() - (days_before_ca_expiry * 24).hours();
        let csr = KeyRequest::generate().unwrap().csr_pem;
        match approve_renewal(&presented(now), &csr, &fixture.master_ca, now) {
            Ok(approved) => {
                let chain = fixture.master_ca.sign(&approved, now).unwrap();
                let info = inspect(&chain, fixture.root.certificate_pem()).unwrap();
                assert!(
                    is_approved && info.not_after == fixture.master_ca.expires_at(),
                    "{days_before_ca_expiry}"
                );
            }
            Err(RenewalRefusal::CaExpiresTooSoon(end)) => {
                assert!(!is_approved && end == fixture.master_ca.expires_at())
            }
            Err(other) => panic!("{days_before_ca_expiry}: {other}"),
        }
    }
}

/// Hosts renew their certificates a day before `mesoform up` would. Masters approve requests another day earlier, since
/// clocks differ.
#[test]
fn renewal_windows_are_ordered() {
    let now = Timestamp::now();
    let up_renews_at = i64::try_from(RENEW_BEFORE.as_secs() / 86_400).unwrap();
    assert!(is_renewal_due(&certificate(Role::Agent, now, up_renews_at + 1), now));
    assert!(!is_renewal_due(&certificate(Role::Agent, now, up_renews_at + 2), now));
    assert!(APPROVE_BEFORE > REQUEST_BEFORE && REQUEST_BEFORE > RENEW_BEFORE);
}

#[test]
fn only_a_master_ca_is_accepted() {
    let (root, dir) = (Authority::create("demo").unwrap(), tempfile::tempdir().unwrap());
    let error = MasterCa::load(&files(&root, dir.path(), Role::Master)).unwrap_err();
    assert!(error.to_string().contains("the certificate of a master"), "{error}");
    let paths = files(&root, dir.path(), Role::Issuer);
    let other = Authority::create("demo").unwrap();
    write_public(&paths.ca, other.certificate_pem().as_bytes()).unwrap();
    assert!(matches!(MasterCa::load(&paths), Err(IdentityError::Untrusted { .. })));
    write_public(&paths.ca, root.certificate_pem().as_bytes()).unwrap();
    let foreign_dir = tempfile::tempdir().unwrap();
    let foreign = files(&other, foreign_dir.path(), Role::Issuer);
    write_public(&foreign.ca, root.certificate_pem().as_bytes()).unwrap();
    assert!(matches!(MasterCa::load(&foreign), Err(IdentityError::Untrusted { .. })));
    let missing = PkiPaths { cert: foreign_dir.path().join("missing"), ..foreign };
    assert!(matches!(MasterCa::load(&missing), Err(IdentityError::Read { .. })));
    write_secret(&paths.key, KeyRequest::generate().unwrap().key_pem.expose().as_bytes()).unwrap();
    let unpaired = MasterCa::load(&paths).unwrap_err().to_string();
    assert!(unpaired.contains("the key belongs to another certificate"), "{unpaired}");
}

#[test]
fn certificates_of_a_ca_below_a_master_ca_are_refused() {
    let fixture = Fixture::new();
    let approved = fixture.approve_renewal(&certificate(Role::Agent, fixture.now, 10)).unwrap();
    let sub_ca_key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let request = KeyRequest::renew(&crate::Secret::new(sub_ca_key.serialize_pem())).unwrap();
    let grant = CertificateSpec::new(Role::Issuer, "evil");
    let key = verified_key(&request.csr_pem).unwrap();
    let sub_ca = fixture.master_ca.sign(&ApprovedRequest { grant, key }, fixture.now).unwrap();
    let sub_ca_issuer = rcgen::Issuer::from_ca_cert_pem(&sub_ca, sub_ca_key).unwrap();
    let params = approved.grant.params("demo", std::time::SystemTime::now() + LIFETIME).unwrap();
    let forged = params.signed_by(&approved.key, &sub_ca_issuer).unwrap().pem();
    let refused = inspect(&format!("{forged}{sub_ca}"), fixture.root.certificate_pem());
    assert!(matches!(refused, Err(IdentityError::Untrusted { .. })), "{refused:?}");
}
