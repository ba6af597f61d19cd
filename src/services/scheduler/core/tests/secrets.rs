use super::simulation::{Simulation, id};
use crate::core::{Command, Refusal};
use serde_json::{Value, json};

fn web() -> [Value; 1] {
    let (secrets, env) =
        (json!({ "db": { "source": "password" } }), json!({ "PASSWORD": { "secret": "db" } }));
    [
        json!({ "id": "/web", "cmd": "run", "cpus": 0.1, "instances": 2, "secrets": secrets, "env": env }),
    ]
}

#[test]
fn an_unchanged_definition_replaces_the_instances_with_an_earlier_value() {
    let mut simulation = Simulation::with_agents(2);
    simulation.set_secret("password").deploy(&web()).unwrap();
    let before = simulation.launch().launch().tasks_where(|_| true);
    assert_eq!(simulation.wait(1.0).set_secret("other").deploy(&web()).unwrap().deployment, None);
    assert_eq!(
        simulation.set_secret("password").failover().state().old_secrets_of(&id("/web")),
        ["password"]
    );
    assert_eq!(simulation.wait(1.0).deploy(&web()).unwrap().old_secrets[&id("/web")], ["password"]);
    simulation.launch().launch().expect_deployed().expect_running("/web", 2);
    assert!(before.iter().all(|task| !simulation.tasks.contains_key(task)));
    assert_eq!(simulation.deploy(&web()).unwrap().deployment, None);
}

#[test]
fn a_used_secret_is_removed_only_with_force() {
    let mut simulation = Simulation::with_agents(1);
    simulation.set_secret("password").deploy(&web()).unwrap();
    let mut remove =
        |force| simulation.command(Command::RemoveSecret { name: "password".into(), force });
    assert!(matches!(remove(false), Err(Refusal::Conflict(text)) if text.starts_with("/web ")));
    remove(true).unwrap();
    assert!(matches!(remove(true), Err(Refusal::NotFound(_))));
}

#[test]
fn an_instance_that_a_backup_lacks_is_marked_after_the_restore() {
    let mut simulation = Simulation::with_agents(2);
    simulation.set_secret("password").deploy(&web()).unwrap();
    let backup = simulation.launch().launch().records.clone();
    simulation.wait(1.0).set_secret("password").kill("/web").unwrap();
    simulation.wait(5.0).launch().restore(&backup);
    (0..6).for_each(|_| _ = simulation.list_agents().answer_survey().wait(1.0));
    assert_eq!(simulation.state().old_secrets_of(&id("/web")), ["password"]);
}
