//! Delivers the binary to one host, from the operator's machine or from another host.

use super::relay::BinaryRelay;
use super::swarm::NextSource;
use crate::run::{HostRun, RunError};
use crate::{RunEvent, RunObserver};
use mesoform_artifact::Artifact;
use mesoform_transport::{BinaryStatus, Channel, Connection, FetchResult, WaitingHost};
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for a download from another host.
const FETCH_TIMEOUT: Duration = Duration::from_secs(60);

/// Delivers the binary to one host.
pub(super) struct BinaryDelivery<'a> {
    relay: &'a BinaryRelay,
    host: &'a HostRun,
    artifact: &'a Artifact,
    observer: &'a dyn RunObserver,
    /// Whether the host has the binary.
    done: bool,
}

impl<'a> BinaryDelivery<'a> {
    pub fn new(
        relay: &'a BinaryRelay,
        host: &'a HostRun,
        artifact: &'a Artifact,
        observer: &'a dyn RunObserver,
    ) -> Self {
        Self { relay, host, artifact, observer, done: false }
    }

    /// Delivers the binary, starts a session on the host with it, and returns the session's
    /// channel.
    pub async fn run(mut self) -> Result<Channel, RunError> {
        let connection = self.host.connection()?;
        let channel = self.deliver_when_possible(connection, self.reserve_source()).await?;
        self.done = true;
        let should_serve = {
            let (mut swarm, now) = self.relay.lock_swarm();
            swarm.binary_arrived(self.name(), now)
        };
        self.relay.state_changed.notify_waiters();
        if should_serve {
            self.relay.start_server(self.host, self.artifact, self.observer).await;
        }
        Ok(channel)
    }

    /// Keeps a shell open on the host while it waits for a source, so that the transfer can start
    /// without a new connection.
    async fn deliver_when_possible(
        &self,
        connection: &Connection,
        first_source: NextSource,
    ) -> Result<Channel, RunError> {
        let mut waiting = match connection.try_session(&self.artifact.binary).await? {
            BinaryStatus::Present(channel) => {
                self.relay.lock_swarm().0.release_source(self.name());
                return Ok(channel);
            }
            BinaryStatus::Missing(waiting) => waiting,
        };
        let mut source = first_source;
        loop {
            waiting = match source {
                NextSource::Upload => {
                    return Ok(waiting
                        .upload(&|sent, total| self.upload_progressed(sent, total))
                        .await?);
                }
                NextSource::Fetch(from) => match self.fetch(&from, waiting).await? {
                    FetchResult::Done(channel) => return Ok(channel),
                    FetchResult::Failed { why, host: waiting } => {
                        self.report(format!("the download from {from} failed: {why}"));
                        self.relay.lock_swarm().0.fetch_failed(self.name());
                        self.relay.state_changed.notify_waiters();
                        waiting
                    }
                },
                NextSource::Wait(_) => {
                    self.report("waiting for another host to serve the binary".to_owned());
                    waiting
                }
            };
            source = self.wait_for_source().await;
        }
    }

    async fn fetch<'c>(
        &self,
        from: &str,
        waiting: WaitingHost<'c>,
    ) -> Result<FetchResult<'c>, RunError> {
        let Some(source) = self.relay.source(from) else {
            return Ok(FetchResult::Failed {
                why: "the host does not serve it".to_owned(),
                host: waiting,
            });
        };
        self.report(format!("downloading the binary from {from}"));
        Ok(waiting.fetch(&source, FETCH_TIMEOUT).await?)
    }

    /// Waits until there is a source, and reserves it.
    async fn wait_for_source(&self) -> NextSource {
        loop {
            // Subscribe before checking for a source, so that no notification is missed.
            let changed = self.relay.state_changed.notified();
            let until = match self.reserve_source() {
                NextSource::Wait(until) => until,
                source => return source,
            };
            let remaining = until.saturating_sub(self.relay.lock_swarm().1);
            drop(timeout(remaining, changed).await);
        }
    }

    fn reserve_source(&self) -> NextSource {
        let (mut swarm, now) = self.relay.lock_swarm();
        swarm.reserve_source(self.name(), now)
    }

    fn upload_progressed(&self, sent: u64, total: u64) {
        self.observer.on_event(RunEvent::Bytes { host: self.name().to_owned(), sent, total });
        let (mut swarm, now) = self.relay.lock_swarm();
        if swarm.upload_progressed(self.name(), sent, total, now) {
            self.relay.state_changed.notify_waiters();
        }
    }

    fn report(&self, text: String) {
        self.observer.on_event(RunEvent::Host { host: self.name().to_owned(), text });
    }

    fn name(&self) -> &str {
        &self.host.spec.name
    }
}

impl Drop for BinaryDelivery<'_> {
    fn drop(&mut self) {
        if !self.done {
            self.relay.lock_swarm().0.host_failed(self.name());
            self.relay.state_changed.notify_waiters();
        }
    }
}
