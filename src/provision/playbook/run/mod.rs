//! Runs plays.
//!
//! ```text
//!   operator's machine   BatchScheduler ──Permit──▶ Interpreter ──Segment──▶ RemoteRunner
//!                                                  ▲                     │      ▲
//!                                                  └────── results ──────┘      │ ModuleResult
//!   ───────────────────────────────────────────────────────────────────────────┼──────────────
//!   host                                      run_ahead: Interpreter ──▶ modules ┘
//! ```
//!
//! The interpreter on the operator's machine evaluates each task. Each host "runs ahead": it
//! evaluates the same tasks with its own interpreter and streams the module results back, without a
//! round trip per task. The host stops when a task needs an answer from the operator's machine
//! ([`ControllerRequest`]) or must wait for other hosts ([`Wait`]). Tasks with a local connection
//! run directly on the operator's machine.

mod actions;
mod argument_spec;
mod batch_scheduler;
mod controller;
mod cursor;
mod drive;
mod facts;
mod interpreter;
mod keywords;
mod loops;
mod meta;
mod notify;
mod report;
mod report_queue;
mod result;
mod runner;
mod secrets;
mod segment;
mod segment_update;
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
    Event, Hosts, Observer, Outcome, PlayKeywords, RunOptions, check_patterns, groups_of, hosts_of,
    prepare_plugins, run, tasks_in_order,
};
pub use interpreter::interpret;
pub use report::{Counts, Recap, Report, Status};
pub use report_queue::ReportQueue;
pub use runner::{
    CallId, HostLink, LocalRunner, ModuleResult, ModuleRunner, RemoteRunner, Unreachable, run_ahead,
};
pub use segment::{EndReason, Permit, PlayContext, Segment, SegmentEnd, Wait};
pub use segment_update::SegmentUpdate;
pub use state::{FatalError, HostState, TaskChanges};
