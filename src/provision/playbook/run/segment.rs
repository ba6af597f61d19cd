use super::{Answers, BecomeOptions, ControllerRequest, HostState, Position};
use crate::Program;
use crate::model::Vars;
use std::sync::Arc;

/// The part of a play that one host runs without waiting, with all the data to evaluate it.
#[derive(Debug, Clone)]
pub struct Segment {
    pub host: String,
    pub program: Arc<Program>,
    pub state: HostState,
    pub common: Arc<PlayContext>,
    /// The host's inventory variables.
    pub inventory: Vars,
    pub answers: Arc<Answers>,
    pub permit: Permit,
}

/// The settings and variables that all segments of one host in one play share.
#[derive(Debug, Clone, Default)]
pub struct PlayContext {
    /// `-e`
    pub extra: Vars,
    /// `inventory_hostname` and other names that Ansible defines for each host.
    pub magic: Vars,
    /// `groups` and other names that Ansible defines for all hosts. The hosts share one copy.
    pub shared_magic: Vars,
    /// Default values of the host's connection variables. They are not visible in `hostvars`.
    pub connection: Vars,
    /// Answers to `vars_prompt`.
    pub prompted: Vars,
    pub check: bool,
    pub diff: bool,
    pub verbosity: u8,
    /// Dictionaries of the same name are merged instead of replaced (`hash_behaviour = merge`).
    pub merges_dictionaries: bool,
    /// Conditions can have values of any type, not only booleans (`allow_broken_conditionals`).
    pub allows_any_condition: bool,
    /// No host starts a task until all hosts have completed the previous one.
    pub is_stepwise: bool,
    /// A notification without a handler fails its task (`error_on_missing_handler`).
    pub requires_handlers: bool,
    /// Facts are only in `ansible_facts` (`inject_facts_as_vars = false`).
    pub hides_fact_vars: bool,
    /// Handlers run on hosts that have failed, too.
    pub force_handlers: bool,
    /// The host's tasks run on the operator's machine, unless they name another connection.
    pub is_local: bool,
    /// The seed for random numbers in templates.
    pub seed: String,
    /// `--become`, `--become-user`, `--become-method`
    pub elevation: BecomeOptions,
}

/// The tasks that a host may run before it waits for other hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Permit {
    /// All tasks up to one that depends on other hosts.
    #[default]
    UntilBarrier,
    /// Only the task at this position.
    Only(Position),
}

/// The end of a segment.
#[derive(Debug, Clone)]
pub struct SegmentEnd {
    pub state: HostState,
    pub reason: EndReason,
}

/// Why a segment has ended.
#[derive(Debug, Clone, PartialEq)]
pub enum EndReason {
    /// The host has completed the play.
    Done,
    Failed,
    /// The task needs an answer from the operator's machine.
    Ask {
        position: Position,
        request: Box<ControllerRequest>,
    },
    Wait {
        position: Position,
        wait: Wait,
    },
    /// `meta: end_play` or `end_batch` has ended the play for all hosts of the batch.
    EndPlay,
    /// The host cannot be reached, and takes no further part in the run.
    Unreachable,
}

/// What a host waits for before it starts a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// The host waits until all hosts have reached the task.
    Others,
    /// `run_once`: one host runs the task for all.
    Once,
    /// `throttle`: this number of hosts run the task at the same time.
    Throttle(usize),
}
