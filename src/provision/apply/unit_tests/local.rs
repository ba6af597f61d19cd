use super::test_host::plan;
use crate::apply_local;
use mesoform_identity::{Authority, CertificateSpec, Identity, Role};
use mesoform_plan::{Ownership, Plan, Secret, SigningRequest, Step, sha256_hex};
use mesoform_settings::PkiPaths;
use std::path::Path;

fn local_plan(dir: &Path, ca: &Authority) -> Plan {
    let pki = dir.join("pki");
    let own = Ownership::current_user;
    plan(vec![
        Step::Directory { path: pki.clone(), ownership: own(0o700) },
        Step::File {
            path: pki.join("ca.crt"),
            ownership: own(0o644),
            content: ca.certificate_pem().into(),
        },
        Step::Certificate {
            dir: pki,
            role: "quorum".into(),
            owner: String::new(),
            host: "localhost".into(),
            dns: vec!["localhost".into()],
            ips: vec!["127.0.0.1".parse().unwrap()],
            ca_fingerprint: ca.fingerprint(),
            renew_before_s: 60,
        },
        Step::Credential {
            path: dir.join("admin"),
            ownership: own(0o600),
            name: "admin".into(),
            sha256: sha256_hex("hunter2"),
        },
        Step::Link { path: dir.join("now"), target: "pki".into() },
    ])
}

#[test]
fn local_cluster_is_applied() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().canonicalize().unwrap();
    let ca = Authority::create("prod").unwrap();
    let secrets = [("admin".to_owned(), Secret::new("hunter2"))].into();
    let mut signature_count = 0;
    let mut apply = || {
        apply_local(&local_plan(&dir, &ca), &secrets, |request: &SigningRequest| {
            signature_count += 1;
            let role: Role = request.role.parse()?;
            let mut grant = CertificateSpec::new(role, &request.host);
            (grant.dns, grant.ips) = (request.dns.clone(), request.ips.clone());
            ca.sign(&request.csr_pem, &grant)
        })
    };
    assert_eq!(apply().unwrap().len(), 5);
    assert_eq!(apply().unwrap(), []);
    assert_eq!(signature_count, 1);
    let identity = Identity::load(&PkiPaths::in_dir(&dir.join("pki"), "quorum")).unwrap();
    assert_eq!((identity.role(), identity.host()), (Role::Quorum, "localhost"));
}

#[test]
fn local_plan_with_privileged_steps_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().canonicalize().unwrap().join("x");
    let steps = vec![
        Step::Directory { path: path.clone(), ownership: Ownership::current_user(0o700) },
        Step::Unit { name: "a.service".into(), enabled: true, inputs: Vec::new() },
    ];
    let sign = |_: &SigningRequest| Err::<String, _>("no certificate is needed");
    let error = apply_local(&plan(steps), &Default::default(), sign).unwrap_err().to_string();
    assert!(error.contains("step 1: only root can change systemd units"), "{error}");
    assert!(!path.exists());
}
