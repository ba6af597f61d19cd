//! Releases that fit on no agent, of apps whose deployments may end without an instance.

use super::rollbacks::deploy;
use super::simulation::Simulation;
use crate::core::FitEstimate;
use serde_json::{Value, json};

const EVERY_AGENT: &[(&str, &str)] = &[("EVERY_AGENT", "true")];
const PREEMPTIBLE: &[(&str, &str)] = &[("PREEMPTIBLE", "true")];
const FILLING: &[(&str, &str)] = &[("SCALE_METRIC", "free")];
const IDLE: &[(&str, &str)] =
    &[("SCALE_METRIC", "pushed"), ("SCALE_TARGET", "1"), ("SCALE_MIN", "0"), ("SCALE_MAX", "2")];

fn app(labels: &[(&str, &str)], cpus: u32, hosts: &str) -> Value {
    let mut app = json!({
        "id": "/app", "cmd": "run", "cpus": cpus, "instances": u32::from(labels != IDLE),
        "constraints": [["hostname", "LIKE", hosts]],
        "upgradeStrategy": { "minimumHealthCapacity": 0, "maximumOverCapacity": 0 },
        "labels": { "MESOFORM_DEADLINE_SECONDS": "100" },
    });
    labels
        .iter()
        .for_each(|(name, value)| app["labels"][format!("MESOFORM_{name}")] = json!(value));
    app
}

fn problems(simulation: &Simulation) -> String {
    let view = simulation.core.view(simulation.now());
    view.app_problems(simulation.now().wall).map(|it| it.cause).collect()
}

/// Why the app does not fit according to a dry run, and the warnings.
fn check(simulation: &mut Simulation, app: &Value) -> (String, String) {
    let changes = deploy(simulation, std::slice::from_ref(app), true).apps;
    let (state, agents) = (simulation.state(), simulation.make_offers());
    let warnings = FitEstimate::warnings(&state, &changes, &agents).concat();
    (
        FitEstimate::of(&state, &changes, agents)
            .into_values()
            .filter_map(|it| it.reason)
            .collect(),
        warnings,
    )
}

#[test]
fn such_an_update_is_explained_and_rolled_back() {
    for labels in [EVERY_AGENT, PREEMPTIBLE, FILLING, IDLE] {
        for (bad, cause) in
            [(app(labels, 1, "h*"), "hostname:LIKE:h*"), (app(labels, 5, "h.*"), "CPUs: 5 asked")]
        {
            let mut simulation = Simulation::with_agents(2);
            simulation.create(app(labels, 1, "h.*")).list_agents().run_for(1).expect_deployed();
            let (good, count) =
                (simulation.state().apps["/app"].clone(), simulation.running("/app"));
            assert!(check(&mut simulation, &bad).0.contains(cause), "{bad}");
            simulation.put("/app", bad.clone()).unwrap();
            simulation.run_for(1).failover().list_agents().run_for(32).expect_deploying();
            assert!(problems(&simulation).contains(cause), "{bad}: {}", problems(&simulation));
            simulation.wait(70.0).run_for(10).expect_deployed().expect_running("/app", count);
            let state = simulation.state();
            assert!(state.apps["/app"].same_configuration(&good), "{bad}");
            assert!(state.rollbacks.values().any(|it| it.reason.contains(cause)), "{bad}");
        }
    }
}

#[test]
fn a_new_preemptible_app_is_deployed_in_a_full_cluster_only_if_an_agent_is_large_enough() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/all", 4).run_for(1);
    assert_eq!(check(&mut simulation, &app(PREEMPTIBLE, 4, "h1")).0, "");
    simulation.create(app(PREEMPTIBLE, 5, "h1")).run_for(32).expect_deploying();
    assert_eq!(problems(&simulation), "it fits on no agent: 1 agent lacks CPUs: 5 asked, 4 free");
    simulation.agents[0].cpus = 5000;
    assert_eq!(problems(simulation.run_for(3).expect_deployed().expect_running("/app", 0)), "");
}

#[test]
fn a_new_app_for_every_agent_may_match_none() {
    let (mut simulation, app) = (Simulation::with_agents(1), app(EVERY_AGENT, 1, "gpu.*"));
    let warning =
        "/app: it matches no agent: 1 agent does not meet the constraint hostname:LIKE:gpu.*";
    assert_eq!(check(&mut simulation, &app), (String::new(), warning.to_owned()));
    simulation.create(app).list_agents().expect_deployed().wait(200.0);
    let waiting = simulation.core.view(simulation.now()).waiting(simulation.now().wall).count();
    assert_eq!((waiting, problems(&simulation).as_str()), (1, ""));
}
