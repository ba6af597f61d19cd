//! Which instances get requests: after failed checks, in updates, and when addresses change.

use super::simulation::{Simulation, id};
use crate::core::{Command, Effect, Input, ProbeResult};
use crate::feed::entry_of;
use mesoform_endpoints::Instance;
use mesoform_mesos::TaskState;
use serde_json::{Value, json};

const ADDRESS: &str = "192.0.2.1";

/// The app `/web`, deployed with these fields.
fn web(mut fields: Value) -> Simulation {
    let mut simulation = Simulation::with_agents(2);
    simulation.agents[0].attributes.insert("containerizers".into(), "docker".into());
    (fields["id"], fields["cmd"]) = (json!("/web"), json!("v1"));
    launch(simulation.create(fields));
    simulation.wait(3.0);
    simulation
}

/// Starts the missing instances, and returns their tasks.
pub fn launch(simulation: &mut Simulation) -> Vec<String> {
    let tasks = simulation.send_offers().tasks_where(|it| it.state == TaskState::Staging);
    move_agents(simulation, ADDRESS);
    simulation.start_all_tasks();
    tasks
}

fn move_agents(simulation: &mut Simulation, address: &str) {
    let mut agents = simulation.make_offers();
    agents.iter_mut().for_each(|agent| agent.address = Some(address.to_owned()));
    simulation.input(Input::Agents(agents));
}

/// All existing instances begin to listen on their first port.
fn listen(simulation: &mut Simulation) {
    let instances = simulation.state().all_instances();
    simulation.listening.extend(instances.iter().map(|it| (ADDRESS.to_owned(), it.ports[0])));
}

fn servable(simulation: &Simulation) -> Vec<Instance> {
    let entry = entry_of(&simulation.core.view(simulation.now()), "/web");
    entry.instances.values().filter(|it| it.is_servable()).map(|it| (**it).clone()).collect()
}

fn serving(simulation: &Simulation) -> Vec<String> {
    servable(simulation).iter().map(|it| it.task_id.to_string()).collect()
}

#[test]
fn a_failed_instance_is_checked_again_soon() {
    let mut simulation = web(json!({ "instances": 2, "healthChecks": [{}] }));
    let tasks = serving(&simulation);
    simulation.unhealthy.insert(tasks[0].clone());
    assert_eq!(serving(simulation.wait(60.0)), tasks[1..]);
    simulation.unhealthy.clear();
    assert_eq!(serving(simulation.wait(1.0)), tasks);
}

#[test]
fn the_last_instance_serves_until_three_regular_checks_have_failed() {
    let mut simulation = web(json!({ "healthChecks": [{}] }));
    assert_eq!(serving(simulation.fail_health_checks("/web").wait(177.0)).len(), 1);
    assert_eq!(simulation.wait(3.0).task_count("/web"), 0);
}

#[test]
fn the_last_instance_serves_after_a_failure_in_its_executor_only_if_it_was_healthy() {
    let mut simulation = web(json!({ "healthChecks": [{ "protocol": "MESOS_HTTP" }] }));
    let task = simulation.tasks_where(|_| true).remove(0);
    assert!(serving(simulation.report_health(&task, false)).is_empty());
    simulation.report_health(&task, true).report_health(&task, false);
    assert_eq!(serving(&simulation), [task]);
}

#[test]
fn a_scheduler_that_is_cut_off_counts_no_failures() {
    let mut simulation = web(json!({ "healthChecks": [{}] }));
    simulation.disconnect().fail_health_checks("/web").wait(600.0).connect().wait(60.0);
    assert_eq!(serving(&simulation).len(), 1);
}

#[test]
fn time_outs_kill_only_after_the_master_could_have_reported_a_silent_agent() {
    let mut simulation =
        web(json!({ "healthChecks": [{ "intervalSeconds": 2, "timeoutSeconds": 1 }] }));
    let instance = simulation.state().all_instances()[0].id.clone();
    for failures in 1..=5 {
        let now = simulation.advance(2.0);
        simulation.core.handle(Input::Wake, now);
        simulation.advance(1.0);
        let (instance, result) = (instance.clone(), Some(Err("timed out".into())));
        simulation.input(Input::Probed(ProbeResult { instance, index: 0, result }));
        simulation.expect_running("/web", usize::from(failures < 5));
    }
}

#[test]
fn a_version_that_ends_during_its_start_replaces_nothing() {
    for (labels, seconds) in [(json!({}), 4.0), (json!({ "MESOFORM_MIN_RUN_SECONDS": "60" }), 59.0)]
    {
        let mut simulation = web(json!({ "labels": labels }));
        let old = serving(simulation.expect_deployed());
        simulation.put("/web", json!({ "cmd": "v2" })).unwrap();
        let new = launch(&mut simulation);
        assert_eq!(serving(simulation.failover().wait(seconds)), old);
        simulation.set_task_state(&new[0], TaskState::Failed).wait(10.0);
        // No instance listens, so the time alone decides.
        let new = launch(&mut simulation);
        assert_eq!(serving(simulation.wait(seconds + 1.0).expect_deployed()), new);
    }
}

#[test]
fn updates_and_drains_wait_for_the_ports_of_the_predecessor() {
    for is_drain in [false, true] {
        let mut simulation = web(json!({}));
        listen(&mut simulation);
        let old = serving(&simulation);
        let command = match is_drain {
            true => Command::Drain { host: simulation.hosts("/web").remove(0) },
            false => Command::Restart { app: id("/web"), force: false },
        };
        simulation.command(command).unwrap();
        let new = launch(&mut simulation);
        assert_eq!(serving(simulation.wait(60.0).failover().wait(60.0)), old);
        listen(&mut simulation);
        assert_eq!(serving(simulation.wait(1.0).expect_deployed()), new);
    }
}

#[test]
fn a_release_with_a_check_inside_the_task_must_listen_like_its_predecessor() {
    let checks = json!([{ "protocol": "MESOS_HTTP", "gracePeriodSeconds": 600 }]);
    for listens in [true, false] {
        let mut simulation = web(json!({ "healthChecks": checks }));
        let old = simulation.tasks_where(|_| true);
        listen(simulation.report_health(&old[0], true));
        simulation.command(Command::SetSafeguards(true)).unwrap();
        let app = json!({ "id": "/web", "cmd": "v2", "healthChecks": checks });
        simulation.release(&simulation.release_of(&[app], &[]), false, &[]).unwrap();
        let new = launch(&mut simulation);
        simulation.wait(400.0).expect_deploying().report_health(&new[0], true);
        assert_eq!(serving(simulation.wait(50.0).expect_deploying()), old);
        if listens {
            listen(&mut simulation);
        }
        assert_eq!(
            serving(simulation.wait(30.0).expect_deployed()),
            if listens { new } else { old }
        );
    }
}

#[test]
fn scaling_and_an_update_with_the_time_0_do_not_wait() {
    let mut simulation = web(json!({}));
    listen(&mut simulation);
    launch(simulation.scale("/web", 2));
    let labels = |time: &str| json!({ "labels": { "MESOFORM_MIN_RUN_SECONDS": time } });
    simulation.expect_deployed().put("/web", labels("1m")).unwrap_err();
    simulation.put("/web", labels("0")).unwrap();
    assert_eq!(launch(&mut simulation), serving(simulation.expect_deployed()));
}

#[test]
fn a_replacement_without_overlap_serves_during_its_start_check() {
    let mut simulation = web(json!({ "labels": { "MESOFORM_STABLE_INDEX": "true" } }));
    simulation.put("/web", json!({ "cmd": "v2" })).unwrap();
    assert_eq!(launch(&mut simulation), serving(simulation.expect_deploying()));
    simulation.wait(5.0).expect_deployed();
}

#[test]
fn a_first_container_is_confirmed_when_it_listens_or_after_ten_seconds() {
    let is_confirmed =
        |it: &Simulation| it.core.view(it.now()).readiness.values().all(|result| result.ready);
    let app = json!({ "container": { "docker": { "image": "nginx" } } });
    let (mut server, mut worker) = (web(app.clone()), web(app));
    listen(&mut server);
    assert!(is_confirmed(server.wait(1.0)));
    assert!(!is_confirmed(worker.expect_deployed().wait(6.0)));
    assert!(is_confirmed(worker.wait(2.0)));
}

#[test]
fn old_instances_are_routed_by_their_own_ports() {
    let named = |names: &[&str]| json!({ "portDefinitions": Vec::from_iter(names.iter().map(|it| json!({ "name": it }))) });
    let unnamed = |count: usize, label: &str, value: &str| json!({ "portDefinitions": vec![json!({}); count], "labels": { label: value } });
    let public = |count, index| unnamed(count, &format!("HAPROXY_{index}_VHOST"), "a.example");
    for (old, new, expected) in [
        (named(&["http"]), named(&["metrics", "http"]), vec![None, Some(0)]),
        (named(&["http", "admin"]), named(&["admin", "http"]), vec![Some(1), Some(0)]),
        (named(&["http"]), named(&["web"]), vec![Some(0)]),
        (public(1, 0), public(2, 1), vec![None, Some(0)]),
        (named(&["http", "admin"]), public(2, 1), vec![Some(0), None]),
        (unnamed(2, "HAPROXY_0_ENABLED", "false"), public(1, 0), vec![None]),
        (
            public(3, 2),
            json!({ "labels": { "HAPROXY_GROUP": "a" } }),
            vec![Some(0), Some(1), Some(2)],
        ),
        (unnamed(2, "team", "a"), public(2, 1), vec![Some(0), Some(1)]),
    ] {
        let mut simulation = web(old);
        let before = servable(&simulation).remove(0);
        simulation.put("/web", new.clone()).unwrap();
        let ports = servable(&simulation).remove(0).ports;
        let indexes = ports.iter().map(|port| before.ports.iter().position(|old| old == port));
        assert_eq!(Vec::from_iter(indexes), expected, "{new}");
    }
}

#[test]
fn table_and_checks_follow_the_address_of_the_agent() {
    let mut simulation = web(json!({ "healthChecks": [{}] }));
    move_agents(&mut simulation, "192.0.2.9");
    assert_eq!(servable(&simulation)[0].address.to_string(), "192.0.2.9");
    let now = simulation.advance(60.0);
    let effects = simulation.core.handle(Input::Wake, now).effects;
    assert!(
        effects.iter().any(|it| matches!(it, Effect::Probe(probe) if probe.host == "192.0.2.9"))
    );
}
