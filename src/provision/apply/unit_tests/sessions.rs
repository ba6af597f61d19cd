//! Sessions that apply plans, and refuse invalid ones.

use super::applying::{CERTIFICATE_STEP, certificate_plan};
use super::test_host::{Client, TestHost, failure, file, names, plan, small_plan};
use mesoform_identity::{Authority, CertificateSpec, Identity, Role};
use mesoform_plan::{Event, Outcome, Reply, Request, SignedChain, Step};
use mesoform_settings::PkiPaths;
use std::fs;

#[test]
fn session_applies_plan_and_sends_events() {
    let test_host = TestHost::new();
    let mut operator = test_host.session();
    assert!(matches!(operator.lock("ann"), Reply::Locked { .. }));
    let (events, reply) = operator.apply("r1", &small_plan());
    let done = Outcome::Done { changed: 2 };
    assert_eq!(reply, Reply::Applied { run_id: "r1".into(), outcome: done.clone() });
    let done_changes =
        events.iter().filter(|event| matches!(event, Event::ChangeDone { .. })).count();
    assert_eq!((done_changes, events.len()), (2, 6));
    assert!(matches!(events[0], Event::RunStarted { changes: 2, .. }));
    assert_eq!(test_host.text("/etc/mesoform/a.yml"), "a: 1\n");

    // A plan without changes creates no run.
    let (events, reply) = operator.apply("r2", &small_plan());
    assert_eq!(
        reply,
        Reply::Applied { run_id: "r2".into(), outcome: Outcome::Done { changed: 0 } }
    );
    assert_eq!(events, []);
    assert_eq!(names(&test_host.at("/var/lib/mesoform/runs")), ["last", "r1"]);
    assert_eq!(
        names(&test_host.at("/var/lib/mesoform/runs/r1")),
        ["journal.jsonl", "outcome.json", "plan.json", "running"]
    );

    // Events can be read from any offset.
    let follow = Request::Follow { run_id: "r1".into(), offset: 4 };
    let (events, reply) = operator.request(follow);
    assert_eq!(events.len(), 2);
    assert_eq!(reply, Reply::Applied { run_id: "r1".into(), outcome: done });
    operator.close().unwrap();
    assert!(!test_host.at("/var/lib/mesoform/lock").exists());
}

#[test]
fn host_of_other_cluster_is_refused() {
    let test_host = TestHost::new();
    fs::create_dir(test_host.at("/etc/mesoform")).unwrap();
    fs::write(test_host.at("/etc/mesoform/cluster"), "rival abc\n").unwrap();
    let mut operator = test_host.session();
    operator.lock("ann");
    let refused = failure(operator.apply("r1", &small_plan()).1);
    assert!(refused.contains("belongs to the cluster \"rival\""), "{refused}");
    // A cluster of the same name with another CA.
    fs::write(test_host.at("/etc/mesoform/cluster"), "prod abc\n").unwrap();
    let mut wanted = small_plan();
    wanted.steps.push(file("/etc/mesoform/cluster", "prod def\n"));
    let refused = failure(operator.apply("r1", &wanted).1);
    assert!(refused.contains("prod abc"), "{refused}");
    assert!(!test_host.at("/etc/mesoform/a.yml").exists());
}

#[test]
fn signed_certificates_are_checked_and_installed() {
    let test_host = TestHost::new();
    let (ca, foreign_ca) = (Authority::create("prod").unwrap(), Authority::create("prod").unwrap());
    let wanted = certificate_plan(&ca);
    let mut operator = test_host.session();
    operator.lock("ann");
    let sign = |operator: &mut Client, ca: &Authority, csr: Option<String>| {
        let (_, reply) = operator.apply("r1", &wanted);
        let Reply::Requests { run_id, requests } = reply else { panic!("{reply:?}") };
        let mut grant = CertificateSpec::new(Role::Master, &requests[0].host);
        grant.dns = requests[0].dns.clone();
        let csr = csr.unwrap_or(requests[0].csr_pem.clone());
        let chain_pem = ca.sign(&csr, &grant).unwrap();
        let chains = vec![SignedChain { step: requests[0].step, chain_pem }];
        operator.request(Request::Certificates { run_id, chains }).1
    };
    let foreign = failure(sign(&mut operator, &foreign_ca, None));
    assert!(foreign.contains("the certificate is not valid"), "{foreign}");
    let other_key = mesoform_identity::KeyRequest::generate().unwrap().csr_pem;
    let swapped = failure(sign(&mut operator, &ca, Some(other_key)));
    assert!(swapped.contains("the certificate is not valid"), "{swapped}");
    let mut other_ca = wanted.clone();
    if let Step::Certificate { ca_fingerprint, .. } = &mut other_ca.steps[CERTIFICATE_STEP] {
        *ca_fingerprint = foreign_ca.fingerprint();
    }
    let (_, reply) = operator.apply("r1", &other_ca);
    let Reply::Requests { run_id, requests } = reply else { panic!("{reply:?}") };
    let chain_pem =
        ca.sign(&requests[0].csr_pem, &CertificateSpec::new(Role::Master, "node1")).unwrap();
    let chains = vec![SignedChain { step: CERTIFICATE_STEP, chain_pem }];
    let other_fingerprint = failure(operator.request(Request::Certificates { run_id, chains }).1);
    assert!(other_fingerprint.contains("has another fingerprint"), "{other_fingerprint}");
    let reply = sign(&mut operator, &ca, None);
    assert!(matches!(reply, Reply::Applied { outcome: Outcome::Done { changed: 3 }, .. }));
    let paths = PkiPaths::in_dir(&test_host.at("/etc/pki"), "master");
    assert_eq!(Identity::load(&paths).unwrap().host(), "node1");
    assert!(!test_host.at("/var/lib/mesoform/runs/r1/secrets").exists());
    assert_eq!(names(&test_host.at("/var/lib/mesoform/runs")), ["last", "r1"]);
}

#[test]
fn invalid_request_does_not_end_session() {
    let test_host = TestHost::new();
    let mut operator = test_host.session();
    operator.send("{\"request\":\"dance\"}");
    assert!(failure(operator.answer().1).contains("not a valid request"));
    let unsafe_plan = plan(vec![file("/etc/../x", "")]);
    operator.lock("ann");
    assert!(failure(operator.apply("r1", &unsafe_plan).1).contains("contains '..'"));
    assert!(
        failure(operator.apply("../r1", &small_plan()).1).contains("this is not a valid run id")
    );
    let unknown_run = Request::Follow { run_id: "gone".into(), offset: 0 };
    assert!(failure(operator.request(unknown_run).1).contains("this run is not in"));
    assert!(matches!(operator.apply("r1", &small_plan()).1, Reply::Applied { .. }));
    let other_plan = plan(vec![file("/etc/other", "")]);
    assert!(
        failure(operator.apply("r1", &other_plan).1).contains("a run with this id exists already")
    );
}

#[test]
fn run_that_removes_the_state_folder_reports_its_outcome() {
    let test_host = TestHost::new();
    let mut operator = test_host.session();
    operator.lock("ann");
    operator.apply("r1", &small_plan());
    let removed = plan(vec![
        Step::Absent { path: "/etc/mesoform".into(), recursive: true },
        Step::Absent { path: "/var/lib/mesoform".into(), recursive: true },
    ]);
    let (_, reply) = operator.apply("r2", &removed);
    assert!(
        matches!(reply, Reply::Applied { outcome: Outcome::Done { changed: 2 }, .. }),
        "{reply:?}"
    );
    operator.close().unwrap();
    assert_eq!(names(&test_host.at("/var/lib")), [""; 0]);
}

#[test]
fn old_runs_are_deleted() {
    let test_host = TestHost::new();
    let mut operator = test_host.session();
    operator.lock("ann");
    for run in 0..24 {
        let wanted = plan(vec![file("/etc/a", &run.to_string())]);
        assert!(matches!(operator.apply(&format!("r{run}"), &wanted).1, Reply::Applied { .. }));
    }
    let kept = names(&test_host.at("/var/lib/mesoform/runs"));
    // 20 runs, and the file `last`.
    assert!(kept.len() <= 21 && kept.contains(&"r23".to_owned()), "{kept:?}");
}

#[test]
fn session_reports_services() {
    let test_host = TestHost::new();
    let Reply::Reported { report } = test_host.session().request(Request::Report).1 else {
        panic!("the reply is not a report")
    };
    assert_eq!(report["version"], "x");
}
