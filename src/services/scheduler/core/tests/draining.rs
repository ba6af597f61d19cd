use super::simulation::Simulation;
use crate::core::Command;
use serde_json::json;

impl Simulation {
    fn drain(&mut self, host: &str) -> &mut Self {
        self.command(Command::Drain { host: host.to_owned() }).unwrap();
        self
    }

    fn undrain(&mut self, host: &str) -> &mut Self {
        self.command(Command::Undrain { host: host.to_owned() }).unwrap();
        self
    }
}

#[test]
fn replacements_run_before_the_old_instances_stop() {
    let mut simulation = Simulation::with_agents(3);
    simulation.create_app("/web", 3).send_offers().run_all_tasks().expect_running("/web", 3);
    assert_eq!(simulation.hosts("/web"), ["h1", "h2", "h3"]);
    simulation.drain("h1").send_offers();
    assert_eq!(simulation.task_count("/web"), 4, "the old instance stays until the new one runs");
    simulation.expect_running("/web", 3).run_all_tasks();
    assert_eq!(simulation.task_count("/web"), 3);
    assert!(!simulation.hosts("/web").contains(&"h1".to_owned()), "{:?}", simulation.hosts("/web"));
    // No new instance is launched on a drained host, even if no other host has enough resources.
    simulation.create_app("/more", 20).send_offers().run_all_tasks();
    assert!(!simulation.hosts("/more").contains(&"h1".to_owned()));
    simulation.undrain("h1").send_offers().run_all_tasks();
    assert!(simulation.hosts("/more").contains(&"h1".to_owned()));
    assert!(
        !simulation.hosts("/web").contains(&"h1".to_owned()),
        "moved instances stay on their new hosts"
    );
}

#[test]
fn a_new_leader_continues_the_draining() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    let host = simulation.hosts("/web").remove(0);
    simulation.drain(&host).failover().send_offers().run_all_tasks();
    assert_eq!(simulation.task_count("/web"), 1);
    assert_ne!(simulation.hosts("/web"), std::slice::from_ref(&host));
    simulation.undrain(&host).failover();
    assert!(simulation.state().drained.is_empty());
}

#[test]
fn an_instance_that_fits_nowhere_else_stays_on_the_drained_host() {
    let mut simulation = Simulation::with_agents(2);
    let only_h1 = json!([["hostname", "CLUSTER", "h1"]]);
    simulation.create(json!({ "id": "/web", "cmd": "run", "cpus": 1, "constraints": only_h1 }));
    simulation
        .send_offers()
        .run_all_tasks()
        .drain("h1")
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 1);
    assert_eq!(simulation.hosts("/web"), ["h1"]);
    simulation.undrain("h1").send_offers().run_all_tasks().expect_running("/web", 1);
}
