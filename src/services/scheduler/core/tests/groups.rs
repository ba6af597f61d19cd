use super::simulation::{Simulation, id};
use crate::core::{Command, CommandResult, GroupOptions, Refusal};
use crate::model::{GroupChange, GroupId};
use serde_json::{Value, json};

fn group(path: &str) -> GroupId {
    GroupId::parse_in(path, &GroupId::root()).unwrap()
}

impl Simulation {
    /// Like `POST /v2/groups`.
    fn create_group(&mut self, path: &str, body: Value) -> Result<CommandResult, Refusal> {
        self.send_group(path, &body, GroupOptions { create: true, force: true, dry_run: false })
    }

    /// Like `PUT /v2/groups`.
    fn change_group(&mut self, path: &str, body: Value) -> Result<CommandResult, Refusal> {
        self.send_group(path, &body, GroupOptions { create: false, force: true, dry_run: false })
    }

    fn send_group(
        &mut self,
        path: &str,
        body: &Value,
        options: GroupOptions,
    ) -> Result<CommandResult, Refusal> {
        let change = GroupChange::read(body, &group(path)).map_err(Refusal::Invalid)?;
        self.command(Command::ChangeGroup { change: Box::new(change), options })
    }

    fn put_group(&mut self, path: &str, body: Value) -> &mut Self {
        self.change_group(path, body).unwrap();
        self
    }

    fn apps(&self) -> Vec<String> {
        self.state().apps.keys().map(ToString::to_string).collect()
    }
}

fn app(id: &str) -> Value {
    json!({ "id": id, "cmd": "run", "cpus": 0.5 })
}

/// Deployment order: `/shop/db`, `/shop/api`, `/shop/front/web`.
fn shop() -> Value {
    let dependent = |id: &str, dependency: &str| {
        let mut app = app(id);
        app["dependencies"] = json!([dependency]);
        app
    };
    json!({ "id": "/shop", "apps": [app("db"), dependent("api", "db")],
        "groups": [{ "id": "front", "dependencies": ["../api"], "apps": [app("web")] }] })
}

#[test]
fn apps_start_after_those_that_they_depend_on() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    assert_eq!(simulation.apps(), ["/shop/api", "/shop/db", "/shop/front/web"]);
    for (step, app) in ["/shop/db", "/shop/api", "/shop/front/web"].into_iter().enumerate() {
        let deployment = simulation.deployment_json();
        assert_eq!(
            deployment["currentStep"],
            step + 2,
            "the first step creates all apps without instances"
        );
        assert_eq!(deployment["totalSteps"], 4);
        assert_eq!(deployment["currentActions"][0]["app"], app);
        simulation.send_offers().expect_launches(step + 1).run_all_tasks().expect_running(app, 1);
    }
    simulation.expect_deployed();
}

#[test]
fn dependency_order_holds_with_health_checks_updates_and_failovers() {
    let mut simulation = Simulation::with_agents(2);
    let shop_with_checks = |cmd: &str| {
        let mut shop = shop();
        for app in shop["apps"].as_array_mut().unwrap() {
            app["cmd"] = cmd.into();
            app["healthChecks"] = json!([{ "intervalSeconds": 5 }]);
        }
        shop
    };
    simulation.create_group("/", shop_with_checks("a")).unwrap();
    simulation.send_offers().run_all_tasks().send_offers().expect_launches(1);
    simulation.failover().send_offers().expect_launches(1);
    simulation.wait(3.0).send_offers().run_all_tasks().expect_launches(2);
    simulation.wait(3.0).send_offers().run_all_tasks().expect_launches(3).expect_deployed();
    simulation.put_group("/", shop_with_checks("b"));
    simulation.send_offers().run_all_tasks().expect_launches(4);
    assert_eq!(simulation.task_count("/shop/api"), 1, "the step of /shop/api has not started");
    // If an instance ends before the app's deployment step begins, its replacement uses the old
    // definition.
    let old = simulation.tasks_where(|t| t.app == "/shop/api").remove(0);
    simulation.set_task_state(&old, mesoform_mesos::TaskState::Failed);
    simulation
        .failover()
        .send_offers()
        .run_all_tasks()
        .expect_launches(5)
        .expect_running("/shop/api", 1);
    for _ in 0..3 {
        simulation.wait(3.0).send_offers().run_all_tasks();
    }
    simulation.expect_deployed().expect_launches(6);
    assert_eq!(simulation.state().apps[&id("/shop/api")].cmd.as_deref(), Some("b"));
}

#[test]
fn putting_a_group_replaces_its_content() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    simulation.put_group("/shop", json!({ "apps": [app("db")] }));
    assert_eq!(
        simulation.apps(),
        ["/shop/db", "/shop/front/web"],
        "groups that the request does not contain stay"
    );
    simulation.put_group("/shop", json!({ "groups": [] }));
    assert_eq!(simulation.apps(), ["/shop/db"]);
    simulation.put_group("/", json!({ "apps": [app("/x")], "groups": [{ "id": "empty" }] }));
    assert_eq!(simulation.apps(), ["/x"]);
    assert!(
        simulation.state().has_group(&group("/empty"))
            && !simulation.state().has_group(&group("/shop"))
    );
}

#[test]
fn instances_of_a_group_are_scaled_together() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    simulation.put_group("/shop", json!({ "scaleBy": 2.5 }));
    assert!(simulation.state().apps.values().all(|app| app.instances == 3));
    assert!(simulation.change_group("/nope", json!({ "scaleBy": 2 })).is_err());
}

#[test]
fn scaling_a_group_gives_no_second_instance_to_an_app_that_forbids_it() {
    let external = json!({ "name": "db", "provider": "dvdi", "options": { "dvdi/driver": "x" } });
    let volume = json!({ "containerPath": "/data", "mode": "RW", "external": external });
    let container = json!({ "docker": { "image": "db" }, "volumes": [volume] });
    let labels = json!({ "MARATHON_SINGLE_INSTANCE_APP": "true" });
    for app in [
        json!({ "id": "/shop/db", "container": container }),
        json!({ "id": "/shop/db", "cmd": "run", "labels": labels }),
    ] {
        let mut simulation = Simulation::with_agents(2);
        let result = simulation.create(app).change_group("/shop", json!({ "scaleBy": 2 }));
        assert!(matches!(result, Err(Refusal::Invalid(_))));
    }
}

#[test]
fn a_group_can_return_to_an_older_version() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    simulation
        .send_offers()
        .run_all_tasks()
        .send_offers()
        .run_all_tasks()
        .send_offers()
        .run_all_tasks()
        .expect_deployed();
    let before = simulation.state().version_of(&group("/shop"));
    let running = simulation.tasks_where(|_| true);
    simulation.put_group("/shop", json!({ "apps": [app("other")], "groups": [] }));
    simulation.send_offers().run_all_tasks().expect_deployed();
    assert_eq!(simulation.apps(), ["/shop/other"]);
    simulation.put_group("/shop", json!({ "version": before }));
    assert_eq!(simulation.apps(), ["/shop/api", "/shop/db", "/shop/front/web"]);
    assert!(
        simulation.state().groups[&group("/shop/front")].dependencies.contains(&id("/shop/api"))
    );
    simulation
        .send_offers()
        .run_all_tasks()
        .send_offers()
        .run_all_tasks()
        .send_offers()
        .run_all_tasks()
        .expect_deployed();
    assert_eq!(simulation.tasks.len(), running.len());
    let missing = json!({ "version": "2015-01-01T00:00:00.000Z" });
    assert!(matches!(
        simulation.change_group("/shop", missing),
        Err(Refusal::NoSuchGroupVersion(..))
    ));
    let loaded = simulation.records.iter().map(|(k, v)| (k.as_str(), v.as_bytes()));
    assert_eq!(crate::core::State::load(loaded).unwrap(), simulation.state());
}

#[test]
fn an_unchanged_group_gets_no_new_version() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    let before = simulation.records.clone();
    simulation.put_group("/", json!({ "id": "/shop", "apps": shop()["apps"] }));
    assert_eq!(simulation.records, before);
}

#[test]
fn cycles_are_refused_with_their_members() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    let refusal = simulation.force_put("/shop/db", json!({ "dependencies": ["/shop/front"] }));
    let Err(Refusal::Invalid(problems)) = refusal else { panic!("{refusal:?}") };
    let message = problems.to_json().to_string();
    for app in ["/shop/db", "/shop/front/web", "/shop/api"] {
        assert!(message.contains(app), "{message}");
    }
}

#[test]
fn existing_paths_are_refused_for_new_groups_and_deletion_is_recursive() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/plain", 1).create_group("/", shop()).unwrap();
    let again = simulation.create_group("/", shop()).unwrap_err();
    assert_eq!(again.to_string(), "Group /shop is already created. Use PUT to change this group.");
    let app = simulation.create_group("/", json!({ "id": "/plain" })).unwrap_err();
    assert_eq!(app.to_string(), "An app with the path /plain already exists.");
    let delete = |path| Command::DeleteGroup { group: group(path), force: true };
    simulation.command(delete("/shop")).unwrap();
    assert_eq!(simulation.apps(), ["/plain"]);
    assert!(simulation.state().groups.is_empty());
    let missing = simulation.command(delete("/shop")).unwrap_err();
    assert_eq!(missing.to_string(), "Group '/shop' does not exist");
}

#[test]
fn a_cancelled_change_leaves_no_groups() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_group("/", shop()).unwrap();
    let deployment = simulation.last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    simulation.expect_deployed();
    assert!(simulation.state().apps.is_empty() && simulation.state().groups.is_empty());
}

#[test]
fn only_apps_with_dependencies_have_a_format_that_earlier_versions_refuse() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/plain", 1);
    simulation.create_group("/", shop()).unwrap();
    let format = |key: &str| {
        let record = &simulation.records[&format!("/mesoform/scheduler/{key}")];
        serde_json::from_str::<Value>(record).unwrap()["format"].clone()
    };
    assert_eq!((format("apps/plain"), format("apps/shop/db")), (json!(1), json!(1)));
    assert_eq!(format("apps/shop/api"), json!(2), "the app has dependencies");
}

#[test]
fn large_groups_are_rolled_back_by_their_versions() {
    let mut simulation = Simulation::with_agents(1);
    let text = "x".repeat(3000);
    let apps = |cmd: &str| -> Vec<Value> {
        let app =
            |n| json!({ "id": format!("a{n}"), "cmd": cmd, "instances": 0, "env": { "A": text } });
        (0..200).map(app).collect()
    };
    simulation.put_group("/many", json!({ "apps": apps("one") })).expect_deployed();
    simulation.put_group("/many", json!({ "apps": apps("two")[..199], "groups": [] }));
    simulation.create_app("/waits", 1);
    // This deletes `/many`. The deployment does not end, since `/waits` gets no offers.
    simulation.put_group("/", json!({ "apps": [app("/waits")], "groups": [] }));
    let is_deployment = |key: &String| key.contains(&simulation.last_deployment_id);
    let (_, record) = simulation.records.iter().find(|(key, _)| is_deployment(key)).unwrap();
    // The record names the versions of the apps instead of containing their definitions. Earlier
    // versions of mesoform do not support this, and refuse format 2.
    assert!(record.len() < 64 * 1024, "{}", record.len());
    assert!(record.starts_with("{\"format\":2"), "{record}");
    let deployment = simulation.last_deployment_id.clone();
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    assert_eq!(simulation.state().apps.len(), 199 + 1);
    assert_eq!(simulation.state().apps[&id("/many/a1")].cmd.as_deref(), Some("two"));
}

#[test]
fn later_steps_do_not_wait_for_an_app_that_is_not_awaited() {
    let mut simulation = Simulation::with_agents(2);
    let front = json!({ "id": "/front", "cmd": "x", "constraints": [["rack", "IS", "none"]], "labels": { "MESOFORM_AWAITED": "false" } });
    simulation
        .deploy(&[
            front,
            json!({ "id": "/db", "cmd": "x" }),
            json!({ "id": "/api", "cmd": "x", "dependencies": ["/db"] }),
        ])
        .unwrap();
    simulation
        .launch()
        .expect_running("/api", 0)
        .launch()
        .expect_running("/api", 1)
        .expect_deploying();
}
