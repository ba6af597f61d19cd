use super::simulation::{Simulation, id, update};
use crate::core::{Change, Command, KillScope, Refusal};
use serde_json::json;

fn run(simulation: &mut Simulation) -> &mut Simulation {
    (0..4).for_each(|_| _ = simulation.list_agents().answer_survey().launch().wait(1.0));
    simulation
}

#[test]
fn an_app_runs_only_beside_the_volumes_that_it_mounts_and_keeps_them_from_deletion() {
    let mut simulation = Simulation::with_agents(3);
    simulation
        .agents
        .iter_mut()
        .for_each(|it| drop(it.attributes.insert("containerizers".into(), "docker".into())));
    let mount = json!({ "hostPath": "data/files", "containerPath": "/files", "mode": "RW" });
    let container = json!({ "docker": { "image": "web" }, "volumes": [mount] });
    simulation.create(json!({ "id": "/web", "cpus": 0.1, "instances": 3, "container": container, "labels": { "MESOFORM_VOLUMES_OF": "/store" } }));
    run(&mut simulation).expect_running("/web", 0);

    let volume = json!({ "containerPath": "data", "mode": "RW", "persistent": { "size": 1 } });
    simulation.create(json!({ "id": "/store", "cmd": "x", "cpus": 0.1, "container": { "type": "MESOS", "volumes": [volume] } }));
    let host = run(&mut simulation).expect_deployed().hosts("/store").remove(0);
    assert_eq!(simulation.hosts("/web"), [host.as_str(); 3]);
    let scope = KillScope::App { app: id("/store"), host: None };
    assert!(
        matches!(simulation.command(Command::Wipe { scope }), Err(Refusal::Conflict(text)) if text.ends_with("remove /web`"))
    );

    simulation.delete("/store").failover().kill("/web").unwrap();
    assert_eq!(run(simulation.wait(10.0)).hosts("/web"), [host.as_str(); 3]);
    let state = simulation.state();
    let launch = state.launch(
        state.instances_of(&id("/web")).next().unwrap().clone(),
        state.apps.get(&id("/web")).unwrap(),
    );
    assert_eq!(
        Vec::from_iter(launch.shared_volumes.into_iter().map(|it| it.persistence_id)),
        Vec::from_iter(simulation.volumes())
    );
}

#[test]
fn a_new_volume_joins_its_users_and_they_follow_it_from_a_lost_host() {
    let mut simulation = Simulation::with_agents(3);
    simulation
        .agents
        .iter_mut()
        .for_each(|it| drop(it.attributes.insert("containerizers".into(), "docker".into())));
    let store = |name: &str| {
        let volume = json!({ "containerPath": name, "mode": "RW", "persistent": { "size": 1 } });
        json!({ "id": format!("/{name}"), "cmd": "x", "cpus": 0.1, "container": { "type": "MESOS", "volumes": [volume] } })
    };
    let host = run(simulation.create(store("one"))).hosts("/one");
    let mounts = ["one", "two"]
        .map(|name| json!({ "hostPath": name, "containerPath": format!("/{name}"), "mode": "RW" }));
    simulation.create(json!({
        "id": "/web", "cpus": 0.1, "container": { "docker": { "image": "web" }, "volumes": mounts }, "labels": { "MESOFORM_VOLUMES_OF": "/one /two" },
        "unreachableStrategy": "disabled", "upgradeStrategy": { "minimumHealthCapacity": 0, "maximumOverCapacity": 0 },
    }));
    assert_eq!(run(simulation.create(store("two"))).hosts("/web"), host);

    let lost = simulation.agents.iter().position(|it| it.host == host[0]).unwrap();
    simulation.agents_silent(&[lost, (lost + 1) % 3]);
    for command in
        simulation.state().with_reservation().iter().flat_map(|old| super::transfers::commands(old))
    {
        // The master answers a kill with the state of the task.
        run(simulation.agent_lost(lost)).command(command).unwrap();
    }
    assert_ne!(run(&mut simulation).expect_running("/web", 1).hosts("/web"), host);
}

#[test]
fn a_compose_service_keeps_its_volume_when_any_client_scales_it() {
    let mut simulation = Simulation::with_agents(3);
    simulation
        .agents
        .iter_mut()
        .for_each(|it| drop(it.attributes.insert("containerizers".into(), "docker".into())));
    let volumes = json!([
        { "hostPath": "volume.rows/data", "containerPath": "/rows", "mode": "RW" },
        { "containerPath": "volume.rows", "mode": "RW", "persistent": { "size": 1 } },
    ]);
    simulation.create(json!({ "id": "/api", "cpus": 0.1, "container": { "docker": { "image": "api" }, "volumes": volumes }, "labels": { "MESOFORM_PLAIN": "true" } }));
    let host = run(&mut simulation).expect_deployed().hosts("/api").remove(0);
    let (before, single) =
        (simulation.volumes(), simulation.state().apps.get("/api").cloned().unwrap());
    let changes = vec![Change { app: id("/api"), update: update(&json!({ "instances": 3 })) }];
    let scaling = Command::Update { changes, partial: true, may_create: false, force: false };
    let refusal = simulation.own_command(scaling, &[]).unwrap_err();
    assert!(refusal.to_string().ends_with("`--allow run-twice`"), "{refusal}");
    simulation.scale("/api", 3);
    (0..4).for_each(|_| _ = run(simulation.wait(10.0)));
    assert_eq!(simulation.hosts("/api"), [host.as_str(); 3]);
    assert_eq!(simulation.volumes(), before);

    simulation.scale("/api", 1);
    (0..4).for_each(|_| _ = run(simulation.wait(10.0)));
    assert!(simulation.state().apps.get("/api").unwrap().same_configuration(&single));
    assert_eq!(
        (simulation.expect_deployed().hosts("/api"), simulation.volumes()),
        (vec![host], before)
    );
}
