//! Connections to jump hosts. All hosts behind a jump host share one connection, since sshd refuses
//! many new connections at the same time (`MaxStartups`).

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, PoisonError, Weak};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use russh::client::Handle;
use tokio::sync::Mutex;

use super::Client;
use super::connect::connect_with_retries;
use crate::auth::Auth;
use crate::target::Target;
use crate::{Result, TransportError};

/// How long a refused login is cached instead of retried, since jump hosts block clients after a few failures.
const REFUSAL_TTL: Duration = Duration::from_secs(30);

/// An authenticated connection to a jump host. It is closed with the last connection through it.
pub(super) struct JumpHost {
    pub handle: Handle<Client>,
    /// Keeps the connection to the previous jump host open, since this connection runs through it.
    _previous: Option<Arc<JumpHost>>,
}

/// The most recent connection to a jump host. All hosts behind the jump host use this connection.
#[derive(Default)]
struct SharedConnection {
    open: Weak<JumpHost>,
    /// The last error and its time. Hosts that were waiting for the connection get the same error.
    /// After a refused login, all hosts get it until [`REFUSAL_TTL`] has passed.
    failed: Option<(Instant, TransportError)>,
}

/// Keyed by the settings of the jump hosts and the login.
type SharedConnections = std::sync::Mutex<HashMap<String, Arc<Mutex<SharedConnection>>>>;

static SHARED_CONNECTIONS: LazyLock<SharedConnections> = LazyLock::new(SharedConnections::default);

/// Connects to the last one of these jump hosts, through the others, or returns the open connection.
pub(super) fn open<'a>(
    jump_hosts: &'a [Target],
    auth: &'a Auth,
) -> BoxFuture<'a, Result<Option<Arc<JumpHost>>>> {
    Box::pin(async move {
        let Some((last, previous)) = jump_hosts.split_last() else { return Ok(None) };
        let waiting_since = Instant::now();
        let connection = shared_connection(jump_hosts, auth);
        let mut shared = connection.lock().await;
        if let Some(open) = shared.open.upgrade().filter(|open| !open.handle.is_closed()) {
            return Ok(Some(open));
        }
        if let Some((at, error)) = &shared.failed {
            let is_refused = !error.is_unreachable() && at.elapsed() < REFUSAL_TTL;
            if *at >= waiting_since || is_refused {
                return Err(error.clone());
            }
        }
        let connect_and_log_in = async {
            let previous = open(previous, auth).await?;
            let through = previous.as_deref().map(|previous| &previous.handle);
            let handle = connect_with_retries(last, auth, through).await?;
            Ok(Arc::new(JumpHost { handle, _previous: previous }))
        };
        match connect_and_log_in.await {
            Ok(open) => {
                shared.open = Arc::downgrade(&open);
                Ok(Some(open))
            }
            Err(error) => {
                shared.failed = Some((Instant::now(), TransportError::clone(&error)));
                Err(error)
            }
        }
    })
}

/// Hosts share a connection only if all their settings for the jump hosts are the same.
fn shared_connection(jump_hosts: &[Target], auth: &Auth) -> Arc<Mutex<SharedConnection>> {
    // The key includes `auth`, since a login that asks the operator can succeed where a non-interactive one failed.
    let key = format!("{jump_hosts:?} {auth:?}");
    let mut connections = SHARED_CONNECTIONS.lock().unwrap_or_else(PoisonError::into_inner);
    Arc::clone(connections.entry(key).or_default())
}
