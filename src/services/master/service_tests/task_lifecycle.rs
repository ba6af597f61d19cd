use super::{FakeAgent, MemoryQuorum, Pki, TestMaster};
use mesoform_identity::Role;
use mesoform_mesos::agent_protocol::MasterMessageKind;
use mesoform_mesos::client::{MAX_LISTED_CALLS, Subscription};
use mesoform_mesos::scheduler::{Accept, Acknowledge, CallBody, Event, Kill};
use mesoform_mesos::{
    ClientEvent, CommandInfo, FrameworkInfo, Operation, Resource, Resources, TaskId, TaskInfo,
    TaskState, TaskStatus,
};
use serde_json::json;
use std::time::Duration;

/// The next event other than a heartbeat.
pub async fn next_event(subscription: &mut Subscription) -> Event {
    loop {
        let next = tokio::time::timeout(Duration::from_secs(90), subscription.next());
        match next.await.expect("an event") {
            Some(ClientEvent::Event(Event::Heartbeat)) => {}
            Some(ClientEvent::Event(event)) => return event,
            other => panic!("{other:?}"),
        }
    }
}

async fn next_status(subscription: &mut Subscription) -> TaskStatus {
    let event = next_event(subscription).await;
    let Event::Update(update) = event else { panic!("{event:?}") };
    update.status
}

async fn acknowledge(subscription: &Subscription, status: TaskStatus) {
    let (Some(agent_id), Some(uuid)) = (status.agent_id, status.uuid) else { panic!() };
    let call = CallBody::Acknowledge(Acknowledge { agent_id, task_id: status.task_id, uuid });
    subscription.caller().call(call).await.unwrap();
}

#[tokio::test]
async fn a_task_is_launched_on_an_offer_reported_and_killed() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let mut agent = FakeAgent::subscribe(&master, &pki, "h1").await;
    assert_eq!(quorum.records()[0].hostname, "h1");

    let mut web = master.client().subscribe(FrameworkInfo::new("web", "root")).await.unwrap();
    let Event::Subscribed(subscribed) = next_event(&mut web).await else { panic!() };
    assert_eq!(subscribed.heartbeat_interval_seconds, Some(15.0));
    let framework_id = subscribed.framework_id;
    let Event::Offers(mut offers) = next_event(&mut web).await else { panic!() };
    let offer = offers.offers.remove(0);
    assert_eq!((offer.hostname.as_str(), &offer.agent_id), ("h1", &agent.id));

    let task_id = TaskId::new("web.1");
    let resources =
        vec![Resource::scalar("cpus", 1.0), Resource::ranges("ports", [(31000, 31000)])];
    let command = CommandInfo::shell("sleep 1000");
    let mut task = TaskInfo::command(task_id.as_str(), agent.id.clone(), command, resources);
    let operations = vec![Operation::launch(vec![task.clone()])];
    let accept = Accept { offer_ids: vec![offer.id], operations, filters: None };
    web.caller().call(CallBody::Accept(accept)).await.unwrap();
    let Some(MasterMessageKind::Launch { framework, tasks }) = agent.next_message().await else {
        panic!()
    };
    // The master adds the role of the offer.
    task.resources = Resources::read(&task.resources).unwrap().to_offer("*");
    assert_eq!((framework.id.as_ref(), &tasks), (Some(&framework_id), &vec![task]));
    assert_eq!(agent.revision, 1);

    let (uuid, code) = agent.report(&framework_id, &task_id, TaskState::Running).await;
    assert_eq!(code, 202);
    let running = next_status(&mut web).await;
    assert_eq!((running.state, running.uuid.as_ref()), (TaskState::Running, Some(&uuid)));
    acknowledge(&web, running).await;
    let Some(MasterMessageKind::Acknowledge { uuid: acked, .. }) = agent.next_message().await
    else {
        panic!()
    };
    assert_eq!(acked, uuid);
    let state = master.get("/master/state.json").await;
    assert_eq!(state["frameworks"][0]["tasks"][0]["state"], "TASK_RUNNING");
    assert_eq!(state["slaves"][0]["used_resources"]["ports"], "[31000-31000]");

    let kill = Kill { task_id: task_id.clone(), agent_id: None, kill_policy: None };
    web.caller().call(CallBody::Kill(kill)).await.unwrap();
    let Some(MasterMessageKind::Kill { .. }) = agent.next_message().await else { panic!() };
    agent.report(&framework_id, &task_id, TaskState::Killed).await;
    let killed = next_status(&mut web).await;
    assert_eq!(killed.state, TaskState::Killed);
    acknowledge(&web, killed).await;
    let Some(MasterMessageKind::Acknowledge { .. }) = agent.next_message().await else { panic!() };
    let status = master.get("/mesoform/status").await;
    assert_eq!(status["leading"], true);
    assert_eq!(status["agents"][0]["tasks"], 0);
    assert_eq!(status["agents"][0]["registered"], true);
    // Datadog reads the metrics at these paths and under these names.
    for path in ["/metrics/snapshot", "/stats.json", "/master/stats.json"] {
        let metrics = master.get(path).await;
        assert_eq!(metrics["master/cpus_total"], 4.0);
        assert_eq!(metrics["master/slave_registrations"], 1.0);
        assert!(metrics["system/mem_total_bytes"].as_f64() > Some(0.0), "{metrics}");
    }
    for path in ["/roles", "/roles.json", "/master/roles.json"] {
        assert_eq!(master.get(path).await["roles"][0]["frameworks"], json!([framework_id.value]));
    }
}

#[tokio::test]
async fn a_framework_without_failover_timeout_is_removed_when_it_disconnects() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let mut web = master.client().subscribe(FrameworkInfo::new("web", "root")).await.unwrap();
    let Event::Subscribed(_) = next_event(&mut web).await else { panic!() };
    assert_eq!(master.get("/frameworks").await["frameworks"].as_array().unwrap().len(), 1);
    drop(web);
    let removed = async {
        while !master.get("/frameworks").await["frameworks"].as_array().unwrap().is_empty() {}
    };
    tokio::time::timeout(Duration::from_secs(90), removed).await.unwrap();
}

#[tokio::test]
async fn many_calls_keep_their_order_with_and_without_lists() {
    let (quorum, pki) = (MemoryQuorum::new(), Pki::new());
    let master = TestMaster::start("m1", &quorum, &pki).await;
    master.await_leadership().await;
    let ids = || (0..MAX_LISTED_CALLS + 2).map(|number| TaskId::new(number.to_string()));
    let kill = |task_id| CallBody::Kill(Kill { task_id, agent_id: None, kill_policy: None });
    for client in [master.client(), master.internal_client(&pki, Role::Scheduler)] {
        let mut web = client.subscribe(FrameworkInfo::new("web", "root")).await.unwrap();
        next_event(&mut web).await;
        let mut calls = ids().map(kill).chain([CallBody::Teardown, CallBody::Teardown]);
        let refusal = web.caller().call_all(&mut calls).await.unwrap_err();
        assert!(refusal.to_string().contains("400"), "{refusal}");
        for id in ids() {
            assert_eq!(next_status(&mut web).await.task_id, id);
        }
    }
}
