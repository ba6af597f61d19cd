//! What serves is kept: on silent agents, after a restore, and when its replacement cannot start.

use super::autoscaling::web;
use super::simulation::{Simulation, id};
use super::volumes::database;
use crate::core::{Command, Input};
use mesoform_mesos::{TaskState, obstacle};
use serde_json::{Value, json};

fn running(agents: usize, app: Value) -> Simulation {
    let mut simulation = Simulation::with_agents(agents);
    simulation.create(app).list_agents().settle().expect_deployed();
    simulation
}

fn checked(instances: u32) -> Value {
    json!({ "id": "/web", "cmd": "run", "instances": instances, "healthChecks": [{ "intervalSeconds": 2 }] })
}

fn task_ids(simulation: &Simulation) -> Vec<String> {
    simulation.tasks_where(|_| true)
}

fn restart(simulation: &mut Simulation, app: &str) {
    simulation.command(Command::Restart { app: id(app), force: false }).unwrap();
    simulation.settle();
}

#[test]
fn agents_that_return_one_by_one_keep_their_instances() {
    for silence in [10, 900] {
        let mut simulation = running(4, checked(4));
        let before = task_ids(&simulation);
        simulation.agents_silent(&[0, 1, 2, 3]).wait(silence.into()).failover();
        (0..4).for_each(|agent| _ = simulation.agent_back(agent).run_for(8));
        assert_eq!(task_ids(simulation.run_for(30).expect_launches(4)), before);
    }
}

#[test]
fn one_dead_host_is_replaced_at_once_and_most_hosts_after_a_minute() {
    let mut simulation = running(3, checked(3));
    simulation.agents_silent(&[0]).send_offers().expect_launches(4).run_for(5);
    assert_eq!(simulation.state().all_instances().len(), 3);
    let mut simulation = running(3, checked(3));
    simulation.agents_silent(&[0, 1]).run_for(55).expect_launches(3).run_for(15);
    assert_eq!(simulation.hosts("/web"), ["h3"; 3]);
}

#[test]
fn agents_that_search_for_a_new_master_do_not_delay_the_replacement_of_a_dead_host() {
    for count in [3, 5] {
        let mut simulation = running(count, checked(count as u32));
        simulation.failover().run_for(1).queue_disconnections(&Vec::from_iter(0..count)).run_for(2);
        (1..count).for_each(|agent| _ = simulation.agent_back(agent).run_for(1));
        simulation.agent_lost(0).run_for(2).expect_launches(count + 1);
    }
}

#[test]
fn after_a_partition_replacements_wait_for_the_last_agent() {
    let mut short = running(3, checked(3));
    short.run_for(30).queue_disconnections(&[0, 1]).run_for(2);
    let mut with_failover = running(3, checked(3));
    with_failover.agents_silent(&[0, 1]).run_for(5).failover().run_for(2);
    for mut simulation in [short, with_failover] {
        simulation.agent_back(1).run_for(1).agent_lost(0).run_for(10).expect_launches(3);
        simulation.run_for(10).expect_launches(4);
    }
}

#[test]
fn an_instance_that_returns_late_is_taken_over_if_it_has_no_replacement() {
    let mut app = checked(3);
    app["constraints"] = json!([["hostname", "UNIQUE"]]);
    let mut simulation = running(3, app);
    assert_eq!(simulation.agents_silent(&[0]).wait(700.0).hosts("/web"), ["h2", "h3"]);
    simulation.agent_back(0).run_for(5).expect_running("/web", 3).expect_launches(3);
}

#[test]
fn with_a_disabled_strategy_an_update_waits_for_the_agent_or_for_a_kill() {
    for is_single in ["true", "false"] {
        let labels = json!({ "MARATHON_SINGLE_INSTANCE_APP": is_single });
        let app = json!({ "id": "/one", "cmd": "v1", "unreachableStrategy": "disabled", "labels": labels });
        let mut simulation = running(2, app);
        simulation.agents_silent(&[0]).put("/one", json!({ "cmd": "v2" })).unwrap();
        simulation.settle().scale("/one", 0).settle().failover().scale("/one", 1).settle();
        simulation.expect_launches(1).kill("/one").unwrap();
        simulation.settle().expect_deployed().expect_launches(2);
    }
}

#[test]
fn a_restore_keeps_newer_tasks_of_the_same_configuration() {
    let mut simulation = running(2, checked(2));
    let backup = simulation.create(database(1, 10)).settle().records.clone();
    ["/web", "/db", "/db"].into_iter().for_each(|app| restart(&mut simulation, app));
    let before = task_ids(&simulation);
    simulation.create_app("/later", 1).settle().restore(&backup).settle();
    assert_eq!(task_ids(simulation.expect_running("/web", 2).expect_running("/db", 1)), before);
    simulation.scale("/db", 0).restore(&backup).settle().expect_running("/db", 1);
    assert_eq!(simulation.reused_task_id, None);
}

#[test]
fn after_a_restore_tasks_of_another_configuration_serve_until_they_are_replaced() {
    let mut simulation = running(2, checked(2));
    let backup = simulation.records.clone();
    simulation.put("/web", json!({ "cmd": "newer" })).unwrap();
    simulation.settle().restore(&backup).wait(20.0).send_offers().expect_running("/web", 2);
    let commands = simulation.settle().tasks.values().filter_map(|it| it.definition.cmd.clone());
    assert_eq!(Vec::from_iter(commands), ["run"; 2]);
}

#[test]
fn a_restore_ends_if_the_master_cannot_list_tasks() {
    let mut simulation = running(1, checked(1));
    let backup = simulation.records.clone();
    simulation.restore(&backup);
    for _ in 0..5 {
        let now = simulation.advance(2.0);
        assert!(simulation.core.view(now).is_restoring);
        simulation.core.handle(Input::Wake, now);
        simulation.core.handle(Input::Tasks(None), now);
    }
    assert!(!simulation.core.view(simulation.now()).is_restoring);
}

#[test]
fn a_database_is_not_restarted_on_a_host_that_can_start_nothing() {
    let mut simulation = running(1, database(1, 10));
    simulation.agents[0].attributes.insert(obstacle::ALL_TASKS.into(), "the disk is full".into());
    restart(&mut simulation, "/db");
    let now = simulation.settle().expect_running("/db", 1).expect_launches(1).now();
    let cause = simulation.core.view(now).app_problem(&id("/db"), now.wall).unwrap().cause;
    assert!(cause.contains("h1: the disk is full"), "{cause}");
    simulation.agents[0].attributes.clear();
    simulation.settle().expect_deployed().expect_launches(2);
}

#[test]
fn a_drain_stops_all_instances_whose_volumes_are_on_the_host() {
    let mut simulation = running(1, database(2, 10));
    simulation.command(Command::Drain { host: "h1".into() }).unwrap();
    assert_eq!(simulation.settle().task_count("/db"), 0);
}

#[test]
fn in_a_full_cluster_a_replacement_gets_the_room_of_its_predecessor() {
    let mut simulation = running(
        1,
        json!({ "id": "/x", "cmd": "v1", "labels": { "MESOFORM_STABLE_INDEX": "true" } }),
    );
    let mut hungry = web(1, 9);
    hungry["labels"]["MESOFORM_PRIORITY"] = json!("9");
    simulation.create(hungry).run_for(1).push(90.0).run_for(40).expect_running("/web", 3);
    simulation.put("/x", json!({ "cmd": "v2" })).unwrap();
    let task = simulation.run_for(8).expect_deployed().tasks_where(|it| it.app == "/x").remove(0);
    simulation.set_task_state(&task, TaskState::Failed).run_for(3).expect_running("/x", 1);
}

#[test]
fn preemption_takes_the_highest_indexes() {
    let labels = json!({ "MESOFORM_STABLE_INDEX": "true", "MESOFORM_PREEMPTIBLE": "true", "MESOFORM_PRIORITY": "-1" });
    let mut simulation = Simulation::with_agents(2);
    simulation
        .create(json!({ "id": "/shard", "cmd": "run", "instances": 8, "labels": labels }))
        .run_for(1);
    let state = simulation.create_app("/top", 3).run_for(3).state();
    let mut indexes = Vec::from_iter(state.instances_of(&id("/shard")).filter_map(|it| it.index));
    indexes.sort();
    assert_eq!(indexes, [0, 1, 2, 3, 4]);
}

#[test]
fn a_smaller_release_leaves_the_room_for_its_rollback() {
    let indexed =
        json!({ "id": "/db", "cmd": "run", "labels": { "MESOFORM_STABLE_INDEX": "true" } });
    for mut app in [database(1, 10), indexed] {
        (app["cpus"], app["healthChecks"]) = (json!(3), json!([{}]));
        app["labels"]["MESOFORM_DEADLINE_SECONDS"] = json!("30");
        let mut simulation = running(1, app);
        simulation.create(json!({ "id": "/wait", "cmd": "run", "cpus": 2 })).slow_kills = true;
        simulation.put("/db", json!({ "cpus": 1 })).unwrap();
        simulation.all_unhealthy = true;
        simulation.settle().settle().all_unhealthy = false;
        simulation.settle().expect_running("/db", 1).expect_running("/wait", 0);
        simulation.put("/db", json!({ "cpus": 1 })).unwrap();
        simulation.settle().expect_running("/wait", 1);
    }
}

#[test]
fn a_deadline_does_not_give_up_an_instance_with_a_disabled_strategy() {
    let (mut simulation, mut app) = (Simulation::with_agents(2), checked(1));
    app["unreachableStrategy"] = json!("disabled");
    app["labels"]["MESOFORM_DEADLINE_SECONDS"] = json!("5");
    simulation.all_unhealthy = true;
    simulation.create(app).launch().agents_silent(&[0]).settle().expect_deploying();
    assert_eq!(simulation.agent_back(0).settle().expect_deployed().task_count("/web"), 0);
}
