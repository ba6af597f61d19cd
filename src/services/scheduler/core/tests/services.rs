use super::simulation::{Simulation, id};
use crate::core::{Command, Definitions, Refusal};
use mesoform_api::projects::Project;
use mesoform_api::releases::CommandRequest;
use mesoform_mesos::TaskState;
use serde_json::json;

const WEB: &str = "/shop/web";

fn run(simulation: &mut Simulation) -> &mut Simulation {
    (0..4).for_each(|_| _ = simulation.wait(5.0).launch());
    simulation
}

fn with_service() -> Simulation {
    let mut simulation = Simulation::with_agents(3);
    for agent in &mut simulation.agents {
        agent.attributes.insert("containerizers".into(), "docker".into());
    }
    run(simulation.create(json!({
        "id": WEB, "instances": 2, "container": { "docker": { "image": "web" } },
        "labels": { "MESOFORM_NAMES": "web", "MESOFORM_MAY_END": "true" },
        "networks": [{ "mode": "container/bridge" }],
    })));
    simulation
}

fn end_one(simulation: &mut Simulation, state: TaskState) -> &mut Simulation {
    let task = simulation.tasks_where(|_| true).remove(0);
    run(simulation.set_task_state(&task, state))
}

#[test]
fn replacements_get_the_host_names_of_their_predecessors() {
    let expect_names = |simulation: &Simulation| {
        let state = simulation.state();
        let mut names =
            Vec::from_iter(simulation.tasks.values().flat_map(|it| state.names_of(&it.instance)));
        names.sort();
        assert_eq!(names, ["shop-web-1", "shop-web-2"]);
    };
    let simulation = &mut with_service();
    expect_names(end_one(simulation, TaskState::Failed));
    simulation.failover().put(WEB, json!({ "cmd": "other" })).unwrap();
    expect_names(run(simulation).expect_deployed());
}

#[test]
fn only_its_own_end_with_0_is_final_until_a_restart() {
    let simulation = &mut with_service();
    end_one(simulation, TaskState::Killed).expect_running(WEB, 2);
    run(end_one(simulation, TaskState::Finished).failover()).expect_running(WEB, 1);
    simulation.command(Command::Restart { app: id(WEB), force: false }).unwrap();
    run(simulation).expect_running(WEB, 2).expect_deployed();
}

#[test]
fn a_new_service_that_is_not_restarted_fails_once_for_each_deployment() {
    let simulation = &mut with_service();
    let seed = json!({ "id": "/shop/seed", "container": { "docker": { "image": "seed" } }, "cpus": 0.1, "labels": { "MESOFORM_MAY_END": "true" } });
    let not_restarted = ["/shop/seed".to_owned()].into();
    let project = Some(Project { group: "/shop".into(), not_restarted, ..Project::default() });
    let release = Definitions { project, ..simulation.release_of(&[seed], &[]) };
    for launches in 1..=2 {
        simulation.release(&release, false, &[]).unwrap();
        let task = simulation.launch().tasks_where(|task| task.app == "/shop/seed").remove(0);
        run(simulation.set_task_state(&task, TaskState::Failed).failover());
        assert_eq!(simulation.launches_of(&id("/shop/seed")), launches);
    }
}

#[test]
fn a_release_fails_if_a_service_that_has_kept_running_ends_at_once() {
    for may_end in [false, true] {
        let simulation = &mut with_service();
        let old = simulation.tasks_where(|_| true);
        simulation.command(Command::SetSafeguards(true)).unwrap();
        let app = json!({
            "id": WEB, "cmd": "true", "container": { "docker": { "image": "web" } },
            "labels": { "MESOFORM_MAY_END": "true" }, "networks": [{ "mode": "container/bridge" }],
        });
        let not_restarted = FromIterator::from_iter(may_end.then(|| WEB.to_owned()));
        let project = Some(Project { group: "/shop".into(), not_restarted, ..Project::default() });
        let release = Definitions { project, ..simulation.release_of(&[app], &[]) };
        simulation.release(&release, false, &[]).unwrap();
        for _ in 0..30 {
            let tasks = simulation.wait(1.0).send_offers().start_all_tasks().tasks_where(|_| true);
            for new in tasks.iter().filter(|task| !old.contains(task)) {
                simulation.set_task_state(new, TaskState::Finished);
            }
        }
        let left = simulation.expect_deployed().tasks_where(|_| true);
        assert_eq!(left, if may_end { Vec::new() } else { old });
    }
}

#[test]
fn each_agent_that_an_app_could_move_to_holds_its_image() {
    let simulation = &mut with_service();
    let agents = simulation.make_offers();
    let spares = |simulation: &Simulation| {
        let state = simulation.state();
        Vec::from_iter(agents.iter().map(|agent| state.spare_images_for(agent).len()))
    };
    assert_eq!(spares(simulation), [0, 0, 0], "a tag could name another image by now");
    simulation.command(Command::SetSafeguards(true)).unwrap();
    simulation.put(WEB, json!({ "constraints": [["rack", "LIKE", "r1"]] })).unwrap();
    assert_eq!(spares(simulation), [0, 0, 0], "its release has not ended");
    assert_eq!(spares(run(simulation).expect_deployed()), [1, 0, 1]);
}

#[test]
fn a_command_beside_the_writer_of_a_volume_is_a_risk() {
    let mut simulation = with_service();
    let mount =
        |mode| json!({ "hostPath": "volume.rows/data", "containerPath": "/rows", "mode": mode });
    let rows = json!({ "containerPath": "volume.rows", "mode": "RW", "persistent": { "size": 1 } });
    let service = |name: &str, volumes, owner: Option<&str>| {
        let mut app =
            json!({ "id": name, "container": { "docker": { "image": "db" }, "volumes": volumes } });
        owner.into_iter().for_each(|id| app["labels"]["MESOFORM_VOLUMES_OF"] = json!(id));
        app
    };
    run(simulation.create(service("/shop/db", json!([rows, mount("RW")]), None)));
    run(simulation.create(service("/shop/reader", json!([mount("RO")]), Some("/shop/db"))));
    let mut tool = service("/shop/tool", json!([mount("RW")]), Some("/shop/db"));
    tool["instances"] = json!(0);
    run(simulation.create(tool));
    let is_risky = |simulation: &mut Simulation, app: &str| {
        let request = CommandRequest {
            own_command: true,
            volumes: true,
            guards_volumes: true,
            user: Some("postgres".to_owned()),
            ..CommandRequest::default()
        };
        match simulation.own_command(Command::RunOnce { app: id(app), request }, &[]) {
            Err(Refusal::Risky(open)) => open.risks[0].kind == "run-twice",
            result => result.map(|_| false).unwrap(),
        }
    };
    let apps = ["/shop/db", "/shop/tool", "/shop/reader", WEB];
    assert_eq!(apps.map(|app| is_risky(&mut simulation, app)), [true, true, false, false]);
    simulation.put("/shop/db", json!({ "instances": 0 })).unwrap();
    assert!(!is_risky(run(&mut simulation), "/shop/db"));
}
