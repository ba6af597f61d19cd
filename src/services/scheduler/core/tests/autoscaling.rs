//! Autoscaling together with deployments, users and failovers.

use super::simulation::{Simulation, id};
use crate::core::{Command, Demand, Input, Refusal};
use serde_json::{Value, json};

/// An app with a pushed metric, a target of 10, and a delay of 10 s.
pub(super) fn web(min: u32, max: u32) -> Value {
    json!({ "id": "/web", "cmd": "run", "cpus": 1, "instances": 1, "labels": {
        "MESOFORM_SCALE_METRIC": "pushed",
        "MESOFORM_SCALE_MIN": min.to_string(),
        "MESOFORM_SCALE_MAX": max.to_string(),
        "MESOFORM_SCALE_TARGET": "10",
        "MESOFORM_SCALE_DOWN_DELAY_SECONDS": "10",
    }})
}

impl Simulation {
    pub(super) fn push(&mut self, value: f64) -> &mut Self {
        self.command(Command::PushDemand { app: id("/web"), value }).unwrap();
        self
    }

    fn pause(&mut self, paused: bool) -> &mut Self {
        self.command(Command::PauseAutoscaling { app: id("/web"), paused }).unwrap();
        self
    }

    /// Answers the open survey, if there is one.
    pub(super) fn answer_survey(&mut self) -> &mut Self {
        if self.core.view(self.now()).survey.is_none() {
            return self;
        }
        let unused = self.make_offers();
        self.input(Input::UnusedResources(Some(unused)))
    }

    /// The master and the agents do their work four times a second.
    pub(super) fn run_for(&mut self, seconds: u32) -> &mut Self {
        for _ in 0..4 * seconds {
            self.answer_survey().send_offers().run_all_tasks().wait(0.25);
        }
        self
    }

    pub(super) fn decisions(&self, app: &str) -> String {
        let state = self.state();
        let decisions = state.scaling[app].decisions.iter().rev();
        decisions.map(|it| format!("{} -> {}: {}\n", it.from, it.to, it.reason)).collect()
    }
}

#[test]
fn instances_follow_the_demand_without_versions_or_deployments() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create(web(1, 8)).run_for(1).expect_deployed();
    simulation.push(45.0).expect_deployed().send_offers().run_all_tasks().expect_running("/web", 5);
    simulation.push(1000.0).run_for(1).expect_running("/web", 8);
    simulation.push(12.5).run_for(9).expect_running("/web", 8).run_for(6).expect_running("/web", 2);
    assert_eq!(simulation.state().versions["/web"].len(), 1);
    insta::assert_snapshot!(simulation.decisions("/web"), @r"
    1 -> 5: the demand rose to 45 (target: 10 per instance)
    5 -> 8: the demand rose to 1000 (target: 10 per instance); the maximum is 8
    8 -> 4: the demand fell to 12.5 (target: 10 per instance), and needed at most 2 for 10 s
    4 -> 2: the demand fell to 12.5 (target: 10 per instance), and needed at most 2 for 10 s
    ");
    simulation.delete("/web");
    assert!(!simulation.records.keys().any(|key| key.contains("web")), "{:?}", simulation.records);
}

#[test]
fn a_new_leader_keeps_the_count_until_it_has_measured_for_the_delay() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create(web(1, 8)).push(60.0).run_for(1).push(0.0).run_for(8);
    simulation.failover().run_for(60).expect_running("/web", 6).expect_launches(6);
    simulation.push(0.0).run_for(9).expect_running("/web", 6).run_for(2).expect_running("/web", 3);
}

#[test]
fn a_pause_survives_failovers_and_deployments() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create(web(1, 8)).push(30.0).run_for(1).pause(true).failover().push(80.0);
    let mut changed = web(1, 8);
    changed["cmd"] = json!("new");
    simulation.put("/web", changed).unwrap();
    simulation.run_for(30).expect_deployed().expect_running("/web", 3);
    simulation.pause(false).run_for(1).expect_running("/web", 8);
}

#[test]
fn scaling_by_hand_takes_effect_and_pauses() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create(web(2, 8)).push(50.0).run_for(1).scale("/web", 0).run_for(30);
    simulation.expect_deployed().expect_running("/web", 0);
    simulation.pause(false).run_for(2).expect_running("/web", 5);
    assert!(simulation.decisions("/web").contains("5 -> 0: the number was set by hand"));
}

#[test]
fn definitions_keep_the_count_and_new_limits_replace_no_instance() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create(web(1, 8)).push(60.0).run_for(1);
    simulation.put("/web", web(1, 8)).unwrap();
    assert_eq!(simulation.state().versions["/web"].len(), 1);
    simulation.put("/web", web(1, 4)).unwrap();
    simulation.run_for(1).expect_deployed().expect_running("/web", 4).expect_launches(6);
    assert!(!simulation.state().is_scaling_paused(&id("/web")));
}

#[test]
fn scaling_continues_during_an_update_and_its_rollback() {
    let mut simulation = Simulation::with_agents(4);
    simulation.create(web(1, 8)).push(20.0).run_for(1);
    simulation.put("/web", json!({ "cmd": "new" })).unwrap();
    let deployment = simulation.last_deployment_id.clone();
    simulation.send_offers().push(50.0).send_offers().expect_deploying();
    assert_eq!(simulation.task_count("/web"), 7);
    simulation.command(Command::Cancel { deployment, force: false }).unwrap();
    simulation.run_for(1).expect_deployed().expect_running("/web", 5);
    assert!(!simulation.state().is_scaling_paused(&id("/web")));
}

#[test]
fn an_app_that_has_outgrown_the_cluster_can_be_updated() {
    let mut simulation = Simulation::with_agents(2);
    simulation
        .create(web(2, 20))
        .push(200.0)
        .run_for(1)
        .expect_deployed()
        .expect_running("/web", 8);
    // A version that fits nowhere costs no instance.
    simulation.put("/web", json!({ "cpus": 5 })).unwrap();
    simulation.run_for(10).expect_deploying().expect_launches(8).expect_running("/web", 8);
    // One that never starts costs only the first step.
    simulation.force_put("/web", json!({ "cpus": 1, "cmd": "new" })).unwrap();
    for _ in 0..10 {
        simulation.answer_survey().send_offers().wait(1.0);
    }
    simulation.expect_running("/web", 6);
    simulation.run_for(5).expect_deployed().expect_running("/web", 8).expect_launches(16);
}

#[test]
fn a_version_that_never_starts_does_not_succeed_by_falling_to_zero() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create(web(0, 4)).push(0.0).send_offers().wait(100.0).expect_deploying();
    simulation.run_for(15).expect_deployed().expect_running("/web", 0);
}

#[test]
fn a_request_starts_the_first_instance_and_its_health_check_at_once() {
    let (mut simulation, mut app) = (Simulation::with_agents(1), web(0, 4));
    app["instances"] = json!(0);
    app["healthChecks"] = json!([{ "protocol": "HTTP" }]);
    simulation.create(app).answer_survey().expect_deployed().all_unhealthy = true;
    simulation.input(Input::Demand(vec![(id("/web"), Demand::Requested)]));
    simulation.send_offers().run_all_tasks().wait(3.01).all_unhealthy = false;
    let now = simulation.wait(0.06).now();
    let view = simulation.core.view(now);
    assert_eq!(view.health["/web"].values().next().unwrap()[0].alive, Some(true));
}

#[test]
fn mistakes_in_labels_are_refused_with_their_cure() {
    let mut simulation = Simulation::with_agents(1);
    let mut text = String::new();
    for labels in [
        "SCALE_METRIC=memory SCALE_MAX=3",
        "SCALE_METRIC=cpu SCALE_MIN=0",
        "SCALE_METRIC=requests SCALE_MIN=5 SCALE_MAX=2 SCALE_TARGET=NaN SCALE_PATH=/",
        "SCALE_METRIC=polled SCALE_MIN=0 SCALE_MAX=2 SCALE_TARGET=1 SCALE_PATH=x SCALE_PORT_INDEX=1",
        "SCALE_METRIC=free SCALE_TARGET=1 SCALE_MAXX=3",
        "SCALE_METRIC=free EVERY_AGENT=true",
        "SCALE_MIN=1 PRIORITY=high PREEMPTIBLE=maybe",
    ] {
        let pairs = labels.split(' ').filter_map(|label| label.split_once('='));
        let map: Value = pairs.map(|(name, value)| (format!("MESOFORM_{name}"), value)).collect();
        let result = simulation.put("/web", json!({ "cmd": "run", "labels": map }));
        let Err(Refusal::Invalid(problems)) = result else { panic!("{labels}: {result:?}") };
        text += &format!("{labels}\n");
        for detail in problems.to_json()["details"].as_array().unwrap() {
            text += &format!("  {} {}\n", detail["path"], detail["errors"]);
        }
    }
    insta::assert_snapshot!(text);
}
