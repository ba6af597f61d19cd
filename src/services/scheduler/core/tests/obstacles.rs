//! Agents that cannot start tasks.

use super::simulation::Simulation;
use crate::model::Goal;
use mesoform_mesos::{TaskState, obstacle};
use serde_json::json;

fn set_attribute(simulation: &mut Simulation, agent: usize, name: &str, text: &str) {
    simulation.agents[agent].attributes.insert(name.to_owned(), text.to_owned());
}

fn reason(simulation: &Simulation) -> String {
    let now = simulation.now();
    simulation.core.view(now).waiting(now.wall).next().unwrap().reason
}

#[test]
fn an_agent_with_an_obstacle_gets_no_tasks_until_it_is_gone() {
    let mut simulation = Simulation::with_agents(2);
    set_attribute(&mut simulation, 0, obstacle::ALL_TASKS, "the disk is full");
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    assert_eq!(simulation.hosts("/web"), ["h2", "h2"]);
    simulation.agents[1].cpus = 2000;
    simulation.scale("/web", 3).send_offers();
    assert_eq!(
        reason(&simulation),
        "1 agent cannot start the app (h1: the disk is full); 1 agent lacks CPUs: 1 asked, 0 free"
    );
    simulation.agents[0].attributes.remove(obstacle::ALL_TASKS);
    simulation.send_offers().run_all_tasks().expect_running("/web", 3);
}

#[test]
fn an_obstacle_for_containers_does_not_affect_commands() {
    let mut simulation = Simulation::with_agents(1);
    set_attribute(&mut simulation, 0, obstacle::CONTAINERS, "docker has stopped");
    simulation.create(json!({ "id": "/image", "container": { "docker": { "image": "nginx" } } }));
    simulation.create_app("/web", 1).send_offers().run_all_tasks().expect_running("/web", 1);
    assert_eq!(reason(&simulation), "1 agent cannot start the app (h1: docker has stopped)");
}

#[test]
fn lost_firewall_rules_affect_only_new_containers_outside_the_hosts_network() {
    let mut simulation = Simulation::with_agents(1);
    let app = |id: &str, mode: &str| {
        let container = json!({ "docker": { "image": "nginx" } });
        json!({ "id": id, "cpus": 0.1, "container": container, "networks": [{ "mode": mode }] })
    };
    set_attribute(&mut simulation, 0, "containerizers", "docker,mesos");
    simulation.create(app("/old", "container/bridge")).send_offers().run_all_tasks();
    set_attribute(&mut simulation, 0, obstacle::CONTAINERS, "no rules");
    simulation.create(app("/new", "container/bridge")).create(app("/host", "host"));
    simulation.send_offers().run_all_tasks().expect_running("/host", 1);
    simulation.expect_running("/old", 1);
    assert_eq!(reason(&simulation), "1 agent cannot start the app (h1: no rules)");
}

#[test]
fn lost_firewall_rules_spare_the_overlay_network() {
    let mut simulation = Simulation::with_agents(1);
    set_attribute(&mut simulation, 0, "containerizers", "docker,mesos");
    set_attribute(&mut simulation, 0, obstacle::CONTAINERS, "no rules");
    set_attribute(&mut simulation, 0, mesoform_subnets::WORKS_ATTRIBUTE, "yes");
    for (id, network) in [("/overlay", json!({})), ("/other", json!({ "name": "other" }))] {
        let mapping = json!({ "containerPort": 80, "hostPort": 0 });
        let container = json!({ "docker": { "image": "nginx" }, "portMappings": [mapping] });
        simulation.create(json!({ "id": id, "container": container, "networks": [network] }));
    }
    simulation.send_offers().run_all_tasks().expect_running("/overlay", 1);
    assert_eq!(reason(&simulation), "1 agent cannot start the app (h1: no rules)");
}

#[test]
fn an_instance_is_hidden_only_after_its_engine_has_answered() {
    let mut simulation = Simulation::with_agents(2);
    for agent in 0..2 {
        set_attribute(&mut simulation, agent, "containerizers", "docker,mesos");
    }
    let app = |image: &str| {
        json!({
            "id": "/db",
            "container": { "docker": { "image": image } },
            "upgradeStrategy": { "minimumHealthCapacity": 0, "maximumOverCapacity": 0 },
        })
    };
    simulation.create(app("postgres:16")).send_offers().run_all_tasks().expect_running("/db", 1);
    let is_hidden = |simulation: &Simulation| {
        simulation.state().app_instances().any(|instance| instance.goal != Goal::Running)
    };
    simulation.slow_kills = true;
    simulation.agents.iter_mut().for_each(|agent| agent.engine_hangs = true);
    simulation.put("/db", app("postgres:17")).unwrap();
    simulation.wait(30.0);
    assert!(!is_hidden(&simulation));
    assert!(
        reason(&simulation).starts_with("the container engine on h"),
        "{}",
        reason(&simulation)
    );

    simulation.agents.iter_mut().for_each(|agent| agent.engine_hangs = false);
    assert!(is_hidden(simulation.wait(3.0)));
    simulation.end_killed_tasks().wait(1.0).send_offers().run_all_tasks().expect_running("/db", 1);
    simulation.wait(10.0).expect_deployed();
}

#[test]
fn a_failed_launch_is_repeated_on_each_other_agent_first() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create_app("/web", 1);
    let mut hosts = Vec::new();
    for _ in 0..4 {
        hosts.extend(simulation.wait(10.0).send_offers().hosts("/web"));
        let task = simulation.tasks_where(|_| true).remove(0);
        simulation.set_task_state(&task, TaskState::Failed);
    }
    assert_eq!(hosts, ["h1", "h2", "h3", "h1"]);
}
