//! A session reverts its last plan.

use super::test_host::{Client, TestHost, directory, file, link, names, plan, unit};
use mesoform_plan::{Event, Outcome, Ownership, Plan, Reply, Request, Secret, Step, sha256_hex};

fn version(text: &str) -> Plan {
    let password = Step::Credential {
        path: "/etc/mesoform/password".into(),
        ownership: Ownership::current_user(0o600),
        name: "password".into(),
        sha256: sha256_hex(format!("{text} secret")),
    };
    let binary = link("/opt/current", &format!("/opt/{text}"));
    plan(vec![directory("/etc/mesoform"), file("/etc/mesoform/a.yml", text), binary, password])
}

fn apply(operator: &mut Client, text: &str, plan: &Plan) {
    let secrets = [("password".to_owned(), Secret::new(format!("{text} secret")))].into();
    operator.request(Request::Apply { run_id: text.into(), plan: plan.clone(), secrets });
}

fn undo(operator: &mut Client) -> (Vec<Event>, usize) {
    match operator.request(Request::Undo { run_id: "undo".into() }) {
        (events, Reply::Applied { outcome: Outcome::Done { changed }, .. }) => (events, changed),
        (_, other) => panic!("{other:?}"),
    }
}

#[test]
fn host_matches_its_old_plan_again_wherever_the_new_one_has_failed() {
    let (old, mut new) = (version("old"), version("new"));
    new.steps
        .extend([file("/etc/systemd/system/b.service", "[Service]\n"), unit("b.service", &[])]);
    for position in 0..=new.steps.len() {
        let test_host = TestHost::new();
        let mut operator = test_host.session();
        operator.lock("ann");
        apply(&mut operator, "old", &old);
        let mut failing = new.clone();
        failing.steps.insert(position, file("/missing/folder/file", ""));
        apply(&mut operator, "new", &failing);
        assert_eq!(test_host.pending_changes(&old).is_empty(), position < 2);

        undo(&mut operator);
        assert_eq!(test_host.pending_changes(&old), [""; 0], "after step {position}");
        assert!(!names(&test_host.at("/etc/systemd/system")).contains(&"b.service".to_owned()));
        let stored = std::fs::read_to_string(test_host.at("/var/lib/mesoform/runs/undo/plan.json"));
        assert!(!stored.unwrap_or_default().contains("old secret"));
        assert_eq!(undo(&mut operator).1, 0);
    }
}

#[test]
fn file_that_cannot_be_restored_is_named() {
    let test_host = TestHost::new();
    std::fs::write(test_host.at("/etc/logo"), [0xff, 0xfe]).unwrap();
    let mut operator = test_host.session();
    operator.lock("ann");
    apply(&mut operator, "new", &plan(vec![file("/etc/logo", "text")]));
    let (events, _) = undo(&mut operator);
    assert!(
        matches!(&events[..], [Event::Note { text }] if text.starts_with("/etc/logo keeps")),
        "{events:?}"
    );
}
