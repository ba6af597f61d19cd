use crate::{FORMAT, Lock, Ownership, Plan, PlanError, Reply, Request, Step};
use std::path::PathBuf;

fn validation_error(step: Step) -> String {
    Plan::new("c", "h", vec![step]).validate().unwrap_err().to_string()
}

fn absent(path: &str) -> Step {
    Step::Absent { path: path.into(), recursive: true }
}

#[test]
fn unsafe_steps_are_refused() {
    assert_eq!(validation_error(absent("etc/x")), "step 0: the path etc/x is not absolute");
    assert_eq!(
        validation_error(absent("/a/b/../../etc")),
        "step 0: the path /a/b/../../etc contains '..'"
    );
    assert!(validation_error(absent("/")).contains("is the root folder"));
    assert!(validation_error(absent("/etc")).contains("top-level folder"));
    assert!(validation_error(absent("/etc/x\ny")).contains("control character"));
    assert!(validation_error(Step::UnitAbsent { name: "--now.service".into() }).contains("unit"));
    assert!(validation_error(Step::UnitAbsent { name: "a".into() }).contains("unit"));
    assert!(validation_error(Step::UserAbsent { name: "-rf".into() }).contains("user"));
    let ownership = Ownership::root(0o10000);
    let path = PathBuf::from("/a");
    assert!(validation_error(Step::Directory { path, ownership }).contains("permission bits"));
}

#[test]
fn newer_format_is_refused() {
    let newer = r#"{"format": 99, "cluster": "c", "steps": "what is this"}"#;
    assert_eq!(Plan::parse(newer).unwrap_err(), PlanError::Format { found: 99, known: FORMAT });
    assert!(matches!(Plan::parse("{"), Err(PlanError::InvalidJson { .. })));
    let unknown = r#"{"format":1,"cluster":"c","host":"h","steps":[{"step":"dance"}]}"#;
    assert!(matches!(Plan::parse(unknown), Err(PlanError::InvalidJson { .. })));
}

#[test]
fn session_messages_have_stable_json() {
    let line = serde_json::to_string(&Request::Hello { protocol: 1 }).unwrap();
    assert_eq!(line, r#"{"request":"hello","protocol":1}"#);
    let line = serde_json::to_string(&Reply::Released).unwrap();
    assert_eq!(line, r#"{"reply":"released"}"#);
    let chains =
        r#"{"request":"certificates","run_id":"r","chains":[{"step":3,"chain_pem":"PEM"}]}"#;
    let Request::Certificates { chains, .. } = serde_json::from_str(chains).unwrap() else {
        panic!("certificates")
    };
    assert_eq!((chains[0].step, chains[0].chain_pem.as_str()), (3, "PEM"));
}

#[test]
fn lock_reports_the_longest_time_until_it_is_free() {
    let lock = |last_message_ms, expires_ms| Lock {
        owner: "ann".into(),
        run_id: "r".into(),
        session: String::new(),
        since_ms: 0,
        expires_ms,
        last_message_ms,
    };
    // The operator's machine has just sent a heartbeat.
    assert_eq!(lock(Some(100_000), 130_000).free_within_ms(100_000), 35_000);
    // The last heartbeat was 20 s ago.
    assert_eq!(lock(Some(80_000), 115_000).free_within_ms(100_000), 15_000);
    // The session was killed 25 s ago.
    assert_eq!(lock(Some(70_000), 105_000).free_within_ms(100_000), 5_000);
    // An older version of mesoform wrote the lock, without the time of the last message.
    assert_eq!(lock(None, 130_000).free_within_ms(100_000), 30_000);
    for extreme in [i64::MIN, i64::MAX] {
        assert!(
            (0..=35_000)
                .contains(&lock(Some(extreme), extreme).free_within_ms(-extreme.max(-i64::MAX)))
        );
    }
}
