//! Jobs: commands that run to their end, at the times of a schedule or after other jobs.
//! Definitions have the format of Chronos, with further fields.

mod container;
mod cron;
mod definition;
mod interval;
mod name;
mod parse;
mod run;
mod schedule;
mod specification;
mod state;
mod zone;

pub use cron::CronTimes;
pub use definition::{JobDefinition, Overlap};
pub use name::JobName;
pub use parse::{Dialect, JobRequest, read_arguments};
pub use run::{Attempt, JobRun, Outcome, Phase, Trigger};
pub use schedule::Schedule;
pub use state::{Counters, JobState, Skip};

#[cfg(test)]
mod tests;
