//! Connections that stay open and apply several documents, for example the parts of a playbook.

use super::{apply, push};
use crate::run::{Run, RunError};
use crate::session::{Session, SessionError};
use mesoform_plan::{DocumentRequest, Event};
use mesoform_transport::Connection;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::Mutex;

/// Number of documents that this process has sent. Gives each document a unique run id, even
/// across reconnects.
static DOCUMENT_COUNT: AtomicU32 = AtomicU32::new(0);

/// A connected and locked host, which applies documents one after the other: `#cloud-config`, or
/// parts of playbooks.
pub struct HostConnection {
    /// The user as whom the connection has logged in.
    pub user: String,
    session: Mutex<Session>,
    run_id: String,
    /// Dropping the connection ends the session.
    _connection: Connection,
}

/// Connects to all hosts of a run, and locks them. Returns an error for each host that failed; the
/// others can continue.
pub async fn connect_hosts(run: &mut Run) -> Vec<(String, Result<HostConnection, RunError>)> {
    let mut run_error = push::inspect_despite_errors(run).await.err();
    if run_error.is_none() {
        // Errors are recorded in each host's `failure`, and returned per host below.
        drop(push::open_sessions(run).await);
    }
    if run_error.is_none() && !run.options.check {
        run_error = apply::lock_usable(run).await.err();
    }
    let run_id = run.id.clone();
    let connection = |host: &mut crate::run::HostRun| {
        let is_usable = host.failure.is_none() && run_error.is_none();
        let session = host.session.take().filter(|_| is_usable);
        let connection = match (session, host.connection.take(), host.failure.clone()) {
            (Some(session), Some(connection), _) => Ok(HostConnection {
                user: connection.target().user.clone(),
                session: Mutex::new(session),
                run_id: run_id.clone(),
                _connection: connection,
            }),
            (_, _, Some(error)) => Err(error),
            _ => Err(run_error.clone().unwrap_or_else(|| {
                RunError::Unreachable("there is no session with this host".into())
            })),
        };
        (host.spec.name.clone(), connection)
    };
    run.hosts.iter_mut().map(connection).collect()
}

/// Applying a document failed.
#[derive(Debug)]
pub struct DocumentError {
    pub error: RunError,
    /// Set if the connection was lost. The host keeps applying the document, and the caller can resume from here.
    pub position: Option<DocumentPosition>,
}

/// Where to resume following a document: its run id, and the number of events received so far.
#[derive(Debug)]
pub struct DocumentPosition {
    run_id: String,
    events: u64,
}

impl HostConnection {
    /// Applies a document on the host, and passes its events to `on_event`.
    ///
    /// # Errors
    /// The connection is lost, or the document failed as a whole.
    pub async fn apply_document(
        &self,
        document: DocumentRequest,
        on_event: &(dyn Fn(&Event) + Send + Sync),
    ) -> Result<(), DocumentError> {
        let run_id = format!("{}-{}", self.run_id, DOCUMENT_COUNT.fetch_add(1, Ordering::Relaxed));
        let mut session = self.session.lock().await;
        let applied = session.apply_document(&run_id, document, on_event).await;
        result_of(applied, DocumentPosition { run_id, events: session.last_event().await })
    }

    /// Passes the remaining events of a document to `on_event`, after its connection was lost.
    ///
    /// # Errors
    /// Same as [`Self::apply_document`], or the host has no record of the document.
    pub async fn follow_document(
        &self,
        position: DocumentPosition,
        on_event: &(dyn Fn(&Event) + Send + Sync),
    ) -> Result<(), DocumentError> {
        let DocumentPosition { run_id, events } = position;
        let mut session = self.session.lock().await;
        let applied = session.follow_document(&run_id, events, on_event).await;
        // `last_event` is 0 if the connection was lost again before an event arrived.
        let events = events.max(session.last_event().await);
        result_of(applied, DocumentPosition { run_id, events })
    }

    /// Unlocks the host.
    pub async fn close(self) {
        // After an error, the host releases the lock when its session ends.
        drop(self.session.into_inner().unlock().await);
    }
}

fn result_of(
    applied: Result<usize, SessionError>,
    position: DocumentPosition,
) -> Result<(), DocumentError> {
    applied.map(|_| ()).map_err(|error| {
        let position = matches!(error, SessionError::Lost(_)).then_some(position);
        DocumentError { error: error.into(), position }
    })
}
