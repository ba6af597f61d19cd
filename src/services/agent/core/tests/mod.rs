mod custom_executors;
mod ending;
mod groups;
mod keeping;
mod launching;
mod masters;
mod recovering;
mod stalling;
mod updates;

use super::*;
use crate::executor::{Exit, Outcome};
use mesoform_mesos::agent_protocol::{MasterMessage, MasterMessageKind, QuorumId};
use mesoform_mesos::{CommandInfo, FrameworkId, FrameworkInfo, TaskId, TaskInfo, TaskStatus};

/// An agent's state machine, with a simulated clock.
struct Agent {
    core: Core,
    now: Now,
}

/// The id of the quorum (the key-value store) in which the masters elect their leader.
const QUORUM: QuorumId = QuorumId(7);
/// The election revision of the leading master.
const REVISION: i64 = 5;
const SECOND: Duration = Duration::from_secs(1);

fn running(pid: i32) -> ExecutorEvent {
    ExecutorEvent::Running(Running { pid, ..Default::default() })
}

impl Agent {
    fn new() -> Self {
        Self::with_tasks(vec![], "boot")
    }

    /// An agent that starts with stored tasks, on a host whose boot id is `boot`.
    fn with_tasks(stored: Vec<(Launch, Progress)>, boot: &str) -> Self {
        let host = Host { address: "10.0.0.1".into(), boot_id: boot.into() };
        let leader = FencingToken::new(QUORUM, REVISION);
        let core = Core::new(host, Some(AgentId::new("a")), Some(leader), stored, Binary::new_uuid);
        Self { core, now: Now { monotonic: SECOND, unix_seconds: 1e9 } }
    }

    fn registered() -> Self {
        let mut agent = Self::new();
        agent.register();
        agent
    }

    fn register(&mut self) -> Vec<Effect> {
        self.receive(MasterMessageKind::Registered { agent_id: AgentId::new("a") })
    }

    fn receive(&mut self, kind: MasterMessageKind) -> Vec<Effect> {
        self.receive_from(FencingToken::new(QUORUM, REVISION), kind)
    }

    fn receive_from(&mut self, leader: FencingToken, kind: MasterMessageKind) -> Vec<Effect> {
        self.core.handle(Input::Message(MasterMessage::new(leader, kind)), self.now)
    }

    fn launch(&mut self) -> Vec<Effect> {
        self.launch_task(task())
    }

    fn launch_task(&mut self, task: TaskInfo) -> Vec<Effect> {
        self.receive(MasterMessageKind::Launch {
            framework: Box::new(framework()),
            tasks: vec![task],
        })
    }

    fn executor_event(&mut self, executor_event: ExecutorEvent) -> Vec<Effect> {
        self.core.handle(Input::Executor { key: key(), executor_event }, self.now)
    }

    fn ended(&mut self, outcome: Outcome) -> Vec<Effect> {
        self.executor_event(ExecutorEvent::Ended(Exit::now(outcome, None, outcome.describe())))
    }

    fn kill(&mut self) -> Vec<Effect> {
        self.kill_with_grace(None)
    }

    fn kill_with_grace(&mut self, grace_ms: Option<u64>) -> Vec<Effect> {
        self.receive(MasterMessageKind::Kill {
            framework_id: FrameworkId::new("f"),
            task_id: TaskId::new("t"),
            grace_ms,
        })
    }

    fn acknowledge(&mut self, status: &TaskStatus) -> Vec<Effect> {
        self.receive(MasterMessageKind::Acknowledge {
            framework_id: FrameworkId::new("f"),
            task_id: status.task_id.clone(),
            uuid: status.uuid.clone().unwrap(),
        })
    }

    fn acknowledge_all(&mut self) {
        while let Some(update) = self.stored_tasks()[0].1.pending.first() {
            let status = update.status.clone();
            self.acknowledge(&status);
        }
    }

    fn advance(&mut self, time: Duration) -> Vec<Effect> {
        self.now.monotonic += time;
        self.core.handle(Input::Tick, self.now)
    }

    fn stored_tasks(&self) -> Vec<(Launch, Progress)> {
        self.core.tasks().map(|(_, t)| (t.launch.clone(), t.progress.clone())).collect()
    }
}

fn framework() -> FrameworkInfo {
    let mut framework = FrameworkInfo::new("marathon", "");
    framework.id = Some(FrameworkId::new("f"));
    framework
}

fn task() -> TaskInfo {
    TaskInfo::command("t", AgentId::new("a"), CommandInfo::shell("sleep 1"), vec![])
}

fn key() -> TaskKey {
    TaskKey { framework: "f".into(), task: "t".into(), run: 0 }
}

/// The statuses that `effects` send to the master.
fn sent(effects: &[Effect]) -> Vec<TaskStatus> {
    let reports = effects.iter().filter_map(|effect| match effect {
        Effect::Report(report) => Some(report.updates.clone()),
        _ => None,
    });
    reports.flatten().map(|update| update.status).collect()
}

fn states(effects: &[Effect]) -> Vec<TaskState> {
    sent(effects).iter().map(|status| status.state).collect()
}
