//! Agents that have joined by themselves get new volumes only on request.

use super::simulation::{Simulation, id};
use super::transfers::commands;
use super::volumes::database;
use crate::core::offer::JOINED;
use crate::core::{Command, Destination, TransferStep};
use serde_json::{Value, json};

const REASON: &str = "1 agent has joined with lasting user data, and may be deleted with all volumes \
    (the constraint mesoform_joined:IS:true accepts that)";

/// h1 is in the inventory. h2 has joined, and has more room.
fn cluster() -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.agents[1].attributes.insert(JOINED.into(), "true".into());
    simulation.agents[1].cpus = 64_000;
    simulation
}

fn constrained(instances: u32, constraints: &Value) -> Value {
    let mut app = database(instances, 100);
    app["constraints"] = constraints.clone();
    app
}

#[test]
fn only_a_constraint_on_the_attribute_or_the_name_brings_new_volumes_there() {
    for (constraints, hosts) in [
        (json!([]), &["h1", "h1"][..]),
        (json!([["hostname", "UNIQUE"]]), &["h1"]),
        (json!([["hostname", "CLUSTER"]]), &["h1", "h1"]),
        (json!([["hostname", "UNLIKE", "h1"]]), &[]),
        (json!([["hostname", "IS", "h2"]]), &["h2", "h2"]),
        (json!([["hostname", "LIKE", "h1|h2"]]), &["h1", "h2"]),
        (json!([[JOINED, "IS", "true"]]), &["h2", "h2"]),
        (json!([[JOINED, "UNLIKE", "true"]]), &["h1", "h1"]),
    ] {
        let mut simulation = cluster();
        simulation.create(constrained(2, &constraints)).settle();
        assert_eq!(simulation.hosts("/db"), hosts, "{constraints}");
    }
}

#[test]
fn an_app_that_waits_says_how_to_ask() {
    let mut simulation = cluster();
    let app = constrained(2, &json!([["hostname", "UNIQUE"]]));
    let estimate = super::fit::estimate(&mut simulation, std::slice::from_ref(&app));
    assert!(estimate.starts_with(&format!("/db: 1 of 2 {REASON}")), "{estimate}");
    let now = simulation.create(app).settle().now();
    let waiting = simulation.core.view(now).waiting_in_queue(&id("/db"), now.wall).unwrap();
    assert!(waiting.reason.contains(REASON), "{}", waiting.reason);
}

#[test]
fn existing_volumes_stay_usable() {
    let mut simulation = Simulation::with_agents(1);
    let volumes = simulation.create(database(1, 100)).settle().mounted_volumes();
    simulation.agents[0].attributes.insert(JOINED.into(), "true".into());
    let mut app = database(1, 200);
    app["cmd"] = json!("new");
    assert_eq!(super::fit::estimate(&mut simulation, std::slice::from_ref(&app)), "");
    simulation.delete("/db").settle().create(app).settle().expect_deployed();
    assert_eq!(simulation.expect_running("/db", 1).mounted_volumes(), volumes);
}

#[test]
fn a_move_goes_there_only_if_it_names_the_host() {
    let mut simulation = cluster();
    let old = simulation.create(database(1, 100)).settle().state().with_reservation().remove(0);
    for command in commands(&old).into_iter().take(2) {
        simulation.command(command).unwrap();
    }
    let state = simulation.settle().state();
    assert_eq!(state.copy_of(&old.id), None);
    assert_eq!(state.transfers.get(&old.id).unwrap().obstacles["h2"], REASON);

    let step = TransferStep::Reserve(Destination::Host("h2".into()));
    simulation.command(Command::Transfer { instances: vec![old.id.clone()], step }).unwrap();
    assert_eq!(simulation.settle().state().copy_of(&old.id).unwrap().host, "h2");
}
