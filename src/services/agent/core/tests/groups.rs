use super::*;
use mesoform_mesos::ExecutorInfo;
use serde_json::json;

const OWNER: &str = "e/owner";

fn key_of(task: &str) -> TaskKey {
    TaskKey { task: task.into(), ..key() }
}

fn member(id: &str, command: &str) -> TaskInfo {
    TaskInfo::command(id, AgentId::new("a"), CommandInfo::shell(command), vec![])
}

impl Agent {
    /// An agent with a group whose owner is being launched.
    fn with_group(mut tasks: Vec<TaskInfo>) -> (Self, Vec<Effect>) {
        let executor: ExecutorInfo =
            serde_json::from_value(json!({ "type": "DEFAULT", "executor_id": { "value": "e" } }))
                .unwrap();
        tasks.iter_mut().for_each(|task| task.executor = Some(executor.clone()));
        let framework = Box::new(framework());
        let mut agent = Self::registered();
        let effects = agent.receive(MasterMessageKind::Launch { framework, tasks });
        (agent, effects)
    }

    fn with_waiting_group() -> Self {
        let (agent, effects) = Self::with_group(vec![member("t", "run"), member("u", "run")]);
        assert_eq!((actions(&effects), states(&effects)), (format!("launch {OWNER}"), vec![]));
        agent
    }

    fn with_running_group() -> Self {
        let mut agent = Self::with_waiting_group();
        assert_eq!(agent.event_of(OWNER, running(1)), "launch t, launch u");
        agent.event_of("t", running(2));
        agent.event_of("u", running(3));
        agent
    }

    fn event_of(&mut self, task: &str, executor_event: ExecutorEvent) -> String {
        actions(&self.core.handle(Input::Executor { key: key_of(task), executor_event }, self.now))
    }

    fn end_of(&mut self, task: &str, outcome: Outcome) -> String {
        self.event_of(task, ExecutorEvent::Ended(Exit::now(outcome, None, outcome.describe())))
    }

    /// The states that a master would be told.
    fn reported(&self) -> Vec<TaskState> {
        self.core.task_reports().iter().map(|report| report.state).collect()
    }

    fn last_message(&self, task: &str) -> String {
        let statuses = &self.core.task(&key_of(task)).unwrap().progress.statuses;
        statuses.last().unwrap().message.clone().unwrap()
    }
}

fn actions(effects: &[Effect]) -> String {
    let actions = effects.iter().filter_map(|effect| match effect {
        Effect::Launch { key } => Some(format!("launch {}", key.task)),
        Effect::Reconnect { key, .. } => Some(format!("reconnect {}", key.task)),
        Effect::Kill { key, .. } => Some(format!("kill {}", key.task)),
        _ => None,
    });
    actions.collect::<Vec<_>>().join(", ")
}

#[test]
fn a_task_may_finish_alone_and_the_last_end_waits_for_the_owner() {
    let mut agent = Agent::with_running_group();
    assert_eq!(agent.end_of("t", Outcome::Code(0)), "");
    assert_eq!(agent.end_of("u", Outcome::Code(0)), format!("kill {OWNER}"));
    assert_eq!(agent.reported(), [TaskState::Finished, TaskState::Running]);
    agent.end_of(OWNER, Outcome::Signal(9));
    assert_eq!(agent.reported(), [TaskState::Finished; 2]);
}

#[test]
fn a_failure_or_a_kill_ends_the_other_tasks() {
    let mut agent = Agent::with_running_group();
    assert_eq!(agent.end_of("t", Outcome::Code(3)), "kill u");
    agent.end_of("u", Outcome::Signal(15));
    agent.end_of(OWNER, Outcome::Signal(9));
    assert_eq!(agent.reported(), [TaskState::Failed, TaskState::Killed]);
    assert_eq!(agent.last_message("u"), "stopped since t has ended: exited with status 3");
    assert_eq!(actions(&Agent::with_running_group().kill()), "kill t, kill u");
}

#[test]
fn tasks_that_wait_for_the_owner_end_without_a_launch() {
    let mut agent = Agent::with_waiting_group();
    assert_eq!(agent.end_of(OWNER, Outcome::NotStarted), "");
    assert_eq!(agent.reported(), [TaskState::Failed; 2]);

    let mut agent = Agent::with_waiting_group();
    assert_eq!(actions(&agent.kill()), format!("kill t, kill {OWNER}"));
    assert_eq!(agent.event_of(OWNER, running(1)), "");
    agent.end_of(OWNER, Outcome::Signal(9));
    assert_eq!(agent.reported(), [TaskState::Killed; 2]);
}

#[test]
fn one_invalid_task_refuses_the_whole_group() {
    let (agent, effects) = Agent::with_group(vec![member("t", "run"), member("u", "")]);
    assert_eq!((actions(&effects), states(&effects)), (String::new(), vec![TaskState::Error; 2]));
    assert_eq!(agent.last_message("t"), "u: the command is empty");
}

#[test]
fn groups_continue_after_a_restart_and_are_lost_after_a_reboot() {
    let mut agent = Agent::with_tasks(Agent::with_waiting_group().stored_tasks(), "boot");
    let recovery = agent.core.handle(Input::Recovered, agent.now);
    assert_eq!(actions(&recovery), format!("reconnect {OWNER}"));
    assert_eq!(agent.event_of(OWNER, running(1)), "launch t, launch u");

    let mut agent = Agent::with_tasks(Agent::with_running_group().stored_tasks(), "next boot");
    agent.core.handle(Input::Recovered, agent.now);
    for task in [OWNER, "t", "u"] {
        assert_eq!(agent.end_of(task, Outcome::Lost), "");
    }
    assert_eq!(agent.reported(), [TaskState::Lost; 2]);
}
