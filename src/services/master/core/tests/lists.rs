//! The lists below `/mesoform/`.

use super::{Simulation, cpus, task_report};
use crate::core::Fingerprint;
use mesoform_api::agents::{AgentList, AgentState};
use mesoform_api::cluster::Topic;
use mesoform_api::tasks::TaskList;
use mesoform_gateway::paging::{ListQuery, parse_query};
use mesoform_mesos::scheduler::{Acknowledge, CallBody};
use mesoform_mesos::{AgentInfo, Attribute, CommandInfo, TaskId, TaskInfo, TaskState, obstacle};
use serde_json::json;
use std::time::Duration;

const WEB: &str = "shop_web.instance-1._app.1";
const DB: &str = "shop_db.instance-2._app.1";

fn tasks(simulation: &Simulation, query: &str) -> TaskList {
    let uri = format!("/?{query}").parse().unwrap();
    simulation.core.task_list(&ListQuery::of(&uri).unwrap(), &parse_query(&uri).unwrap()).unwrap()
}

fn agents(simulation: &Simulation, query: &str) -> AgentList {
    let uri = format!("/?{query}").parse().unwrap();
    simulation.core.agent_list(&ListQuery::of(&uri).unwrap(), &parse_query(&uri).unwrap()).unwrap()
}

/// On the agent `h10`, [`WEB`] runs, `job` is staging, and [`DB`] has failed.
fn three_tasks() -> Simulation {
    let mut simulation = Simulation::new();
    let (stream, framework) = simulation.add_framework("marathon");
    let (_, agent_id) = simulation.add_agent("h10", 4.0);
    simulation.await_offers();
    let offer = simulation.take_offers(stream).remove(0);
    simulation.accept(stream, &offer, &[(WEB, 1.0), (DB, 1.0), ("job", 0.5)]);
    simulation.report("h10", &agent_id, &framework, &TaskId::new(WEB), TaskState::Running);
    let task_id = TaskId::new(DB);
    let uuid = simulation.report("h10", &agent_id, &framework, &task_id, TaskState::Failed);
    simulation.call(
        stream,
        &framework,
        CallBody::Acknowledge(Acknowledge { agent_id, task_id, uuid }),
    );
    simulation
}

#[test]
fn current_and_ended_tasks_are_filtered_and_sorted() {
    let simulation = three_tasks();
    for (query, expected) in [
        ("", &["job", WEB, DB][..]),
        ("sort=-id", &[WEB, DB, "job"]),
        ("state=active", &["job", WEB]),
        ("state=ended&agent=h10", &[DB]),
        ("state=TASK_RUNNING", &[WEB]),
        ("app=/shop/web", &[WEB]),
        ("app=/shop", &[]),
        ("q=/SHOP/+failed", &[DB]),
        ("framework=other", &[]),
    ] {
        let found = tasks(&simulation, query).page.items;
        assert_eq!(found.iter().map(|task| &task.id).collect::<Vec<_>>(), expected, "{query}");
    }
    let states = tasks(&simulation, "q=shop&state=ended").states;
    assert_eq!(json!(states), json!({ "TASK_RUNNING": 1, "TASK_FAILED": 1 }));
    let ended = simulation.core.find_task(&TaskId::new(DB), None).unwrap();
    let task = &ended.task;
    assert_eq!(
        task.sandbox,
        format!("/frameworks/{}/executors/{DB}/runs/latest", task.framework_id)
    );
    assert_eq!(
        (task.app.as_deref(), task.agent_address.as_deref()),
        (Some("/shop/db"), Some("h10:5051"))
    );
    assert_eq!(ended.statuses.last().unwrap().state, TaskState::Failed);
    assert_eq!(simulation.core.find_task(&TaskId::new(DB), Some("other")), None);
}

#[test]
fn agents_and_frameworks_show_their_resources() {
    let mut simulation = three_tasks();
    let attributes =
        vec![Attribute::text("rack", "a"), Attribute::text(obstacle::CONTAINERS, "no engine")];
    let info = AgentInfo {
        hostname: "h2".into(),
        resources: cpus(2.0),
        attributes,
        ..AgentInfo::default()
    };
    simulation.subscribe_agent_with(None, info, Vec::new()).unwrap();
    simulation.await_offers();
    let list = agents(&simulation, "");
    let [h2, h10] = &list.page.items[..] else { panic!("{list:?}") };
    assert_eq!(json!(h2.obstacles), json!([{ "blocks": "containers", "reason": "no engine" }]));
    assert_eq!(json!(h2.attributes), json!({ "rack": "a" }));
    assert_eq!((h10.used.cpus, h10.free.cpus, h10.tasks), (1.5, 2.5, 2));
    assert_eq!((list.totals.total.cpus, list.totals.free.mem), (6.0, 4608.0));
    assert_eq!(agents(&simulation, "q=rack:a").page.items, std::slice::from_ref(h2));
    assert_eq!(agents(&simulation, "sort=-cpus").page.items[0].host, "h10");
    assert_eq!(simulation.core.find_agent("h10"), simulation.core.find_agent(&h10.id));
    let framework = simulation.core.framework_rows().items.remove(0);
    assert_eq!((framework.tasks, framework.ended_tasks, framework.used.cpus), (2, 1, 1.5));
    assert!(framework.offered.cpus >= 2.0, "{framework:?}");

    simulation.answers_pings = false;
    simulation.advance_by(Duration::from_secs(200));
    let lost = simulation.core.find_agent("h10").unwrap();
    assert_eq!((lost.state, lost.tasks), (AgentState::Unreachable, 2));
    assert_eq!(agents(&simulation, "state=active").page.total, 0);
}

#[test]
fn the_fingerprint_ignores_pings_and_offers() {
    let mut simulation = three_tasks();
    let mut last = simulation.core.fingerprint();
    let mut changed = |simulation: &Simulation| {
        let earlier = std::mem::replace(&mut last, simulation.core.fingerprint());
        let topics = Topic::OF_MASTER.iter().copied();
        topics.filter(|topic| Fingerprint::differs(*topic, &earlier, &last)).collect::<Vec<_>>()
    };
    simulation.advance_by(Duration::from_secs(100));
    assert_eq!(changed(&simulation), []);
    simulation.add_agent("h2", 1.0);
    assert_eq!(changed(&simulation), [Topic::Agents]);
    simulation.add_framework("other");
    assert_eq!(changed(&simulation), [Topic::Frameworks]);
    let job = tasks(&simulation, "id=job").page.items.remove(0);
    let (agent, framework) = (job.agent_id.as_str().into(), job.framework_id.as_str().into());
    simulation.report("h10", &agent, &framework, &TaskId::new("job"), TaskState::Running);
    assert_eq!(changed(&simulation), Topic::OF_MASTER);
}

#[test]
fn the_pages_of_ten_thousand_tasks_do_not_overlap() {
    let mut simulation = Simulation::new();
    let (_, framework) = simulation.add_framework("marathon");
    for host in (0..100).map(|number| format!("h{number}")) {
        let (_, agent) = simulation.add_agent(&host, 100.0);
        let report = |number| {
            let id = format!("web.instance-{host}-{number}._app.1");
            let task =
                TaskInfo::command(id.as_str(), agent.clone(), CommandInfo::shell("x"), cpus(0.1));
            task_report(&task, &framework, TaskState::Running)
        };
        simulation
            .subscribe_agent(Some(&agent), &host, cpus(100.0), (0..100).map(report).collect())
            .unwrap();
    }
    let pages =
        (0..10).map(|page| tasks(&simulation, &format!("sort=host&limit=1000&offset={page}000")));
    let ids = pages.flat_map(|list| list.page.items).map(|task| task.id);
    assert_eq!(ids.collect::<std::collections::BTreeSet<_>>().len(), 10_000);
    assert_eq!(tasks(&simulation, "").page.items.len(), 100);

    // Mesos' `/tasks` hides running tasks only from clients that page.
    for (query, count) in
        [(json!({}), 10_000), (json!({ "offset": "0" }), 100), (json!({ "limit": "7" }), 7)]
    {
        let page = simulation.core.tasks_json(&serde_json::from_value(query).unwrap()).parse();
        assert_eq!(page["tasks"].as_array().unwrap().len(), count);
    }
}
