//! Runs plays.
//!
//! ```text
//! BatchScheduler ──Permit──▶ Interpreter ──Call──▶ Hosts ──▶ a module, on a host or on this machine
//! ```
//!
//! All tasks are evaluated on the operator's machine, by one interpreter for each host. A host only receives rendered
//! calls of modules. An interpreter pauses when a task needs a file or a lookup ([`ControllerRequest`]), or
//! must wait for other hosts ([`Wait`]).

mod actions;
mod argument_spec;
mod batch_scheduler;
mod controller;
mod cursor;
mod drive;
mod facts;
mod hosts;
mod interpreter;
mod keywords;
mod lookahead;
mod loops;
mod meta;
mod notify;
mod report;
mod report_queue;
mod result;
mod secrets;
mod segment;
mod state;
mod target;
mod task;
mod variables;

pub use crate::local::{Lookups, render_early};
pub use crate::model::ACTIONS;
pub use crate::request::{
    AllHostVars, Answer, Answers, BecomeOptions, ConnectionKeywords, ControllerRequest, FileKind,
    HostVars, RemoteUser, Target,
};
pub use crate::template::resolve;
pub use batch_scheduler::{BatchScheduler, HostAction, Limits};
pub use controller::Controller;
pub use cursor::{Cursor, Position, TaskPosition};
pub(crate) use drive::FactCache;
pub use drive::{
    Event, Observer, Outcome, PlayKeywords, RunOptions, check_patterns, groups_of, hosts_of,
    prepare_plugins, run, tasks_in_order,
};
pub use hosts::{Hosts, ItemCall, ItemResults, Unreachable, may_end_loop, with_limited_size};
pub use interpreter::interpret;
#[cfg(test)]
pub(crate) use lookahead::MODULES_WITH_FACTS;
pub use report::{Counts, Recap, Report, Status};
pub use report_queue::ReportQueue;
pub use segment::{EndReason, Permit, PlayContext, Segment, SegmentEnd, Wait};
pub use state::{FatalError, HostState, TaskChanges};
