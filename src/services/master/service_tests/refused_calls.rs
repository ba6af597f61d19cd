//! Tests that the master refuses invalid calls, with the same responses as Mesos.

use super::agent::{agent_client, client, plain_client, subscribe_body};
use super::task_lifecycle::next_event;
use super::{MemoryQuorum, Pki, TestMaster};
use mesoform_identity::Role;
use mesoform_mesos::agent_protocol::{Fenced, FencingToken, PROTOCOL, QuorumId, SUBSCRIBE_PATH};
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{ClientError, FrameworkInfo};
use serde_json::{Value, json};

async fn post(master: &TestMaster, headers: &[(&str, &str)], body: &str) -> (u16, String) {
    let url = format!("http://{}/api/v1/scheduler", master.http);
    let mut request = plain_client().post(url).body(body.to_owned());
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let reply = request.send().await.unwrap();
    (reply.status().as_u16(), reply.text().await.unwrap())
}

#[tokio::test]
async fn invalid_calls_get_the_responses_of_mesos() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let mut web = master.client().subscribe(FrameworkInfo::new("web", "root")).await.unwrap();
    let Event::Subscribed(subscribed) = next_event(&mut web).await else { panic!() };
    let id = subscribed.framework_id.value.as_str();

    const JSON: (&str, &str) = ("Content-Type", "application/json");
    let call =
        |kind: &str, id: &str| json!({"type": kind, "framework_id": {"value": id}}).to_string();
    let info = json!({"user": "root", "name": "x"});
    let subscribe = json!({"type": "SUBSCRIBE", "subscribe": {"framework_info": info}}).to_string();
    let protobuf = ("Content-Type", "application/x-protobuf");
    let stream = ("Mesos-Stream-Id", "130ae4e3-6b13-4ef4-baa9-9f2e85c3e9af");
    let accepts_text = ("Accept", "text/plain");
    let form = ("Content-Type", "application/x-www-form-urlencoded");
    for (headers, body, code, message) in [
        (&[][..], "{}".to_owned(), 400, "Expecting 'Content-Type' to be present"),
        (&[protobuf], "{}".to_owned(), 400, "Failed to parse body into Call protobuf"),
        (&[form], "{}".to_owned(), 415, "Expecting 'Content-Type' of application/json"),
        (&[JSON], "{".to_owned(), 400, "Failed to parse body into JSON"),
        (&[JSON], "{}".to_owned(), 400, "Failed to validate scheduler::Call"),
        (&[JSON], call("KILL", id), 400, "Expecting 'kill' to be present"),
        (&[JSON], call("TEARDOWN", "unknown"), 400, "Framework cannot be found"),
        (&[JSON], call("TEARDOWN", id), 400, "should include the 'Mesos-Stream-Id' header"),
        (&[JSON, stream], call("TEARDOWN", id), 400, "didn't match the stream ID"),
        (&[JSON, ("Mesos-Stream-Id", "?")], call("TEARDOWN", id), 400, "didn't match"),
        (&[JSON, stream], subscribe.clone(), 400, "should not include the 'Mesos-Stream-Id'"),
        (&[JSON, accepts_text], subscribe, 406, "Expecting 'Accept' to allow"),
    ] {
        let (status, text) = post(&master, headers, &body).await;
        assert_eq!(status, code, "{body}: {text}");
        assert!(text.contains(message), "{body}: {text}");
    }
    let get = plain_client()
        .get(format!("http://{}/api/v1/scheduler", master.http))
        .send()
        .await
        .unwrap();
    assert_eq!(get.status(), 405);
    let version: Value = master.get("/version").await;
    assert_eq!(version["version"], "1.11.0");
}

#[tokio::test]
async fn agents_with_another_host_or_a_newer_protocol_are_refused() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let http = agent_client(&pki, "h1");
    let url = format!("https://{}{SUBSCRIBE_PATH}", master.agents);
    let mut newer = subscribe_body("h1", None);
    newer.protocol = PROTOCOL + 1;
    for (body, code) in [(subscribe_body("h2", None), 403), (newer, 400)] {
        let reply = http.post(&url).json(&body).send().await.unwrap();
        assert_eq!(reply.status(), code);
    }
}

#[tokio::test]
async fn teardown_accepts_a_form_body() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let mut web = master.client().subscribe(FrameworkInfo::new("web", "root")).await.unwrap();
    let Event::Subscribed(subscribed) = next_event(&mut web).await else { panic!() };
    let id = subscribed.framework_id.value;
    for (path, form, code, message) in [
        ("/master/teardown", String::new(), 400, "Missing 'frameworkId'"),
        ("/teardown", "frameworkId=unknown".to_owned(), 400, "No framework found"),
        ("/master/teardown", format!("frameworkId={id}"), 200, ""),
    ] {
        let url = format!("http://{}{path}", master.http);
        let reply = plain_client().post(url).body(form).send().await.unwrap();
        assert_eq!(reply.status(), code);
        assert!(reply.text().await.unwrap().contains(message));
    }
    assert_eq!(master.get("/frameworks").await["completed_frameworks"][0]["id"], id);
}

#[tokio::test]
async fn an_agent_of_another_quorum_gets_the_cause_and_the_remedy() {
    let (quorum, pki) = (MemoryQuorum::with_id(QuorumId(0xa1)), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let mut body = subscribe_body("h1", None);
    (body.seen_quorum, body.seen_revision) = (Some(QuorumId(0xb2)), 90);
    let url = format!("https://{}{SUBSCRIBE_PATH}", master.agents);
    let reply = agent_client(&pki, "h1").post(&url).json(&body).send().await.unwrap();
    assert_eq!(reply.status(), 409);
    let fenced: Fenced = serde_json::from_str(&reply.text().await.unwrap()).unwrap();
    assert_eq!(fenced.master, FencingToken::new(QuorumId(0xa1), 1));
    assert!(fenced.message.contains("quorum b2, revision 90"), "{}", fenced.message);
    let status = master.get("/mesoform/status").await;
    assert_eq!(status["quorum"], "a1");
    assert_eq!(status["fenced"][0]["hostname"], "h1");
    assert_eq!(status["fenced"][0]["seen_quorum"], "b2");
}

#[tokio::test]
async fn on_the_internal_port_each_role_has_its_own_routes() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let framework = || FrameworkInfo::new("web", "root");
    for role in [Role::Scheduler, Role::Operator] {
        let mut web = master.internal_client(&pki, role).subscribe(framework()).await.unwrap();
        assert!(matches!(next_event(&mut web).await, Event::Subscribed(_)), "{role}");
    }
    for role in [Role::Agent, Role::Master, Role::Quorum] {
        let subscribed = master.internal_client(&pki, role).subscribe(framework()).await;
        let Err(error) = subscribed else { panic!() };
        assert!(matches!(error, ClientError::Refused { status: 403, .. }), "{role}: {error}");
    }
    let scheduler = client(&pki.identity(Role::Scheduler, "h1"));
    let url = format!("https://{}{SUBSCRIBE_PATH}", master.agents);
    let reply = scheduler.post(url).json(&subscribe_body("h1", None)).send().await.unwrap();
    assert_eq!(reply.status(), 403);
    let state = scheduler.get(format!("https://{}/state", master.agents)).send().await.unwrap();
    assert_eq!(state.status(), 404);
}

/// After a restore, a master of the old quorum leads until it notices that its lease is gone. It
/// may know no tasks, so its answers would make the new scheduler replace those that run.
#[tokio::test]
async fn a_scheduler_of_another_quorum_is_refused() {
    let (quorum, pki) = (MemoryQuorum::with_id(QuorumId(0xa1)), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let info = json!({"user": "root", "name": "marathon"});
    let subscribe = json!({"type": "SUBSCRIBE", "subscribe": {"framework_info": info}}).to_string();
    let send = |quorum: &'static str| {
        let request = plain_client().post(format!("http://{}/api/v1/scheduler", master.http));
        let request = request.header("Content-Type", "application/json");
        request.header("Mesoform-Quorum", quorum).body(subscribe.clone()).send()
    };
    for (quorum, code, message) in [
        ("b2", 503, "this master leads with quorum a1, but the scheduler with quorum b2"),
        ("?", 400, "`?` is not a quorum id"),
    ] {
        let reply = send(quorum).await.unwrap();
        assert_eq!(reply.status(), code);
        let text = reply.text().await.unwrap();
        assert!(text.contains(message), "{text}");
    }
    assert_eq!(master.get("/state").await["frameworks"], json!([]));
    assert_eq!(send("a1").await.unwrap().status(), 200);
}
