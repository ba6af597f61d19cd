use super::Client;
use super::refusal::Refusal;
use crate::routing::{Backend, Lease, Member, Preference};
use std::fmt::Display;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The number of members that a request tries. One that is down may cost the time-out for a
/// connection.
const MAX_MEMBERS: usize = 10;
/// Pause before the members are tried again, while one may be starting.
const PAUSE: Duration = Duration::from_millis(50);

/// Selects the members that one request or TCP connection tries.
pub(super) struct Attempts<'a> {
    client: &'a Client,
    backend: &'a Backend,
    preference: Preference,
    /// The ids of the members that have failed.
    failed: Vec<u64>,
    first_failure: Option<Instant>,
    refusal: Refusal,
}

impl<'a> Attempts<'a> {
    pub fn new(client: &'a Client, backend: &'a Backend, preference: Preference) -> Self {
        let refusal = Refusal::NoInstance;
        Self { client, backend, preference, failed: Vec::new(), first_failure: None, refusal }
    }

    /// The next member, or the reason for the last failure. An instance without a health check is
    /// in the table before it listens, so a request may wait here.
    pub async fn next(&mut self) -> Result<Lease, Refusal> {
        loop {
            self.client.note_progress();
            if self.failed.len() < MAX_MEMBERS
                && let Some(lease) = self.backend.pool.select(self.preference, &self.failed)
            {
                if self.first_failure.is_some() {
                    self.backend.metrics.retries.add(1);
                }
                return Ok(lease);
            }
            let hold = self.backend.options.hold.unwrap_or_default();
            let limit = self.client.state.limits.instance_start.max(hold);
            let may_wait = self.first_failure.is_some_and(|failure| failure.elapsed() < limit);
            if !may_wait || !self.backend.pool.may_be_starting() {
                return Err(self.refusal);
            }
            sleep(PAUSE).await;
            self.failed.clear();
        }
    }

    /// Notes that `member` has accepted no connection, and ejects it for all requests.
    pub fn eject(&mut self, member: &Member, cause: impl Display) {
        if member.record_failure() {
            let (app, address) = (&self.backend.app, member.address);
            tracing::warn!("app {app}: cannot connect to the instance at {address}: {cause}");
        }
        self.skip(member, Refusal::Unreachable);
    }

    /// Avoids `member` only for this request. A request that makes instances fail must not be able
    /// to eject them.
    pub fn skip(&mut self, member: &Member, refusal: Refusal) {
        self.failed.push(member.id);
        self.first_failure.get_or_insert_with(Instant::now);
        self.refusal = refusal;
    }
}
