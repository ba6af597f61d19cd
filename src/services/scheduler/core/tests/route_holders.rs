//! The holder of a host name keeps it.

use super::simulation::Simulation;
use crate::core::{Command, Refusal};
use crate::feed::{Addresses, Entries};
use crate::records::LOST_ROUTES;
use mesoform_api::risks::RiskKind;
use mesoform_endpoints::routes::assign;
use serde_json::{Value, json};

fn app(id: &str, mut labels: Value) -> Value {
    labels["HAPROXY_0_VHOST"] = json!("www.test");
    json!({ "id": id, "cmd": "run", "cpus": 0.1, "labels": labels })
}

fn holders(simulation: &Simulation) -> Vec<String> {
    let table =
        Entries::default().of(&simulation.core.view(simulation.now()), &mut Addresses::default());
    let apps = Vec::from_iter(table.values().map(|it| &*it.app));
    let routed =
        apps.iter().zip(assign(&apps, &Default::default())).filter(|(_, it)| !it.ports.is_empty());
    routed.map(|(app, _)| app.id.to_string()).collect()
}

#[test]
fn a_copy_gets_the_name_only_when_its_holder_is_removed() {
    let mut simulation = Simulation::with_agents(1);
    super::serving::launch(simulation.create(app("/shop", json!({}))));
    assert_eq!(holders(simulation.failover().create(app("/copy", json!({})))), ["/shop"]);
    assert_eq!(holders(simulation.failover()), ["/shop"]);
    assert_eq!(
        holders(simulation.delete("/shop")),
        ["/copy"],
        "also while the old instance drains"
    );
    simulation.expect_stored_state();
}

#[test]
fn an_undone_release_leaves_the_name_with_its_holder() {
    for is_undone in [true, false] {
        let mut simulation = Simulation::with_agents(1);
        simulation.command(Command::SetSafeguards(true)).unwrap();
        super::serving::launch(simulation.create(app("/shop", json!({}))));
        super::serving::launch(simulation.create(app("/copy", json!({}))));
        let mut moved = app("/shop", json!({}));
        moved["labels"]["HAPROXY_0_VHOST"] = json!("new.test");
        let stuck = json!({ "id": "/worker", "cmd": "run", "constraints": [["rack", "IS", "x"]] });
        let apps = if is_undone { vec![moved, stuck] } else { vec![moved] };
        let release = simulation.release_of(&apps, &[]);
        simulation.release(&release, false, RiskKind::ALL).unwrap();
        super::serving::launch(&mut simulation);
        assert_eq!(holders(simulation.wait(10.0).failover()), ["/copy", "/shop"]);
        super::serving::launch(simulation.wait(40.0));
        simulation.wait(10.0);
        assert!(simulation.state().deployments().is_empty());
        assert_eq!(holders(&simulation).contains(&"/copy".to_owned()), !is_undone);
        assert_eq!(simulation.state().lost_routes.is_empty(), !is_undone);
    }
}

#[test]
fn an_upgrade_moves_no_name() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(app("/c", json!({}))).create(app("/b", json!({})));
    simulation.records.retain(|key, _| !key.starts_with(LOST_ROUTES));
    assert_eq!(holders(simulation.failover().create(app("/a", json!({})))), ["/b"]);
}

#[test]
fn a_deployment_group_holds_a_name_together() {
    let (mut simulation, group) =
        (Simulation::with_agents(1), || json!({ "HAPROXY_DEPLOYMENT_GROUP": "shop" }));
    simulation
        .create(app("/blue", group()))
        .create(app("/a", json!({})))
        .create(app("/green", group()));
    assert_eq!(holders(&simulation), ["/blue", "/green"]);
    assert_eq!(holders(simulation.delete("/blue")), ["/green"]);
}

#[test]
fn a_larger_weight_is_a_risk_and_makes_a_new_holder() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(app("/a", json!({})));
    let release =
        simulation.release_of(&[app("/b", json!({ "HAPROXY_0_BACKEND_WEIGHT": "2" }))], &[]);
    assert!(matches!(simulation.release(&release, false, &[]), Err(Refusal::Risky(_))));
    simulation.release(&release, false, &[RiskKind::TakeName]).unwrap();
    simulation.force_put("/b", app("/b", json!({}))).unwrap();
    assert_eq!(holders(&simulation), ["/b"]);
}
