use super::*;
use mesoform_plan::{FORMAT, Ownership, Step};
use mesoform_transport::{Auth, Connection, Target};

/// A session with a host that answers each request with the next of `answers`, and then exits.
pub async fn session_with_answers(answers: &[&str]) -> Result<Session, SessionError> {
    let command = |answer: &&str| format!("read -r line; printf '%s\\n' '{answer}'");
    let script = answers.iter().map(command).collect::<Vec<_>>().join("; ");
    let connection =
        Connection::open(&Target::local("here"), &Auth::from_environment()).await.unwrap();
    Session::open(connection.stream(&script).await.unwrap()).await
}

pub const HELLO: &str = r#"{"reply":"hello","protocol":1,"version":"0.1.0","last_run":null}"#;
const REQUESTS: &str = r#"{"reply":"requests","run_id":"r","requests":[
    {"step":0,"role":"agent","host":"h","dns":[],"ips":[],"csr_pem":"csr"}]}"#;
pub const EVENT: &str = r#"{"reply":"event","offset":1,"event":{"event":"note","text":"well"}}"#;
const DONE: &str = r#"{"reply":"applied","run_id":"r","outcome":{"outcome":"done","changed":3}}"#;

fn plan() -> Plan {
    Plan { format: FORMAT, cluster: "c".into(), host: "h".into(), steps: Vec::new() }
}

async fn apply(session: &mut Session) -> Result<usize, SessionError> {
    let sign = |request: &SigningRequest| match request.csr_pem.as_str() {
        "csr" => Ok("chain".to_owned()),
        _ => Err(Failure::new("certificate", "the request is not valid", "")),
    };
    session.apply("r", plan(), BTreeMap::new(), sign, &|_| ()).await
}

#[tokio::test]
async fn plan_is_applied_with_certificates() {
    let requests = REQUESTS.replace('\n', "");
    let applied = format!("{EVENT}\n{EVENT}\n{DONE}");
    let mut session = session_with_answers(&[HELLO, &requests, &applied]).await.unwrap();
    let events = std::sync::Mutex::new(Vec::new());
    let record = |event: &Event| events.lock().unwrap().push(event.clone());
    let sign = |_: &SigningRequest| Ok("chain".to_owned());
    let changed = session.apply("r", plan(), BTreeMap::new(), sign, &record).await.unwrap();
    let note = Event::Note { text: "well".into() };
    assert_eq!((changed, events.into_inner().unwrap()), (3, vec![note.clone(), note]));
}

#[tokio::test]
async fn refused_signature_ends_apply() {
    let requests = REQUESTS.replace('\n', "").replace("\"csr\"", "\"other\"");
    let mut session = session_with_answers(&[HELLO, &requests]).await.unwrap();
    let error = apply(&mut session).await.unwrap_err().to_string();
    assert_eq!(error, "certificate: the request is not valid");
}

#[tokio::test]
async fn failed_plan_is_reported_with_place_cause_and_remedy() {
    let failed = r#"{"reply":"applied","run_id":"r","outcome":{"outcome":"failed","changed":1,
        "step":2,"failure":{"place":"/x","cause":"disk full","cure":"make room"}}}"#;
    let mut session = session_with_answers(&[HELLO, &failed.replace('\n', "")]).await.unwrap();
    let error = apply(&mut session).await.unwrap_err();
    assert_eq!(error.to_string(), "/x: disk full; make room");
}

/// The host would end the session if it received a line above the size limit.
#[tokio::test]
async fn plan_above_the_size_limit_is_refused() {
    let mut session = session_with_answers(&[HELLO, DONE]).await.unwrap();
    let content = "x".repeat(17 << 20);
    let file = Step::File { path: "/x".into(), ownership: Ownership::root(0o644), content };
    let plan = Plan { steps: vec![file], ..plan() };
    let sign = |_: &SigningRequest| Ok(String::new());
    let error = session.apply("r", plan, BTreeMap::new(), sign, &|_| ()).await.unwrap_err();
    assert!(error.to_string().contains("more than 16 MiB in total"), "{error}");
}

#[tokio::test]
async fn lock_owner_is_reported_despite_extreme_timestamps() {
    let busy = r#"{"reply":"busy","now_ms":9223372036854775807,"lock":{"owner":"ann@desk",
        "run_id":"r1","since_ms":-9223372036854775808,"expires_ms":-1}}"#;
    let mut session = session_with_answers(&[HELLO, &busy.replace('\n', "")]).await.unwrap();
    let error = session.lock("me", "r2").await.unwrap_err().to_string();
    assert!(error.starts_with("ann@desk is changing this host (run r1, for"), "{error}");
}

#[tokio::test]
async fn error_for_a_locked_host_says_when_the_lock_is_released() {
    // The session on the host ends at most 35 s after the last contact (`heard_ms`).
    for (has_active_job, expected_end) in [
        ("false", "if it was aborted, the host is unlocked in at most 23 s"),
        (
            "true",
            "if it was aborted, the host is unlocked at most 23 s after the changes in progress \
            have ended",
        ),
    ] {
        let busy = format!(
            r#"{{"reply":"busy","now_ms":112000,"works":{has_active_job},"lock":{{"owner":"ann",
            "run_id":"r1","since_ms":40000,"expires_ms":130000,"heard_ms":100000}}}}"#
        );
        let mut session = session_with_answers(&[HELLO, &busy.replace('\n', "")]).await.unwrap();
        let error = session.lock("me", "r2").await.unwrap_err().to_string();
        let start = "ann is changing this host (run r1, for 72 s, last contact 12 s ago); wait";
        assert!(error.starts_with(start) && error.ends_with(expected_end), "{error}");
    }
}

/// The fake host counts the heartbeats, and returns the count as the `version` in its reply to `report`.
#[tokio::test]
async fn heartbeats_are_sent() {
    let hello = HELLO.replace("\"protocol\":1", "\"protocol\":2");
    let script = format!(
        "read -r line; echo '{hello}'; n=0; while read -r line; do case $line in *beat*) n=$((n+1)) ;; \
         *) echo '{{\"reply\":\"reported\",\"report\":{{\"version\":\"'$n'\"}}}}' ;; esac; done"
    );
    let connection =
        Connection::open(&Target::local("here"), &Auth::from_environment()).await.unwrap();
    let channel = connection.stream(&script).await.unwrap();
    let session = Session::open_with_heartbeats(channel, Duration::from_millis(5)).await.unwrap();
    let mut heartbeats = 0;
    let limit = std::time::Instant::now() + Duration::from_secs(120);
    while heartbeats < 3 && std::time::Instant::now() < limit {
        heartbeats = session.report().await.unwrap().unwrap().version.parse().unwrap();
    }
    assert!(heartbeats >= 3);
}

#[tokio::test]
async fn late_answer_is_not_mistaken_for_the_answer_to_the_next_request() {
    let script = format!(
        "read -r line; echo '{HELLO}'; read -r line; read -r line; echo '{DONE}'; read -r line"
    );
    let connection =
        Connection::open(&Target::local("here"), &Auth::from_environment()).await.unwrap();
    let session = Session::open(connection.stream(&script).await.unwrap()).await.unwrap();
    let limit = Duration::from_millis(20);
    let first = session.send_request_within(limit, &Request::Report, &|_| ()).await;
    assert!(matches!(first, Err(SessionError::TimedOut(_))), "{first:?}");
    let second = session.send_request(&Request::RenewLock, &|_| ()).await;
    assert!(matches!(second, Err(SessionError::Lost(_))), "{second:?}");
}

#[tokio::test]
async fn ended_session_is_a_lost_connection() {
    let mut session = session_with_answers(&[HELLO]).await.unwrap();
    assert!(matches!(apply(&mut session).await, Err(SessionError::Lost(_))));
}

#[tokio::test]
async fn last_error_output_is_reported() {
    let connection =
        Connection::open(&Target::local("here"), &Auth::from_environment()).await.unwrap();
    let channel = connection.stream("read -r line; echo 'no such file' >&2; exit 1").await.unwrap();
    let Err(error) = Session::open(channel).await else { panic!("the session must fail") };
    assert!(error.to_string().contains("no such file"), "{error}");
}

#[tokio::test]
async fn invalid_answer_is_a_protocol_error() {
    let long = format!("{{\"reply\":\"{}\"}}", "x".repeat(500));
    for answer in ["Last login: today", &long, "\u{7}"] {
        let Err(error) = session_with_answers(&[answer]).await else {
            panic!("{answer} was accepted")
        };
        assert!(matches!(error, SessionError::Protocol(_)), "{error}");
    }
}
