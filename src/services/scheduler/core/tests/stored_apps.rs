//! Apps that an earlier version has stored, and that the validation refuses.

use super::simulation::{Simulation, id};
use crate::core::Command;
use crate::model::{GroupChange, GroupId};
use serde_json::json;

#[test]
fn a_change_may_keep_a_violation_but_not_add_one() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create(
        json!({ "id": "/old", "cmd": "run", "instances": 3, "labels": { "LABEL": "true" } }),
    );
    for record in simulation.run_for(1).records.values_mut() {
        *record = record.replace("LABEL", "MARATHON_SINGLE_INSTANCE_APP");
    }
    let invalid = |it: &Simulation| it.core.view(it.now()).violations().count();
    assert_eq!(invalid(simulation.failover()), 1);

    simulation.command(Command::Restart { app: id("/old"), force: false }).unwrap();
    simulation.run_for(10).put("/old", json!({ "env": { "A": "b" } })).unwrap();
    simulation.run_for(10).expect_deployed().expect_running("/old", 3);
    let stored = simulation.state().apps;
    let group = json!({ "apps": [stored["/old"].to_json()] });
    let change = GroupChange::read_with(&group, &GroupId::root(), &stored).unwrap();
    assert!(change.warnings()[0].starts_with("/apps(0)/instances: got 3"), "{change:?}");
    assert!(GroupChange::read(&group, &GroupId::root()).is_err());

    assert!(simulation.put("/old", json!({ "instances": 4 })).is_err());
    assert!(simulation.put("/old", json!({ "cpus": 0 })).is_err());
    assert_eq!(invalid(simulation.scale("/old", 2)), 1);
    assert_eq!(invalid(simulation.scale("/old", 1)), 0);
}
