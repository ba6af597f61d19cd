//! Dry runs: whether changed apps fit, and why not.

use super::simulation::{Simulation, id, update};
use crate::core::{Command, CommandResult, Definitions, FitEstimate, OnConflict, Stage};
use crate::model::AppDefinition;
use insta::assert_snapshot;
use serde_json::{Value, json};

/// The estimate for each of these apps. An agent has 4 cores, and an instance needs one by default.
pub(super) fn estimate(simulation: &mut Simulation, apps: &[Value]) -> String {
    let definition = |app: &Value| {
        let defaults = AppDefinition::with_defaults(id(app["id"].as_str().unwrap()));
        update(app).apply_to(defaults).unwrap()
    };
    let definitions =
        Definitions { apps: apps.iter().map(definition).collect(), ..Definitions::default() };
    let command = Command::Deploy {
        definitions: definitions.into(),
        on_conflict: OnConflict::Refuse,
        stage: Stage::Plan,
    };
    let Ok(CommandResult::Deployed(result)) = simulation.command(command) else { panic!() };
    let unused = simulation.make_offers();
    let fits = FitEstimate::of(&simulation.state(), &result.apps, unused);
    let lines = fits.into_iter().map(|(app, fit)| {
        format!("{app}: {} of {} {}", fit.placed, fit.needed, fit.reason.unwrap_or_default())
    });
    lines.collect::<Vec<_>>().join("\n")
}

#[test]
fn new_apps_share_the_unused_resources() {
    let mut simulation = Simulation::with_agents(3);
    let apps = [
        json!({ "id": "/a", "cmd": "x", "instances": 4, "constraints": [["hostname", "UNIQUE"]] }),
        json!({ "id": "/b", "cmd": "x", "instances": 4, "cpus": 2.5 }),
        json!({ "id": "/c", "cmd": "x", "cpus": 0.5, "mem": 2_000_000 }),
        json!({ "id": "/d", "cmd": "x", "cpus": 0.5, "instances": 3 }),
    ];
    assert_snapshot!(estimate(&mut simulation, &apps), @r"
    /a: 3 of 4 3 agents do not meet the constraint hostname:UNIQUE
    /b: 3 of 4 3 agents lack CPUs: 2.5 asked, 0.5 free
    /c: 0 of 1 3 agents lack memory: 2000000 MB asked, 999744 MB free
    /d: 3 of 3
    ");
    assert!(simulation.state().apps.is_empty());
}

#[test]
fn an_update_needs_room_beside_the_old_instances() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(json!({ "id": "/web", "cmd": "x", "instances": 4 }));
    simulation.send_offers().run_all_tasks();
    let mut app = json!({ "id": "/web", "cmd": "y", "instances": 4 });
    assert_snapshot!(estimate(&mut simulation, &[app.clone()]), @"/web: 0 of 4 1 agent lacks CPUs: 1 asked, 0 free; the old instances keep their resources, unless upgradeStrategy.minimumHealthCapacity is lower");
    app["upgradeStrategy"] = json!({ "minimumHealthCapacity": 0.75 });
    assert_snapshot!(estimate(&mut simulation, &[app]), @"/web: 4 of 4");
    let smaller = json!({ "id": "/web", "cmd": "x", "instances": 2 });
    let other = json!({ "id": "/api", "cmd": "x", "instances": 2 });
    assert_snapshot!(estimate(&mut simulation, &[other, smaller]), @"/api: 2 of 2");
}

#[test]
fn an_instance_with_volumes_must_fit_on_their_agent() {
    let (mut simulation, mut app) = (Simulation::with_agents(2), super::volumes::database(1, 10));
    simulation.create(app.clone()).settle().agents[1].cpus = 64_000;
    app["cpus"] = json!(5);
    let apps = [app];
    assert!(estimate(&mut simulation, &apps).starts_with("/db: 0 of 1 its volumes are on h1"));
    assert!(estimate(simulation.delete("/db").settle(), &apps).contains("1 agent lacks CPUs"));
}
