//! The interface between a run and the command line: options, events and the outcome.

use crate::run::{BecomeOptions, Recap, Report};
use crate::{LoadOptions, VarsPrompt};
use std::path::PathBuf;

/// Receives the events of a run, and asks the operator.
pub trait Observer: Sync {
    fn on(&self, event: Event<'_>);

    /// Prompts the operator, for `vars_prompt`, `pause` or `--step`. Returns `None` if there is no
    /// terminal.
    fn ask(&self, prompt: &VarsPrompt) -> Option<String>;
}

#[derive(Debug)]
pub enum Event<'a> {
    Play {
        name: &'a str,
        /// All hosts of the play in order, including those of other batches.
        hosts: &'a [String],
    },
    /// The play's pattern matches no host.
    NoHosts,
    Report {
        host: &'a str,
        report: &'a Report,
    },
    /// A message that belongs to no host.
    Note {
        text: &'a str,
    },
    /// A warning that belongs to no task.
    Warning {
        text: &'a str,
    },
    /// Failures of some hosts have stopped all hosts.
    NoHostsLeft,
}

#[derive(Debug, Clone, Default)]
pub struct RunOptions {
    pub load: LoadOptions,
    pub check: bool,
    pub diff: bool,
    pub verbosity: u8,
    /// Maximum number of hosts that run at the same time. `None`: no limit.
    pub forks: Option<usize>,
    pub force_handlers: bool,
    /// `--become` and its related options.
    pub elevation: BecomeOptions,
    /// The pattern of `--limit`, with each `@file` replaced by its lines. Each play evaluates it,
    /// since tasks may have added hosts and groups.
    pub limit: Option<String>,
    /// `--limit` as it was typed.
    pub limit_pattern: Option<String>,
    pub start_at_task: Option<String>,
    /// `--step`
    pub asks_before_tasks: bool,
    /// `--connection`
    pub connection: Option<String>,
    /// The values of `-i`.
    pub inventory_sources: Vec<String>,
    /// The options and the additional lines with which the inventory was loaded, to load it again.
    pub inventory: Option<(mesoform_inventory::LoadOptions, String)>,
    /// `--flush-cache`
    pub flushes_cache: bool,
    /// The `ansible.cfg` whose settings apply.
    pub config_file: Option<PathBuf>,
    /// The setting `ansible_managed`, a string for the first lines of files that templates create.
    pub managed_text: Option<String>,
    /// Conditions can have values of any type, and not only booleans (`allow_broken_conditionals`).
    pub allows_any_condition: bool,
}

/// The result of a run.
#[derive(Debug, Clone, Default)]
pub struct Outcome {
    pub recap: Recap,
    /// Hosts that have not failed since `meta: clear_host_errors`. Their earlier failures do not fail the run.
    pub cleared: std::collections::BTreeSet<String>,
    /// An error that was found during the run, such as an invalid pattern.
    pub error: Option<String>,
}
