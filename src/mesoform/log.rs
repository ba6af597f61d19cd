//! Logs of the services go to standard error, which systemd sends to the journal.

use crate::journal::{self, JournalWriter};
use std::io::IsTerminal;
use tracing::Level;
use tracing_subscriber::EnvFilter;

/// The default filter. It silences openraft, which logs every heartbeat that a dead voter does not
/// answer. The quorum (the key-value store) logs the start and end of such a failure itself, and
/// exits with the cause if openraft stops.
const FILTER: &str = "info,openraft=error,openraft::replication=off,openraft::core::raft_core=off,\
    h2=warn,hyper=warn,tonic=warn,rustls=warn";

/// Starts logging for a service. `MESOFORM_LOG` contains filters of `tracing`
/// (`mesoform_master=debug`).
pub fn start() {
    let filter = EnvFilter::try_from_env("MESOFORM_LOG").unwrap_or_else(|_| EnvFilter::new(FILTER));
    let format = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .with_ansi(std::io::stderr().is_terminal());
    // The journal adds the time to each line.
    let result = if journal::receives_stderr() {
        format.with_writer(JournalWriter(Level::INFO)).without_time().try_init()
    } else {
        format.try_init()
    };
    // `try_init` fails on repeated calls, which is harmless.
    drop(result);
}
