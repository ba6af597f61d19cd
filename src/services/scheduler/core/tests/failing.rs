use super::simulation::Simulation;
use crate::core::Input;
use mesoform_mesos::TaskState;

#[test]
fn tasks_of_a_lost_agent_start_elsewhere_and_are_killed_when_they_come_back() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 2).send_offers().run_all_tasks().expect_running("/web", 2);
    simulation
        .agent_lost(0)
        .expect_running("/web", 1)
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 2);
    assert_eq!(simulation.hosts("/web"), ["h2", "h2"]);
    assert_eq!(simulation.task_count("/web"), 3, "one of the instances is unreachable");
    simulation.agent_back(0).expect_running("/web", 2);
    assert_eq!(simulation.task_count("/web"), 2, "the instance that reconnected was killed");
}

/// A master that was elected after the agent was lost does not know the agent's tasks.
#[test]
fn tasks_of_a_removed_agent_are_reconciled_at_once() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    simulation.agents[0].reachable = false;
    simulation.input(Input::AgentLost("A0".to_owned())).expect_running("/web", 1);
    simulation.send_offers().run_all_tasks().expect_running("/web", 2);
    assert_eq!(simulation.hosts("/web"), ["h2", "h2"]);
    let calls_before = simulation.calls.len();
    simulation.input(Input::AgentLost("unknown".to_owned()));
    assert_eq!(simulation.calls.len(), calls_before);
}

#[test]
fn a_kill_is_sent_until_the_task_is_gone() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    simulation.agents[0].reachable = false;
    simulation.delete("/web");
    let kills =
        |simulation: &Simulation| simulation.calls.iter().filter(|call| **call == "KILL").count();
    assert_eq!(kills(&simulation), 1);
    // Kills are repeated every 10 s.
    simulation.wait(9.0);
    assert_eq!(kills(&simulation), 1);
    simulation.wait(2.0);
    // With the second kill, the scheduler asks for the state of the task, and removes the instance as unreachable.
    assert_eq!(kills(&simulation), 2);
    assert!(simulation.state().instances.is_empty());
}

#[test]
fn a_task_that_runs_after_its_kill_is_killed_again() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers();
    simulation.agents[0].reachable = false;
    simulation.delete("/web");
    simulation.agents[0].reachable = true;
    simulation.run_all_tasks();
    assert_eq!(simulation.task_count("/web"), 0);
    simulation.expect_deployed();
}

#[test]
fn a_new_leader_sends_the_pending_kills_of_the_old_leader() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 3).send_offers().run_all_tasks();
    simulation.disconnect().scale("/web", 1);
    assert_eq!(simulation.task_count("/web"), 3);
    simulation.failover();
    assert_eq!(simulation.task_count("/web"), 1);
    simulation.expect_running("/web", 1).expect_deployed();
}

#[test]
fn reconciliation_finds_changes_made_while_disconnected() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 2).send_offers().run_all_tasks().disconnect();
    let killed = simulation.tasks_where(|_| true).remove(0);
    simulation.tasks.remove(&killed);
    simulation
        .connect()
        .expect_running("/web", 1)
        .send_offers()
        .run_all_tasks()
        .expect_running("/web", 2);
}

#[test]
fn a_removed_framework_subscribes_again_and_relaunches_its_apps() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 2).send_offers().run_all_tasks();
    simulation.tasks.clear();
    simulation.input(Input::FrameworkRemoved);
    assert_eq!(simulation.state().framework_id, None);
    simulation.connect().send_offers().run_all_tasks().expect_running("/web", 2);
}

/// After a restore, there are no records of tasks that were launched since the backup.
#[test]
fn a_running_task_without_a_record_is_killed() {
    let mut simulation = Simulation::with_agents(2);
    simulation.create_app("/web", 1).send_offers().run_all_tasks();
    let backup = simulation.records.clone();
    simulation.create_app("/later", 2).send_offers().run_all_tasks();
    assert_eq!(simulation.task_count("/later"), 2);
    simulation.records = backup;
    simulation.failover();
    assert_eq!(simulation.task_count("/later"), 0);
    assert_eq!(simulation.task_count("/web"), 1, "tasks with a record keep running");
    simulation.expect_running("/web", 1).expect_launches(3);
}

#[test]
fn a_task_without_a_record_is_killed_when_its_agent_returns() {
    let mut simulation = Simulation::with_agents(1);
    let backup = simulation.records.clone();
    simulation.create_app("/later", 1).send_offers().run_all_tasks();
    simulation.records = backup;
    simulation.agents[0].reachable = false;
    simulation.failover();
    assert_eq!(simulation.task_count("/later"), 1);
    simulation.agents[0].reachable = true;
    simulation.wait(16.0);
    assert_eq!(simulation.task_count("/later"), 0);
}

/// The range allows more than 12 requests per hour, since the first intervals after an election are
/// shorter.
#[test]
fn all_tasks_are_requested_from_the_master_every_five_minutes() {
    let mut simulation = Simulation::with_agents(1);
    simulation.wait(3600.0);
    assert!(
        (12..=18).contains(&simulation.full_reconciliations),
        "{}",
        simulation.full_reconciliations
    );
}

#[test]
fn an_invalid_offer_does_not_delay_the_app() {
    let mut simulation = Simulation::with_agents(1);
    simulation.create_app("/web", 1).send_offers();
    let task = simulation.tasks_where(|_| true).remove(0);
    simulation.tasks.clear();
    simulation.input(Input::Update(crate::core::StatusUpdate {
        task_id: task,
        agent_id: None,
        state: TaskState::Dropped,
        uuid: None,
        message: String::new(),
        reason: Some("REASON_INVALID_OFFERS".to_owned()),
        healthy: None,
        addresses: Vec::new(),
    }));
    simulation.send_offers().expect_launches(2);
}
