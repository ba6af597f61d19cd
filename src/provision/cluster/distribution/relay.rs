//! The state that all deliveries of one binary share, and the servers on hosts that have the binary.

use super::swarm::Swarm;
use crate::run::HostRun;
use crate::{RunEvent, RunObserver};
use mesoform_artifact::Artifact;
use mesoform_transport::{BinaryServer, BinaryUrl};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// Transfers of one binary to many hosts.
pub(super) struct BinaryRelay {
    started_at: Instant,
    swarm: Mutex<Swarm>,
    /// Wakes the deliveries that wait for a source.
    pub state_changed: Notify,
    /// The servers on hosts, by host. Dropping a server stops it.
    servers: Mutex<BTreeMap<String, (BinaryUrl, BinaryServer)>>,
}

impl BinaryRelay {
    /// `missing`: the number of hosts that lack the binary.
    pub fn new(missing: usize) -> Self {
        Self {
            started_at: Instant::now(),
            swarm: Mutex::new(Swarm::new(missing)),
            state_changed: Notify::new(),
            servers: Mutex::default(),
        }
    }

    /// Locks the swarm. Also returns the time since the relay started, which the swarm's methods take as `now`.
    pub fn lock_swarm(&self) -> (MutexGuard<'_, Swarm>, Duration) {
        (self.swarm.lock().unwrap_or_else(PoisonError::into_inner), self.started_at.elapsed())
    }

    /// Starts a server for the binary on a host.
    pub async fn start_server(
        &self,
        host: &HostRun,
        artifact: &Artifact,
        observer: &dyn RunObserver,
    ) {
        let name = host.spec.name.clone();
        let result = match host.connection() {
            Ok(connection) => {
                let server = connection.serve_binary(&artifact.binary, &host.spec.address).await;
                server.map_err(|error| error.to_string())
            }
            Err(failure) => Err(failure.to_string()),
        };
        let succeeded = result.is_ok();
        match result {
            Ok(server) => {
                let authority = host.spec.at(server.port);
                let source = BinaryUrl { authority, path: server.path.clone() };
                self.lock_servers().insert(name.clone(), (source, server));
            }
            // Not fatal: waiting hosts use another source.
            Err(cause) => {
                let text = format!("the host cannot serve the binary: {cause}");
                observer.on_event(RunEvent::Host { host: name.clone(), text });
            }
        }
        self.lock_swarm().0.serving_started(&name, succeeded);
        self.state_changed.notify_waiters();
    }

    /// The URL at which `host` serves the binary.
    pub fn source(&self, host: &str) -> Option<BinaryUrl> {
        self.lock_servers().get(host).map(|(source, _)| source.clone())
    }

    fn lock_servers(&self) -> MutexGuard<'_, BTreeMap<String, (BinaryUrl, BinaryServer)>> {
        self.servers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
