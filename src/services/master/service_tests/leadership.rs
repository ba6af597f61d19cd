use super::agent::{agent_client, plain_client, subscribe_body};
use super::task_lifecycle::next_event;
use super::{FakeAgent, MemoryQuorum, Pki, TestMaster};
use mesoform_identity::Role;
use mesoform_mesos::agent_protocol::SUBSCRIBE_PATH;
use mesoform_mesos::scheduler::Event;
use mesoform_mesos::{ClientEvent, FrameworkInfo, TaskState};
use serde_json::json;

#[tokio::test]
async fn a_standby_redirects_to_the_leader() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let leader = TestMaster::start("m1", &quorum, &pki).await;
    leader.await_leadership().await;
    let standby = TestMaster::start("m2", &quorum, &pki).await;

    let http = plain_client();
    for path in ["/state", "/master/state.json?x=1", "/slaves", "/tasks"] {
        let reply = http.get(format!("http://{}{path}", standby.http)).send().await.unwrap();
        assert_eq!(reply.status(), 307, "{path}");
        assert_eq!(reply.headers()["location"], format!("//{}{path}", leader.http));
    }
    for master in [&leader, &standby] {
        let reply = http.get(format!("http://{}/redirect", master.http)).send().await.unwrap();
        assert_eq!(reply.status(), 307);
        assert_eq!(reply.headers()["location"], format!("//{}", leader.http));
        let health = http.get(format!("http://{}/health", master.http)).send().await.unwrap();
        assert_eq!(health.status(), 200);
    }
    let reply = agent_client(&pki, "h1")
        .post(format!("https://{}{SUBSCRIBE_PATH}", standby.agents))
        .json(&subscribe_body("h1", None))
        .send()
        .await
        .unwrap();
    assert_eq!(reply.status(), 307);
    let location = format!("https://{}{SUBSCRIBE_PATH}", leader.agents);
    assert_eq!(reply.headers()["location"], location);

    let mut web = standby.client().subscribe(FrameworkInfo::new("web", "root")).await.unwrap();
    assert!(matches!(next_event(&mut web).await, Event::Subscribed(_)));
    assert_eq!(web.caller().master().authority(), leader.http);
    let marathon = standby.internal_client(&pki, Role::Scheduler);
    let mut marathon = marathon.subscribe(FrameworkInfo::new("marathon", "root")).await.unwrap();
    assert!(matches!(next_event(&mut marathon).await, Event::Subscribed(_)));
    assert_eq!(marathon.caller().master().authority(), leader.agents);
    assert_eq!(standby.get("/mesoform/status").await["leading"], false);
    assert_eq!(standby.get("/mesoform/status").await["leader"]["host"], "m1");
}

#[tokio::test]
async fn a_leader_whose_write_fails_keeps_leading_and_repeats_the_write() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let status_after_failures = async {
        quorum.fail_writes(2).await;
        master.get("/mesoform/status").await
    };
    let (status, agent) =
        tokio::join!(status_after_failures, FakeAgent::subscribe(&master, &pki, "h1"));
    assert_eq!((&status["leading"], &status["leadership"]), (&json!(true), &json!(1)));
    assert_eq!((agent.revision, quorum.records().len()), (1, 1));
}

#[tokio::test]
async fn a_deposed_master_closes_its_connections_and_the_next_one_takes_over() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let first = TestMaster::start("m1", &quorum, &pki).await;
    first.await_leadership().await;
    let mut agent = FakeAgent::subscribe(&first, &pki, "h1").await;
    let mut info = FrameworkInfo::new("web", "root");
    info.failover_timeout = Some(60.0);
    let mut web = first.client().subscribe(info.clone()).await.unwrap();
    let Event::Subscribed(subscribed) = next_event(&mut web).await else { panic!() };
    let Event::Offers(_) = next_event(&mut web).await else { panic!() };

    let second = TestMaster::start("m2", &quorum, &pki).await;
    quorum.depose();
    second.await_leadership().await;
    assert_eq!(agent.next_message().await, None);
    loop {
        match web.next().await {
            Some(ClientEvent::Event(Event::Heartbeat)) => {}
            Some(ClientEvent::Disconnected(_)) => break,
            other => panic!("{other:?}"),
        }
    }
    assert!(web.next().await.is_none());
    let (_, code) = agent.report(&"f".into(), &"t".into(), TaskState::Running).await;
    assert_eq!(code, 307);

    info.id = Some(subscribed.framework_id.clone());
    let mut web = second.client().subscribe(info).await.unwrap();
    let Event::Subscribed(resubscribed) = next_event(&mut web).await else { panic!() };
    assert_eq!(resubscribed.framework_id, subscribed.framework_id);
    let status = second.get("/mesoform/status").await;
    assert_eq!(status["agents"][0]["registered"], false, "{status}");
    let id = agent.id.clone();
    let agent = FakeAgent::subscribe_as(&second, agent.into_http(), "h1", Some(id.clone())).await;
    assert_eq!((&agent.id, agent.revision), (&id, 2));
    let Event::Offers(offers) = next_event(&mut web).await else { panic!() };
    assert_eq!(offers.offers[0].agent_id, id);
}
