//! Displays runs: as updating progress lines on a terminal, as plain lines otherwise, or as JSON.

mod json;
mod live;
mod plain;
mod run_log;
mod stored;
mod table;
mod text;

pub use json::{print as json_line, text as json_text};
pub use live::{above_progress, without_progress};
pub use run_log::RunLog;
pub use stored::readable_json;
pub use table::Table;
pub use text::{Style, count, one_line, print_result, printable, seconds, width};

use crate::cli::{OutputFormat, OutputOptions};
use json::Json;
use live::Live;
use mesoform_cluster::{RunEvent, RunObserver};
use plain::Plain;
use std::io::IsTerminal;
use std::sync::Arc;

/// Returns the observer for these options. Before you print a result, drop the observer and the run
/// that shares it, which removes the progress lines from the terminal.
pub fn observer(options: OutputOptions) -> Arc<dyn RunObserver> {
    observer_with(options, false)
}

/// For a run with hundreds of expected changes. A terminal then keeps only notes and failures.
pub fn brief_observer(options: OutputOptions) -> Arc<dyn RunObserver> {
    observer_with(options, true)
}

fn observer_with(options: OutputOptions, is_brief: bool) -> Arc<dyn RunObserver> {
    match options.output {
        OutputFormat::Json => Arc::new(Json),
        OutputFormat::Text if std::io::stderr().is_terminal() && !is_dumb_terminal() => {
            Arc::new(Live::new(Style::of(options.color), is_brief))
        }
        OutputFormat::Text => Arc::new(Plain::new(Style::of(options.color))),
    }
}

/// Returns an observer without live progress, for a command that prints its result while it runs.
pub fn plain_observer(options: OutputOptions) -> Arc<dyn RunObserver> {
    match options.output {
        OutputFormat::Json => Arc::new(WithoutActivities(Json)),
        OutputFormat::Text => Arc::new(Plain::new(Style::of(options.color))),
    }
}

struct WithoutActivities(Json);

impl RunObserver for WithoutActivities {
    fn on_event(&self, event: RunEvent) {
        if !matches!(event, RunEvent::Host { .. }) {
            self.0.on_event(event);
        }
    }
}

/// Whether the terminal supports neither cursor movements nor colours.
fn is_dumb_terminal() -> bool {
    std::env::var("TERM").is_ok_and(|term| term == "dumb")
}
