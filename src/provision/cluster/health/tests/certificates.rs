use super::*;
use crate::report::{CertificateView, RenewalView};
use jiff::{Timestamp, ToSpan};

fn certificate(role: &str, now: Timestamp, days: i64) -> CertificateView {
    let not_after = Some(now + (days * 24).hours());
    CertificateView {
        path: format!("/pki/{role}.crt").into(),
        role: role.into(),
        not_after,
        error: None,
    }
}

#[test]
fn expiring_certificates_are_warnings() {
    let now: Timestamp = "2026-11-20T12:00:00Z".parse().unwrap();
    // Days until the certificates of a host, and those in the operator's folder, expire.
    let messages_for = |[agent, quorum]: [i64; 2], [operator, ca]: [i64; 2]| {
        let mut reports = healthy_reports();
        let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
        report.certificates = vec![
            certificate("quorum", now, quorum),
            certificate("agent", now, agent),
            certificate("ca", now, ca),
        ];
        let operator_certs = [certificate("operator", now, operator), certificate("ca", now, ca)];
        let health =
            Health::of(&spec(), &reports).with_certificates(&reports, &operator_certs, now);
        let messages =
            |all: &[HealthProblem]| all.iter().map(ToString::to_string).collect::<Vec<_>>();
        (messages(&health.problems), messages(&health.warnings))
    };
    let up = "; `mesoform up` renews it without downtime";
    let none = Vec::<String>::new();
    assert_eq!(messages_for([21, 90], [90, 3650]), (none.clone(), none.clone()));
    assert_eq!(
        messages_for([20, 19], [90, 3650]).1,
        [format!("m1: the certificates of quorum and agent expire on 2026-12-09 (in 19 days){up}")]
    );
    assert_eq!(
        messages_for([-1, 1], [90, 3650]),
        (
            vec![format!("m1: the certificate of the agent expired on 2026-11-19{up}")],
            vec![format!(
                "m1: the certificate of the quorum expires on 2026-11-21 (in one day){up}"
            )]
        )
    );
    let (problems, warnings) = messages_for([90, 90], [3, 300]);
    assert_eq!(problems, none);
    assert!(warnings[0].starts_with("the certificate of the operator expires on 2026-11-23"));
    assert!(warnings[1].starts_with(
        "the cluster's CA expires on 2027-09-16, and all certificates \
        with it; plan"
    ));
    assert_eq!(warnings.len(), 2, "the CA is reported once: {warnings:?}");
    assert!(
        messages_for([90, 90], [90, 0]).0[0].starts_with("the cluster's CA expired on 2026-11-20")
    );
}

#[test]
fn expired_certificates_come_before_their_effects() {
    let now = Timestamp::now();
    let mut reports = reports_with("leader_id: 11", "leader_id: 0");
    let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
    report.certificates = vec![certificate("quorum", now, -300)];
    let health = Health::of(&spec(), &reports).with_certificates(&reports, &[], now);
    let messages = health.messages();
    let [expired, consensus] = messages.as_slice() else { panic!("{health:?}") };
    assert!(expired.starts_with("m1: the certificate of the quorum expired on"), "{expired}");
    assert!(
        consensus.ends_with("; `mesoform up` renews the certificates that have expired"),
        "{consensus}"
    );
}

#[test]
fn expiring_master_cas_are_reported_in_time() {
    let now = Timestamp::now();
    for (days, warned) in [(91, 0), (89, 1)] {
        let mut reports = healthy_reports();
        let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
        report.certificates = vec![certificate("issuer", now, days)];
        let health = Health::of(&spec(), &reports).with_certificates(&reports, &[], now);
        assert_eq!(health.warnings.len(), warned, "{health:?}");
    }
}

#[test]
fn failed_renewal_is_a_warning() {
    let now: Timestamp = "2026-11-20T12:00:00Z".parse().unwrap();
    let mut reports = healthy_reports();
    let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
    let errors = vec!["agent: connection refused".to_owned()];
    report.renewal = Some(RenewalView::after(None, now, errors));
    let health = Health::of(&spec(), &reports).with_certificates(&reports, &[], now);
    assert!(health.is_healthy(), "{health:?}");
    assert_eq!(
        health.warnings[0].to_string(),
        "m1: its certificates have not been renewed since 2026-11-20: agent: connection refused; see \
         `journalctl -u mesoform-certificates` there; `mesoform up` renews expiring certificates \
         in the meantime"
    );
}

#[test]
fn invalid_certificate_is_a_problem() {
    let mut reports = healthy_reports();
    let Some(Ok(report)) = reports.get_mut("m1") else { panic!() };
    let error = Some("it was not signed by the CA of this cluster".into());
    report.certificates =
        vec![CertificateView { role: "master".into(), error, ..Default::default() }];
    let health = Health::of(&spec(), &reports).with_certificates(&reports, &[], Timestamp::now());
    assert_eq!(
        health.problems[0].to_string(),
        "m1: the certificate of the master is not valid: it was not signed by the CA of this \
         cluster; `mesoform up` creates a new one"
    );
}
