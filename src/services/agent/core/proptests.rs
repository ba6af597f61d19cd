//! Random events in any order: the updates of each task arrive completely, in order, and with one
//! final state.

use super::*;
use crate::executor::{Exit, Outcome};
use mesoform_mesos::CommandInfo;
use mesoform_mesos::agent_protocol::{MasterMessage, MasterMessageKind, QuorumId};
use mesoform_mesos::{FrameworkId, FrameworkInfo, TaskId, TaskInfo, TaskStatus};
use proptest::prelude::*;

/// A random event. Most contain the number of a task.
#[derive(Debug, Clone)]
enum Step {
    Launch(u8),
    Kill(u8),
    Running(u8),
    Ended(u8),
    /// The framework acknowledges the last update that it has received.
    Acknowledge(u8),
    /// A master with this election revision registers the agent.
    Register(i64),
    Disconnect,
    /// This number of seconds passes.
    Wait(u16),
    /// The agent is killed and restarted. Only the stored state remains.
    Crash,
}

fn step() -> impl Strategy<Value = Step> {
    let task = 0u8..3;
    prop_oneof![
        task.clone().prop_map(Step::Launch),
        task.clone().prop_map(Step::Kill),
        task.clone().prop_map(Step::Running),
        task.clone().prop_map(Step::Ended),
        task.prop_map(Step::Acknowledge),
        (1i64..6).prop_map(Step::Register),
        Just(Step::Disconnect),
        (0u16..700).prop_map(Step::Wait),
        Just(Step::Crash),
    ]
}

/// A core with a simulated disk and a simulated framework.
struct Simulation {
    core: Core,
    disk: BTreeMap<TaskKey, (Option<Launch>, Option<Progress>)>,
    /// The election revision of the newest leader whose messages the agent has accepted, as stored on the disk; 0 if
    /// there is none.
    newest_leader: i64,
    now: Duration,
    /// The statuses that the framework has received, without repeated ones.
    received: BTreeMap<TaskKey, Vec<TaskStatus>>,
}

/// The id of the quorum (the key-value store) in which the masters elect their leader.
const QUORUM: QuorumId = QuorumId(7);

fn core(stored: Vec<(Launch, Progress)>, newest_leader: i64) -> Core {
    let host = Host { address: "::1".into(), boot_id: "b".into() };
    let token = (newest_leader > 0).then(|| FencingToken::new(QUORUM, newest_leader));
    Core::new(host, Some(AgentId::new("a")), token, stored, Binary::new_uuid)
}

fn key(task: u8) -> TaskKey {
    TaskKey { framework: "f".into(), task: task.to_string(), run: 0 }
}

impl Simulation {
    fn new() -> Self {
        Self {
            core: core(vec![], 0),
            disk: BTreeMap::new(),
            newest_leader: 0,
            now: Duration::ZERO,
            received: BTreeMap::new(),
        }
    }

    /// The latest stored task with the ids in `key`.
    fn latest(&self, key: TaskKey) -> TaskKey {
        let stored = self.disk.keys().filter(|stored| stored.task == key.task);
        stored.max().cloned().unwrap_or(key)
    }

    fn input(&mut self, input: Input) {
        let now = Now { monotonic: self.now, unix_seconds: self.now.as_secs_f64() };
        for effect in self.core.handle(input, now) {
            match effect {
                Effect::StoreNewestLeader(token) => {
                    let is_newer = token.revision > self.newest_leader || self.newest_leader == 0;
                    assert!(is_newer, "an older leader never replaces a newer one");
                    assert_eq!(token.quorum, QUORUM);
                    self.newest_leader = token.revision;
                }
                Effect::StoreLaunch { key, launch } => {
                    let old = self.disk.entry(key).or_default().0.replace(*launch);
                    assert!(old.is_none(), "a task is stored once");
                }
                Effect::StoreProgress { key, progress } => {
                    self.disk.entry(key).or_default().1 = Some(*progress);
                }
                Effect::Launch { key } => {
                    assert!(self.disk[&key].1.is_some(), "stored before the launch")
                }
                Effect::Report(report) => self.receive(report),
                _ => {}
            }
        }
    }

    fn receive(&mut self, report: Report) {
        assert_eq!(Some(report.revision), self.core.registered_leader());
        for update in report.updates {
            let key = self.latest(TaskKey::new(&update.framework_id, &update.status.task_id));
            // Unknown tasks are not stored.
            let Some((_, progress)) = self.disk.get(&key) else { continue };
            let stored = &progress.as_ref().unwrap().pending;
            assert_eq!(stored.first(), Some(&update), "an update is stored before it is sent");
            let received = self.received.entry(key).or_default();
            if received.last().map(|s| &s.uuid) != Some(&update.status.uuid) {
                received.push(update.status);
            }
        }
    }

    fn receive_message(&mut self, revision: i64, kind: MasterMessageKind) {
        self.input(Input::Message(MasterMessage::new(FencingToken::new(QUORUM, revision), kind)));
    }

    fn perform(&mut self, step: Step) {
        let leader = self.newest_leader;
        let (framework_id, id) = (FrameworkId::new("f"), |t: u8| TaskId::new(t.to_string()));
        match step {
            Step::Launch(t) => {
                let mut framework = FrameworkInfo::new("m", "");
                framework.id = Some(framework_id);
                let command = CommandInfo::shell("x");
                let task = TaskInfo::command(t.to_string(), AgentId::new("a"), command, vec![]);
                let framework = Box::new(framework);
                self.receive_message(
                    leader,
                    MasterMessageKind::Launch { framework, tasks: vec![task] },
                );
            }
            Step::Kill(t) => {
                self.receive_message(
                    leader,
                    MasterMessageKind::Kill { framework_id, task_id: id(t), grace_ms: None },
                );
            }
            Step::Running(t) => {
                self.input(Input::Executor {
                    key: self.latest(key(t)),
                    executor_event: ExecutorEvent::Running(Running::default()),
                });
            }
            Step::Ended(t) => {
                let exit = Exit::now(Outcome::Code(0), None, String::new());
                self.input(Input::Executor {
                    key: self.latest(key(t)),
                    executor_event: ExecutorEvent::Ended(exit),
                });
            }
            Step::Acknowledge(t) => {
                let last =
                    self.received.get(&self.latest(key(t))).and_then(|received| received.last());
                let Some(uuid) = last.and_then(|status| status.uuid.clone()) else { return };
                self.receive_message(
                    leader,
                    MasterMessageKind::Acknowledge { framework_id, task_id: id(t), uuid },
                );
            }
            Step::Register(revision) => {
                self.receive_message(
                    revision,
                    MasterMessageKind::Registered { agent_id: AgentId::new("a") },
                );
            }
            Step::Disconnect => self.input(Input::Disconnected),
            Step::Wait(seconds) => {
                self.now += Duration::from_secs(seconds.into());
                self.input(Input::Tick);
            }
            Step::Crash => {
                let stored = self.disk.values().cloned();
                let stored = stored.filter_map(|(launch, progress)| launch.zip(progress)).collect();
                self.core = core(stored, self.newest_leader);
                self.input(Input::Recovered);
            }
        }
    }

    /// Ends all tasks, and acknowledges their updates.
    fn deliver_all(&mut self) {
        let revision = self.newest_leader.max(1);
        self.receive_message(
            revision,
            MasterMessageKind::Registered { agent_id: AgentId::new("a") },
        );
        for task in 0..3 {
            self.perform(Step::Ended(task));
            for _ in 0..5 {
                self.perform(Step::Acknowledge(task));
            }
        }
    }
}

/// Failing cases are stored next to this file. proptest's default path does not work in this
/// workspace.
fn config() -> ProptestConfig {
    let persistence = proptest::test_runner::FileFailurePersistence::WithSource("regressions");
    ProptestConfig { failure_persistence: Some(Box::new(persistence)), ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn updates_arrive_in_order_with_one_final_state(
        steps in prop::collection::vec(step(), 0..60)
    ) {
        let mut simulation = Simulation::new();
        for step in steps {
            simulation.perform(step);
        }
        simulation.deliver_all();
        prop_assert!(simulation.core.task_reports().is_empty(), "all updates are acknowledged");
        for (key, (launch, _)) in &simulation.disk {
            prop_assert!(launch.is_some());
            let received: Vec<TaskState> = simulation.received[key].iter().map(|s| s.state).collect();
            prop_assert_eq!(received.first(), Some(&TaskState::Starting));
            let ends = received.iter().filter(|state| state.is_terminal()).count();
            prop_assert_eq!(ends, 1, "{:?}", received);
            prop_assert!(received.last().is_some_and(|state| state.is_terminal()), "{:?}", received);
            prop_assert!(received.iter().filter(|s| **s == TaskState::Running).count() <= 1);
        }
    }
}
